"""Binary frames of the cluster bus of Redis and Valkey: frames of real nodes, encoding and decoding, invalid frames."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from miniredis.cluster.bus import binary_codec
from miniredis.cluster.bus.binary_codec import UNKNOWN, Dialect, bitmap_of, decode, encode, ranges_in
from miniredis.cluster.bus.codec import BadFrame
from miniredis.cluster.protocol.client_address import ClientAddress
from miniredis.cluster.protocol.messages import (
    NO_AGE,
    Fail,
    Gossip,
    Header,
    Message,
    Ping,
    PingKind,
    Publish,
    StartFailover,
    Update,
    Vote,
    VoteRequest,
)
from miniredis.cluster.protocol.ranges import ranges_of

from cluster.bus.test_cluster_codec import GOSSIP, HEADER, ID, OTHER, gossip, headers, numbers, slot_sets
from cluster.frames import Frames

NOW_MS = 1_798_108_657_250
REDIS = Dialect(True, False)
VALKEY = Dialect(True, True)
SECRET = b"5" * 40
HEADER_BYTES = 2256


def frame_of(size: int, parts: dict[int, bytes]) -> bytes:
    """A frame of zeros except for `parts`, by offset."""
    frame = bytearray(size)
    for at, part in parts.items():
        frame[at : at + len(part)] = part
    return bytes(frame)


def extension(kind: int, value: bytes) -> bytes:
    value += bytes(-len(value) % 8)
    return (8 + len(value)).to_bytes(4, "big") + kind.to_bytes(2, "big") + b"\0\0" + value


#: A pong with gossip of one node, as Redis 8.8 and Valkey 9.1 send it, at the offsets that all versions have.
START = {
    0: b"RCmb",
    8: b"\x00\x01" + (21121).to_bytes(2, "big") + b"\x00\x01" + b"\x00\x01",  # version, port, PONG, gossip
    16: (7).to_bytes(8, "big") + (5).to_bytes(8, "big") + (123).to_bytes(8, "big"),
    40: ID,
    80: b"\x03",  # slots 0 and 1
    80 + 2047: b"\x80",  # slot 16383
    2246: b"\0\0" + (32121).to_bytes(2, "big"),
    2256: OTHER,
    2256 + 44: (NOW_MS // 1000 - 3).to_bytes(4, "big") + b"127.0.0.1",
    2256 + 94: (21123).to_bytes(2, "big") + (32123).to_bytes(2, "big") + b"\x04\x01",
}


def pong(flags: bytes, extensions: list[bytes]) -> bytes:
    size = HEADER_BYTES + 104 + sum(map(len, extensions))
    rest = {
        4: size.to_bytes(4, "big"),
        2214: len(extensions).to_bytes(2, "big"),
        2250: flags + b"\0" + b"\x04",
        HEADER_BYTES + 104: b"".join(extensions),
    }
    return frame_of(size, START | rest)


def test_a_pong_of_redis_is_decoded() -> None:
    names = [extension(0, b"host.example\0"), extension(1, b"bob\0"), extension(3, OTHER), extension(4, SECRET)]
    message, dialect = decode(pong(b"\x00\x11", names), NOW_MS, False)
    assert dialect == Dialect(True, False, False)
    assert message == Ping(
        Header(
            ID, 17, 21121, 0, 32121, b"", b"host.example", b"bob", OTHER, b"", 7, 5, 123, ((0, 1), (16383, 16383)),
            True, secret=SECRET,
        ),
        PingKind.PONG,
        [Gossip(OTHER, b"127.0.0.1", 21123, 0, 32123, 1, 3250)],
    )  # fmt: skip


def test_a_pong_of_valkey_is_decoded() -> None:
    """Extension 4 is an address in Valkey and a secret in Redis."""
    values = {4: b"9.9.9.9\0", 5: b"::9\0", 6: b"\x03\x09", 7: b"\x03\x0a", 8: b"zone-1\0", 99: b"not known yet",
              2: OTHER + (60).to_bytes(8, "big")}  # fmt: skip
    told = [extension(kind, value) for kind, value in values.items()]
    message, dialect = decode(pong(b"\x1c\x11", told), NOW_MS, False)
    assert dialect == VALKEY
    assert isinstance(message, Ping)
    assert message.header.client == ClientAddress(b"9.9.9.9", b"::9", 777, 778)
    assert message.header.zone == b"zone-1"
    assert message.header.secret == b""
    assert message.header.shard_id == b""
    assert message.forgotten == [(OTHER, 60)]


def test_a_light_message_of_valkey_is_decoded_and_encoded() -> None:
    frame = bytes.fromhex("52436d6200000021000100008004000000000004000000056368616e68656c6c6f")
    assert decode(frame, NOW_MS, False) == (Publish(None, b"chan", b"hello", False), VALKEY)
    assert encode(Publish(HEADER, b"chan", b"hello", False), VALKEY, NOW_MS, False) == frame
    module = frame[:12] + b"\x80\x09" + frame[14:]
    assert decode(module, NOW_MS, False)[0] is None


def plain(header: Header) -> Header:
    """The header without the optional names: with only the fields that every frame contains."""
    return replace(header, hostname=b"", human_name=b"", shard_id=b"", client=ClientAddress())


def there_and_back(message: Message, dialect: Dialect = REDIS, by_tls: bool = False) -> Message | None:
    return decode(encode(message, dialect, NOW_MS, by_tls), NOW_MS, by_tls)[0]


@pytest.mark.medium
@given(headers.map(plain), st.booleans(), numbers, slot_sets)
def test_binary_frames_decode_to_the_encoded_messages(
    header: Header, by_tls: bool, epoch: int, slots: tuple[tuple[int, int], ...]
) -> None:
    header.flags &= 0x3FF
    messages: list[Message] = [
        Fail(header, OTHER), VoteRequest(header), Vote(header), StartFailover(header), Ping(header, PingKind.MEET, []),
        Update(header, OTHER, epoch, slots), Publish(header, b"c", b"x" * 3000, True),
    ]  # fmt: skip
    for message in messages:
        assert there_and_back(message, UNKNOWN, by_tls) == message


@pytest.mark.medium
@given(st.lists(gossip, max_size=5), st.sampled_from([NO_AGE, 250, 7250]))
def test_binary_gossip_decodes_to_the_encoded_entries(entries: list[Gossip], age_ms: int) -> None:
    message = Ping(
        plain(HEADER),
        PingKind.PING,
        [replace(entry, flags=entry.flags & 0x3FF, pong_age_ms=age_ms) for entry in entries],
    )
    for by_tls in (False, True):
        assert there_and_back(message, UNKNOWN, by_tls) == message


def test_node_names_are_encoded_for_redis_and_for_valkey() -> None:
    header = replace(HEADER, client=ClientAddress(b"1.2.3.4", b"", 0, 9), zone=b"z", secret=SECRET, human_name=b"n")
    message = Ping(header, PingKind.PING, [GOSSIP, replace(GOSSIP, pong_age_ms=NO_AGE)], [(OTHER, 60)])
    to_redis, to_valkey = there_and_back(message, REDIS), there_and_back(message, VALKEY)
    # The flags of this node say that it reads Valkey's messages.
    assert isinstance(to_valkey, Ping)
    assert to_valkey.header == replace(header, secret=b"")
    assert to_valkey.forgotten == [(OTHER, 60)]
    assert [entry.pong_age_ms for entry in to_valkey.gossip] == [250, NO_AGE]
    assert isinstance(to_redis, Ping)
    assert to_redis.header.hostname == header.hostname
    assert SECRET in encode(message, REDIS, NOW_MS, False)
    assert SECRET not in encode(message, VALKEY, NOW_MS, False)
    assert there_and_back(message, UNKNOWN) == replace(to_valkey, header=replace(plain(HEADER)), forgotten=[])


@given(slot_sets)
def test_bitmaps_decode_to_the_encoded_slots(slots: tuple[tuple[int, int], ...]) -> None:
    assert ranges_in(bitmap_of(slots)) == slots


def test_alternate_slots_fit_into_a_bitmap() -> None:
    scattered = ranges_of(range(0, 16384, 2))
    assert ranges_in(bitmap_of(scattered)) == scattered


GOOD = pong(b"\x00\x11", [extension(3, OTHER)])
PUBLISHED = encode(Publish(HEADER, b"c", b"m", False), UNKNOWN, NOW_MS, False)
LIGHT = encode(Publish(HEADER, b"c", b"m", False), VALKEY, NOW_MS, False)
END = HEADER_BYTES + 104


def changed(frame: bytes, at: int, part: bytes) -> bytes:
    return frame[:at] + part + frame[at + len(part) :]


@pytest.mark.parametrize(
    "frame",
    [
        changed(GOOD, 8, b"\x00\x02"),
        GOOD[:2255],
        changed(GOOD, 14, b"\xff\xff"),  # gossip
        changed(GOOD, 14, b"\x00\x02"),
        changed(GOOD, 40, b"G"),
        changed(GOOD, 2128, b"x"),
        changed(GOOD, 2168, b"10.0.0.1;x"),
        changed(GOOD, 2214, b"\xff\xff"),  # extensions
        changed(GOOD, 2214, b"\x00\x02"),
        changed(GOOD, 2214, b"\x00\x00"),
        changed(GOOD, HEADER_BYTES, b"\n"),
        changed(GOOD, HEADER_BYTES + 48, b"1 2"),
        changed(GOOD, END, b"\xff\xff\xff\xff"),
        changed(GOOD, END, b"\x00\x00\x00\x00"),
        changed(GOOD, END, b"\x00\x00\x00\x2f"),
        changed(GOOD, END + 8, b"\n"),
        pong(b"\x00\x11", [extension(0, b"a b\0")]),
        pong(b"\x00\x11", [extension(1, b"a\nb\0")]),
        encode(Vote(HEADER), UNKNOWN, NOW_MS, False) + b"more",
        encode(Fail(HEADER, OTHER), UNKNOWN, NOW_MS, False)[:-1],
        changed(PUBLISHED, HEADER_BYTES, b"\xff\xff\xff\xff"),
        PUBLISHED[: HEADER_BYTES + 7],
        changed(LIGHT, 16, b"\xff\xff\xff\xff"),
        LIGHT[:20],
    ],
)
def test_invalid_binary_frames_are_refused(frame: bytes) -> None:
    with pytest.raises(BadFrame):
        decode(frame, NOW_MS, False)


def test_messages_of_unknown_types_are_skipped() -> None:
    assert decode(changed(GOOD, 12, b"\x00\x77"), NOW_MS, False)[0] is None


# -- frames from a stream


@pytest.mark.parametrize("step", [1, 700, 100_000])
def test_lines_and_binary_frames_are_separated(step: int) -> None:
    parts = [GOOD, b"M1 PING", b"", b"RCm", LIGHT, b"Rather a line", PUBLISHED]
    data = b"".join([part if part.startswith(b"RCmb") else part + b"\n" for part in parts])
    assert Frames().cut(data, step) == parts


def test_frames_may_be_split_at_any_byte_and_contain_line_ends_or_none() -> None:
    with_ends = encode(Publish(HEADER, b"\n", b"\nRCmb\n", False), VALKEY, NOW_MS, False)
    assert b"\n" not in LIGHT
    data = b"R\n" + with_ends + b"M1 RCmb\n" + LIGHT
    for step in range(1, len(data)):
        assert Frames().cut(data, step) == [b"R", with_ends, b"M1 RCmb", LIGHT]


def test_thousands_of_changes_of_mode_in_one_chunk_do_not_exhaust_the_stack() -> None:
    assert Frames().cut((LIGHT + b"x\n") * 2000, 1 << 20) == [LIGHT, b"x"] * 2000


@pytest.mark.parametrize("step", [4096, 100_000])
def test_the_limit_of_lines_is_exact_and_does_not_apply_to_binary_frames(step: int) -> None:
    line, long = b"x" * 16384, encode(Publish(HEADER, b"c", b"x" * 50_000, False), VALKEY, NOW_MS, False)
    assert Frames().cut(line + b"\n" + long, step) == [line, long]
    with pytest.raises(BadFrame, match="too long"):
        Frames().cut(line + b"x\n", step)


@pytest.mark.parametrize("step", [1, 1000, 10_000_000])
def test_module_messages_and_published_ones_of_unknown_nodes_are_not_buffered(step: int) -> None:
    module = changed(encode(Publish(HEADER, b"c", b"x" * 5000, False), UNKNOWN, NOW_MS, False), 12, b"\x00\x09")
    light = encode(Publish(HEADER, b"c", b"x" * 5000, False), VALKEY, NOW_MS, False)
    frames = Frames(keeps_published=False)
    assert frames.cut(light + module + PUBLISHED + GOOD + light[:-1], step) == [GOOD]
    assert not frames._buffer + frames._frame


def test_published_messages_over_the_limit_are_skipped(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("miniredis.cluster.bus.bus.MAX_KEPT", 5000)
    long = encode(Publish(HEADER, b"c", b"x" * 5000, False), UNKNOWN, NOW_MS, False)
    assert Frames().cut(long + PUBLISHED, 1000) == [PUBLISHED]


@pytest.mark.parametrize(
    "data",
    [
        b"x" * (Frames.MAX_LENGTH + 1),
        changed(GOOD, 4, b"\x00\x00\x00\x0f"),
        changed(GOOD, 4, b"\xff\xff\xff\xff"),
        changed(GOOD, 4, (binary_codec.MAX_GOSSIP_BYTES + 1).to_bytes(4, "big")),
        changed(PUBLISHED, 4, b"\x7f\xff\xff\xff"),
    ],
)
def test_invalid_lengths_are_refused_before_the_data_arrives(data: bytes) -> None:
    with pytest.raises(BadFrame):
        Frames().cut(data if data[:1] == b"x" else data[:16])
