"""Messages that producers may send twice: XADD with IDMP and IDMPAUTO, XCFGSET and XIDMPRECORD."""

import pytest

from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats.xxh3 import digest_fields

from commands.conftest import CommandClient, CommandServer, ServerClock, replay
from commands.recording import Record

USE = "IDMP/IDMPAUTO"


def figures_of(client: CommandClient) -> tuple[int, ...]:
    """From XINFO STREAM: duration, maximum, producers, messages, added messages, duplicates."""
    lines = client.run("XINFO STREAM k").split(b"\r\n")
    names = (b"idmp-duration", b"idmp-maxsize", b"pids-tracked", b"iids-tracked", b"iids-added", b"iids-duplicates")
    return tuple(int(lines[lines.index(name) + 1][1:]) for name in names)


def test_xadd_idmp_does_not_add_a_repeated_message(client: CommandClient, clock: ServerClock) -> None:
    first = client.run("XADD k IDMP p m * f v")
    clock.advance(1)
    assert client.run("XADD k IDMP p m * other fields") == first
    assert client.run("XADD k IDMP q m * f v") != first != client.run("XADD k IDMP p n * f v")
    assert client.run("XLEN k") == b":3\r\n"
    assert figures_of(client) == (100, 100, 2, 3, 3, 1)


def test_xadd_idmpauto_recognizes_a_message_by_its_fields(client: CommandClient, clock: ServerClock) -> None:
    first = client.run("XADD k IDMPAUTO p * f v g w")
    clock.advance(1)
    assert client.run("XADD k NOMKSTREAM IDMPAUTO p MAXLEN 5 * g w f v") == first
    assert client.run("XADD k IDMPAUTO p * f w g v") != first
    assert client.run("XLEN k") == b":2\r\n"


def test_digest_fields_equals_the_digest_of_redis() -> None:
    # For one pair: its digest of 128 bits, each half XORed with the other one rotated by a bit.
    from xxhash import xxh3_128_intdigest

    pair = xxh3_128_intdigest(b"f\1\0\0\0\0\0\0\0v")
    low, high = pair & (1 << 64) - 1, pair >> 64
    expected = [low ^ ((high << 1 | high >> 63) & (1 << 64) - 1), high ^ ((low << 1 | low >> 63) & (1 << 64) - 1)]
    assert digest_fields([b"f", b"v"]) == b"".join(half.to_bytes(8, "little") for half in expected)
    assert digest_fields([b"f", b"v", b"g", b"w"]) == digest_fields([b"g", b"w", b"f", b"v"])


def test_idmp_duration_and_maxsize_limit_the_remembered_messages(client: CommandClient, clock: ServerClock) -> None:
    assert client.run("XADD k * f v").startswith(b"$")
    assert client.run("XCFGSET k IDMP-DURATION 10 IDMP-MAXSIZE 2") == b"+OK\r\n"
    first = client.run("XADD k IDMP p 1 * f v")
    clock.advance(5)
    second = client.run("XADD k IDMP p 2 * f v")
    assert client.run("XADD k IDMP p 1 * f v") == first
    clock.advance(5)
    assert client.run("XADD k IDMP p 1 * f v") != first
    assert client.run("XADD k IDMP p 2 * f v") == second
    client.run("XADD k IDMP p 3 * f v")
    assert client.run("XADD k IDMP p 2 * f v") != second  # the oldest of three messages was forgotten
    clock.advance(20)
    assert figures_of(client) == (10, 2, 0, 0, 5, 2)


def test_producers_without_recent_messages_are_forgotten(client: CommandClient, server: CommandServer) -> None:
    for number in range(500):
        client.run(f"XADD k IDMP producer:{number} m * f v")
        server.advance(1)
    stream = server.engine.keyspace.databases[0].peek(b"k")
    assert isinstance(stream, StreamValue) and stream.producers is not None
    assert len(stream.producers.names()) <= 102
    copied = client.run("COPY k twin")
    assert copied == b":1\r\n"


def test_xcfgset_with_new_limits_forgets_all_messages(client: CommandClient) -> None:
    first = client.run("XADD k IDMP p m * f v")
    assert client.run("XCFGSET k IDMP-DURATION 100") == b"+OK\r\n"
    assert client.run("XADD k IDMP p m * f v") == first
    assert client.run("XCFGSET k IDMP-MAXSIZE 99") == b"+OK\r\n"
    assert client.run("XADD k IDMP p m * f v") != first


def test_new_streams_use_the_configured_idmp_limits(client: CommandClient) -> None:
    client.run("CONFIG SET stream-idmp-duration 7 stream-idmp-maxsize 8")
    client.run("XADD k * f v")
    assert figures_of(client) == (7, 8, 0, 0, 0, 0)


@pytest.mark.parametrize(
    ("command", "problem"),
    [
        ("XADD k IDMP p m 1-1 f v", f"syntax error, {USE} can be used only with auto-generated IDs"),
        ("XADD k IDMP p m 1-* f v", f"syntax error, {USE} can be used only with auto-generated IDs"),
        ("XADD k IDMP p m IDMPAUTO p * f v", f"syntax error, {USE} specified multiple times"),
        ("XADD k IDMP p * f v", "Invalid stream ID specified as stream command argument"),
        ("XCFGSET none IDMP-MAXSIZE x", "no such key"),
        ("XCFGSET s", "At least one parameter must be specified"),
        ("XCFGSET s IDMP-MAXSIZE", "syntax error"),
        ("XCFGSET s IDMP-OTHER 5", "syntax error"),
        ("XCFGSET s IDMP-MAXSIZE 10001", "IDMP-MAXSIZE must be between 1 and 10000 entries"),
        ("XCFGSET s IDMP-DURATION 0", "IDMP-DURATION must be between 1 and 86400 seconds"),
        ("XCFGSET s IDMP-DURATION 1 IDMP-DURATION 1", "IDMP-DURATION specified multiple times"),
        ("XIDMPRECORD s p m x", "Invalid stream ID specified as stream command argument"),
        ("XIDMPRECORD none p m 1-1", "no such key"),
        ("XIDMPRECORD s p m 2-1", "No such message in stream"),
        ("XIDMPRECORD s p known 1-2", "IID already exists for this producer with a different stream ID"),
    ],
)
def test_idmp_commands_refuse_invalid_arguments(client: CommandClient, command: str, problem: str) -> None:
    for preparation in ("XADD s 1-1 f v", "XADD s 1-2 f v"):
        client.run(preparation)
    ms = 1 << 60  # later than all remembered messages
    client.run(f"XADD s {ms}-1 f v")
    assert client.run(f"XIDMPRECORD s p known {ms}-1") == client.run(f"XIDMPRECORD s p known {ms}-1") == b"+OK\r\n"
    assert client.run(command) == f"-ERR {problem}\r\n".encode()


def test_empty_producer_and_message_ids_are_refused(client: CommandClient) -> None:
    client.run("XADD k 1-1 f v")
    assert client(b"XADD", b"k", b"IDMP", b"", b"m", b"*", b"f", b"v").endswith(
        b"IDMP requires a non-empty producer ID\r\n"
    )
    assert client(b"XADD", b"k", b"IDMP", b"p", b"", b"*", b"f", b"v").endswith(b"a non-empty idempotent ID\r\n")
    assert client(b"XADD", b"k", b"IDMPAUTO", b"", b"*", b"f", b"v").endswith(b"requires a non-empty producer ID\r\n")
    assert client(b"XIDMPRECORD", b"k", b"", b"m", b"1-1") == b"-ERR producer ID must be non-empty\r\n"
    assert client(b"XIDMPRECORD", b"k", b"p", b"", b"1-1") == b"-ERR idempotent ID must be non-empty\r\n"


LIMITS = "XCFGSET k IDMP-DURATION 100 IDMP-MAXSIZE 100"


def test_messages_are_replicated_as_xadd_and_xidmprecord(
    server: CommandServer, client: CommandClient, clock: ServerClock
) -> None:
    record = Record(server)
    ms = clock.now_ms
    first = client.run("XADD k IDMP p m MAXLEN ~ 5 * f v")
    client.run("XADD k IDMP p m * f v")
    client.run("XCFGSET k IDMP-DURATION 100")
    assert record.commands() == [
        f"XADD k MAXLEN = 1 {ms}-0 f v",
        LIMITS,
        f"XIDMPRECORD k p m {ms}-0",
    ]
    twin = replay(CommandServer(), record.log.commands)
    assert twin.run("XADD k IDMP p m * f v") == first


def test_a_replica_adds_only_entries_with_the_ids_of_its_primary(
    server: CommandServer, client: CommandClient, clock: ServerClock
) -> None:
    """Redis replicates XADD with the id of the new entry, or unchanged when the message was known."""
    record = Record(server)
    follower = server.client()
    follower.session.is_replaying = True
    now = f"{clock.now_ms}-5"
    follower.run(f"XADD k IDMP p m {now} f v")
    follower.run("XADD k IDMP p m * f v")
    follower.run("XADD k IDMP p unknown * f v")
    assert client.run("XLEN k") == b":1\r\n"
    assert client.run("XADD k IDMP p m * f v") == f"${len(now)}\r\n{now}\r\n".encode()
    assert record.commands() == [f"XADD k {now} f v", LIMITS, f"XIDMPRECORD k p m {now}"]
    follower.run("XIDMPRECORD k p m 3-3")  # the message of an entry that has been deleted
    assert follower.run("XLEN k") == b":1\r\n"
