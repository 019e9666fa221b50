"""Byte functions in C, which is compiled here, give the same results as those in Python."""

from types import ModuleType
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from compiler.fixtures import build_native_fixture
from miniredis.formats import aof
from miniredis.resp import decoder, encoder
from miniredis.resp.bytework import (
    REPLY_CLASSES,
    add_request_in_python,
    encode_bulk_in_python,
    encode_plain_in_python,
    fill_in_python,
    key_slot_in_python,
    make_room_in_python,
    mark_of_key_in_python,
    put_request_in_python,
    take_joined_in_python,
)
from miniredis.resp.decoder import RequestDecoder
from miniredis.resp.encoder import append_bulk, append_reply, encode_command
from miniredis.resp.errors import ProtocolError
from miniredis.resp.replies import MapReply, SetReply, Status

native = build_native_fixture("bytework")


integers = st.integers(min_value=-(1 << 64), max_value=1 << 64)
texts = st.binary(max_size=40) | st.binary(min_size=250, max_size=260)
decimals = st.decimals(-100_000, 100_000, places=3).map(float) | st.sampled_from([0.0, -0.0, 1e18, 1e19, 2.0**62])
doubles = st.floats() | integers.map(float) | decimals
plain = st.recursive(st.none() | integers | texts | doubles, lambda inner: st.lists(inner, max_size=6), max_leaves=20)
statuses = (st.sampled_from([b"", b"OK", b"a\rb", b"a\n", b"\0\n"]) | texts).map(Status)
replies = plain | st.booleans() | st.lists(st.booleans() | statuses | texts, max_size=3)
replies |= st.recursive(
    statuses | texts,
    lambda inner: st.tuples(st.sampled_from([list, MapReply, SetReply]), st.lists(inner, max_size=22)).map(
        lambda pair: pair[0](pair[1])
    ),
    max_leaves=30,
)


@given(reply=replies, resp=st.sampled_from([2, 3]))
def test_replies_are_encoded_equally_in_c_and_python(native: ModuleType, reply: object, resp: int) -> None:
    assert native.encode_plain(reply, resp) == encode_plain_in_python(reply, resp)
    in_python = encode_plain_in_python(reply, resp, REPLY_CLASSES)
    in_c = native.encode_plain(reply, resp, REPLY_CLASSES)
    assert in_c == in_python
    for is_native in (False, True):
        out: list[bytes] = []
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(encoder, "IS_NATIVE", is_native)
            append_reply(out, reply, resp)
        assert in_python is None or b"".join(out) == in_python


@given(argv=st.lists(texts, max_size=5), length=st.sampled_from([3, 2000, 16_383, 16_384]))
def test_requests_are_encoded_equally_in_c_and_python(argv: list[bytes], length: int) -> None:
    found = []
    wide = b"w" * length
    for is_native in (False, True):
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(encoder, "IS_NATIVE", is_native)
            out: list[bytes] = []
            append_bulk(out, wide)
            found.append((encode_command([*argv, wide]), b"".join(out)))
    assert found[0] == found[1]


def test_integers_beyond_64_bits_are_left_to_the_general_encoder(native: ModuleType) -> None:
    for number in (1 << 63, -(1 << 63) - 1):
        assert native.encode_plain(number, 2) is None
        assert encode_plain_in_python(number, 2) is None


@given(value=texts)
def test_bulk_strings_are_encoded_equally_in_c_and_python(native: ModuleType, value: bytes) -> None:
    assert native.encode_bulk(value) == encode_bulk_in_python(value)


@given(argv=st.lists(st.binary(max_size=120), max_size=4), position=st.integers(-1, 201))
def test_put_request_writes_a_whole_request_or_nothing(native: ModuleType, argv: list[bytes], position: int) -> None:
    data = encode_command(argv)
    fits = 0 <= position <= 200 - len(data)
    for put_request in (native.put_request, put_request_in_python):
        block = bytearray(200)
        assert put_request(block, position, argv) == (len(data) if fits else 0)
        assert block == (bytes(position) + data if fits else b"").ljust(200, b"\0")


@given(arguments=st.lists(st.lists(st.binary(max_size=300), max_size=6), max_size=30), most=st.integers(0, 700))
def test_add_request_appends_equal_bytes_in_c_and_python(
    native: ModuleType, arguments: list[list[bytes]], most: int
) -> None:
    in_c, in_python = bytearray(), bytearray()
    for argv in arguments:
        before = len(in_python)
        size = add_request_in_python(in_python, argv, most)
        assert native.add_request(in_c, argv, most) == size == len(in_python) - before
        assert in_c == in_python
        assert bytes(in_python[before:]) == (encode_command(argv) if size else b"")
        assert size > 0 or len(encode_command(argv)) > most


def test_fill_writes_parts_of_an_argument_to_their_place(native: ModuleType) -> None:
    for make_room, fill in ((native.make_room, native.fill), (make_room_in_python, fill_in_python)):
        room = make_room(10)
        fill(room, 3, b"3456789", 0, 7)
        fill(room, 0, b"[012]", 1, 3)
        assert bytes(room) == b"0123456789"


def test_fill_refuses_a_place_outside_of_the_buffer() -> None:
    room = make_room_in_python(4)
    for at, start, count in ((1, 0, 4), (-1, 0, 1), (0, 1, 4)):
        with pytest.raises(ValueError, match="no such place"):
            fill_in_python(room, at, b"data", start, count)


def test_deeply_nested_replies_are_left_to_the_general_encoder(native: ModuleType) -> None:
    reply: object = b"x"
    for _ in range(40):
        reply = [reply]
    assert native.encode_plain(reply, 2) is None
    assert encode_plain_in_python(reply, 2) is None


@pytest.mark.parametrize(
    ("function", "arguments"),
    [
        ("encode_bulk", (1,)),
        ("make_room", ("1",)),
        ("make_room", (-1,)),
        ("fill", (bytearray(4), 0, b"data", 0, 4)),
        ("fill", (b"room", 0, "data", 0, 4)),
        ("fill", (b"room", "0", b"data", 0, 4)),
        ("fill", (b"room", 1, b"data", 0, 4)),
        ("fill", (b"room", -1, b"data", 0, 4)),
        ("fill", (b"room", 0, b"data", 1, 4)),
        ("fill", (b"room", 0, b"data", 0, -1)),
        ("put_request", (bytearray(20), 0, ["PING"])),
        ("put_request", (bytearray(20), 0)),
        ("add_request", (b"", [b"PING"], 10)),
        ("add_request", (bytearray(), (b"PING",), 10)),
        ("add_request", (bytearray(), ["PING"], 10)),
        ("add_request", (bytearray(), [b"PING"], "10")),
        ("add_request", (bytearray(), [b"PING"])),
        ("encode_plain", (b"",)),
        ("encode_plain", (b"", "2")),
        ("encode_plain", (b"", 2, Status)),
        ("encode_plain", (b"", 2, (Status,))),
        ("take_joined", ((), 10)),
        ("take_joined", ([], "10")),
        ("take_joined", ([b"a", "b"], 10)),
        ("release_requests", ((),)),
        ("split_requests", (b"", 0, 1, 1)),
        ("split_requests", (b"", "0", 1, 1, [])),
        ("split_requests", (b"", 1, 1, 1, [])),
    ],
)
def test_functions_in_c_refuse_invalid_arguments(native: ModuleType, function: str, arguments: tuple[Any, ...]) -> None:
    with pytest.raises((TypeError, ValueError, OverflowError, IndexError)):
        getattr(native, function)(*arguments)


requests = st.one_of(
    st.lists(texts, min_size=1, max_size=12).map(encode_command),
    st.sampled_from(
        [b"PING\r\n", b"\r\n", b"*0\r\n", b"*-1\r\n", b"*01\r\n$1\r\na\r\n", b"*1\r\n$01\r\na\r\n", b"*1\r\n$0\r\n\r\n"]
    ),
)
streams = st.lists(requests | st.binary(max_size=3), max_size=60).map(b"".join)


def drained(pieces: list[bytes]) -> tuple[list[list[bytes]], list[bytes], bytes, int]:
    """The requests, the raw bytes of each for the log, the error at the end if any, and the number of bytes left."""
    requests = RequestDecoder(300)
    found: list[list[bytes]] = []
    raw: list[bytes] = []
    for piece in pieces:
        requests.feed(piece)
        try:
            while (argv := requests.next()) is not None:
                found.append(argv)
                raw.append(requests.raw() or encode_command(argv))
        except ProtocolError as problem:
            return found, raw, problem.message, 0
    return found, raw, b"", requests.pending_bytes()


@given(stream=streams, cuts=st.lists(st.integers(0, 2000), max_size=4))
def test_split_requests_gives_the_same_requests_as_the_decoder(
    native: ModuleType, stream: bytes, cuts: list[int]
) -> None:
    edges = [0, *sorted(min(cut, len(stream)) for cut in cuts), len(stream)]
    pieces = [stream[start:end] for start, end in zip(edges, edges[1:], strict=False)]
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(decoder, "split_requests", None)
        one_by_one = drained(pieces)
        patch.setattr(decoder, "split_requests", native.split_requests)
        assert drained(pieces) == one_by_one


def test_split_requests_count_as_pending_bytes(native: ModuleType, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(decoder, "split_requests", native.split_requests)
    requests = RequestDecoder()
    request = encode_command([b"SET", b"k", b"v"])
    requests.feed(request * 50 + b"*1\r\n$3\r\nab")
    for left in range(50, 0, -1):
        assert not requests.is_idle()
        assert requests.pending_bytes() == left * len(request) + 10
        assert requests.next() == [b"SET", b"k", b"v"]
        assert requests.raw() is None  # encoding it again is faster than keeping the bytes
    assert requests.next() is None
    requests.feed(b"c\r\n")
    assert requests.next() == [b"abc"]
    assert requests.raw() is None
    assert requests.is_idle()


#: Keys with many braces in any order.
keys = st.binary(max_size=40) | st.text("{}ab", max_size=8).map(str.encode)


@given(key=keys, seed=st.integers(0, 255))
def test_key_slots_are_equal_in_c_and_python(native: ModuleType, key: bytes, seed: int) -> None:
    slot = key_slot_in_python(key)
    assert native.key_slot(key) == slot
    marks = bytearray((place * 31 + place // 256 + seed) % 256 for place in range(16384))
    assert native.mark_of_key(marks, key) == mark_of_key_in_python(marks, key) == marks[slot]


def test_key_slot_and_mark_of_key_refuse_other_types(native: ModuleType) -> None:
    for wrong in ("text", 1, None):
        with pytest.raises(TypeError):
            native.key_slot(wrong)
        with pytest.raises(TypeError):
            native.mark_of_key(bytearray(16384), wrong)
    with pytest.raises(TypeError):
        native.mark_of_key(bytes(16384), b"k")
    with pytest.raises(IndexError, match="more slots than marks"):
        native.mark_of_key(bytearray(10), b"foo")


def test_names_and_repeated_keys_of_a_pipeline_are_shared_objects(native: ModuleType) -> None:
    sent = [[b"GET", b"key:1"], [b"MULTI"], [b"TTL", b"key:1"], [b"GET", b"key:2"], [b"GXT", b"key:2"]]
    found: list[list[bytes]] = []
    native.split_requests(b"".join(map(encode_command, sent)), 0, 10, 100, found)
    assert found == sent
    assert found[0][0] is found[3][0] and found[0][1] is found[2][1]


def test_a_request_has_the_shared_object_of_its_name(native: ModuleType) -> None:
    name = b"shared".upper()
    assert native.share_name(name) is native.share_name(b"Shared".upper()) is name
    found: list[list[bytes]] = []
    native.split_requests(encode_command([name]), 0, 1, 100, found)
    assert found[0][0] is name


@pytest.mark.interpreted
def test_a_log_is_read_equally_with_the_parser_in_c(native: ModuleType, monkeypatch: pytest.MonkeyPatch) -> None:
    log = encode_command([b"SET", b"k", b"v" * 300]) + b"#TS:5\r\n*1\r\n$04\r\nPING\r\n*2\r\n$3\r\nGET"
    found = []
    for split in (None, native.split_requests):
        monkeypatch.setattr(aof, "split_requests", split)
        reader = aof.AofReader()
        reader.feed(log)
        reader.finish()
        found.append([(reader.next_event(), reader.argv, reader.offset(), reader.valid_offset) for _ in range(4)])
    assert found[0] == found[1]
    assert found[1][0][1] == [b"SET", b"k", b"v" * 300]


def test_the_lists_of_released_requests_are_reused_unless_they_are_held(native: ModuleType) -> None:
    sent = [[b"SET", *[b"%d" % number] * (number % 12)] for number in range(60)]
    data = b"".join(map(encode_command, sent))
    held = []
    for _ in range(3):
        found: list[list[bytes]] = []
        native.split_requests(data + b"*2\r\n$3\r\nGET\r\n$9\r\nkey", 0, 100, 100, found)
        assert found == sent
        held.append(found[::7])
        released = set(map(id, found))
        native.release_requests(found)
        assert found == []
    others = [[number] for number in range(100)]  # they take what Python itself has kept
    native.split_requests(data, 0, 1, 100, found)
    assert id(found[0]) in released - set(map(id, others))
    native.free_spare_requests()
    assert held == [sent[::7]] * 3


def test_maps_and_sets_are_encoded_within_other_replies(native: ModuleType) -> None:
    reply = [MapReply([b"a", SetReply([Status(b"b")])])]
    for encode in (native.encode_plain, encode_plain_in_python):
        assert encode(reply, 2, REPLY_CLASSES) == b"*1\r\n*2\r\n$1\r\na\r\n*1\r\n+b\r\n"
        assert encode(reply, 3, REPLY_CLASSES) == b"*1\r\n%1\r\n$1\r\na\r\n~1\r\n+b\r\n"


@given(chunks=st.lists(texts, max_size=8), most=st.integers(0, 600))
def test_chunks_are_joined_unless_they_are_too_long(native: ModuleType, chunks: list[bytes], most: int) -> None:
    whole = b"".join(chunks)
    for take_joined in (native.take_joined, take_joined_in_python):
        left = [bytes(bytearray(chunk)) for chunk in chunks]
        assert (take_joined(left, most), left) == ((whole, []) if len(whole) <= most else (None, chunks))


def test_a_reused_argument_has_the_hash_of_its_new_text(native: ModuleType) -> None:
    native.free_spare_requests()
    objects = set()
    for key in (b"first", b"other", b"third"):
        found: list[list[bytes]] = []
        native.split_requests(encode_command([b"GET", key]), 0, 1, 100, found)
        assert {key: True}[found[0][1]]
        objects.add(id(found[0][1]))
        native.release_requests(found)
    assert len(objects) == 1


def test_arguments_and_replies_that_are_held_never_change(native: ModuleType) -> None:
    held = []
    for turn in range(3):  # more objects than are kept
        sent = [[b"SET", *(bytes([turn + at]) * length for at in range(12))] for length in range(140)]
        found: list[list[bytes]] = []
        native.split_requests(b"".join(map(encode_command, sent)), 0, 200, 200, found)
        assert found == sent
        replies = [native.encode_bulk(argv[2]) for argv in found]
        held += [(found[at][1], sent[at][1]) for at in range(0, 140, 3)]
        held += [(replies[at], encode_bulk_in_python(sent[at][2])) for at in range(0, 140, 3)]
        native.release_requests(found)
        assert native.take_joined(replies, 1 << 20) == b"".join(encode_bulk_in_python(argv[2]) for argv in sent)
    assert all(text == expected for text, expected in held)
