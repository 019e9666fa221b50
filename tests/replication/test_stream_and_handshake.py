"""Units of the replica's side: the handshake, separating the snapshot from the stream, applying commands."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.write_refusals import SNAPSHOTS, refuse_writes
from miniredis.replication.connection import LinkState
from miniredis.replication.handshake import Handshake, Outcome
from miniredis.replication.incoming import Payload
from miniredis.replication.stream import FAILURES_LOGGED, PrimaryStream
from miniredis.resp.encoder import encode_command
from miniredis.testing.memory import MemoryServer
from replication.fakes import stream_of

ID = b"a" * 40


def handshake() -> tuple[Handshake, list[str]]:
    said: list[str] = []
    talk = Handshake(lambda level, text: said.append(text))
    talk.port = 7002
    talk.version = b"9.1.0"
    assert talk.begin() == encode_command([b"PING"])
    return talk, said


def until_asked(talk: Handshake) -> bytes:
    assert talk.take(b"+PONG") == Outcome.WAIT
    while not talk.output.startswith(b"*3\r\n$5\r\nPSYNC"):
        assert talk.take(b"+OK") == Outcome.WAIT
    return talk.output


def test_a_handshake_announces_the_replica_and_requests_a_full_sync():
    talk, _ = handshake()
    assert talk.take(b"+PONG") == Outcome.WAIT
    assert talk.output == stream_of(
        "REPLCONF listening-port 7002; REPLCONF capa eof capa psync2 capa origin; REPLCONF version 9.1.0"
    )
    assert talk.take(b"+OK") == Outcome.WAIT
    assert talk.output == b""
    assert talk.take(b"+OK") == Outcome.WAIT
    assert talk.take(b"-ERR Unrecognized REPLCONF option: version") == Outcome.WAIT
    assert talk.output == encode_command([b"PSYNC", b"?", b"-1"])
    assert talk.take(b"+FULLRESYNC " + ID + b" 17") == Outcome.FULL
    assert (talk.replication_id, talk.offset) == (ID, 17)


def test_a_handshake_requests_the_next_byte_of_a_known_history():
    talk, _ = handshake()
    talk.replication_id, talk.offset, talk.asks_failover = ID, 41, True
    talk.user, talk.password, talk.host = b"me", b"secret", b"1.2.3.4"
    talk.take(b"-NOAUTH Authentication required.")
    assert encode_command([b"AUTH", b"me", b"secret"]) in talk.output
    assert encode_command([b"REPLCONF", b"ip-address", b"1.2.3.4"]) in talk.output
    for _ in range(7):  # also INFO and PING
        talk.take(b"+OK")
    assert talk.output == encode_command([b"PSYNC", ID, b"42", b"FAILOVER"])


@pytest.mark.parametrize(
    ("line", "outcome", "new_id"),
    [
        (b"+CONTINUE", Outcome.CONTINUE, b""),
        (b"+CONTINUE " + b"b" * 40, Outcome.CONTINUE, b"b" * 40),
        (b"+CONTINUE short", Outcome.CONTINUE, b""),
        (b"+FULLRESYNC short 1", Outcome.LATER, b"?"),
        (b"+FULLRESYNC " + ID + b" x", Outcome.LATER, b"?"),
        (b"-NOMASTERLINK Can't SYNC while not connected with my master", Outcome.LATER, b"?"),
        (b"-LOADING Redis is loading the dataset in memory", Outcome.LATER, b"?"),
        (b"-ERR unknown command 'PSYNC'", Outcome.PLAIN, b"?"),
    ],
)
def test_replies_to_psync(line: bytes, outcome: int, new_id: bytes):
    talk, _ = handshake()
    until_asked(talk)
    assert talk.take(line) == outcome
    assert talk.replication_id == new_id
    if outcome == Outcome.PLAIN:
        assert talk.output == encode_command([b"SYNC"])


@pytest.mark.parametrize("line", [b"-LOADING", b"-ERR what", b"nonsense"])
def test_an_error_reply_to_ping_delays_the_handshake(line: bytes):
    talk, _ = handshake()
    assert talk.take(line) == Outcome.LATER
    assert "Error reply to PING" in talk.problem


def test_a_refused_psync_failover_is_not_followed_by_sync():
    talk, _ = handshake()
    talk.asks_failover = True
    talk.take(b"+PONG")
    while b"PSYNC" not in talk.output:
        talk.take(b"+OK")
    assert talk.take(b"-ERR PSYNC FAILOVER replid must match my replid.") == Outcome.LATER


# -- separating the snapshot from the stream


@given(st.binary(max_size=200), st.binary(max_size=50), st.lists(st.integers(1, 30), max_size=40), st.booleans())
def test_a_snapshot_is_separated_exactly_from_the_stream_after_it(
    data: bytes, rest: bytes, sizes: list[int], has_mark: bool
):
    mark = b"0123456789" * 4
    payload = Payload(-1, mark) if has_mark else Payload(len(data), b"")
    wire = data + (mark if has_mark else b"") + rest
    found = b""
    for size in [*sizes, len(wire) + 1]:
        if payload.is_complete:
            break
        found += payload.feed(wire[:size])
        wire = wire[size:]
    assert payload.is_complete
    assert found == data
    assert payload.rest + wire == rest
    assert payload.received == len(data)


# -- applying commands


def stream() -> tuple[MemoryServer, PrimaryStream, list[bytes], list[int]]:
    server = MemoryServer()
    passed: list[bytes] = []
    asked: list[int] = []
    applying = PrimaryStream(
        server.engine,
        server.engine.connect(ClientConnection()),
        100,
        passed.append,
        lambda *request: asked.append(applying.applied),
    )
    return server, applying, passed, asked


SENT = b"%b\r\n%b\n" % (
    stream_of("SELECT 1; SET k 1"),
    stream_of(f"MULTI; INCR k; INCR k; EXEC; REPLCONF GETACK *; RPUSH l {'x' * 70_000}; REPLCONF OTHER 1"),
)


@pytest.mark.medium
@given(st.lists(st.integers(1, 200), max_size=30), st.integers(1, 5))
def test_the_stream_is_applied_and_passed_on_however_it_is_split(sizes: list[int], most: int):
    server, applying, passed, asked = stream()
    wire = SENT
    for size in [*sizes, len(wire)]:
        applying.feed(wire[:size])
        wire = wire[size:]
        while applying.proceed(most):
            pass
        assert applying.applied == 100 + sum(map(len, passed))
    assert applying.applied == applying.received == 100 + len(SENT)
    assert applying.waiting_bytes() == 0
    assert b"".join(passed) == SENT
    assert asked == [100 + SENT.index(encode_command([b"RPUSH", b"l", b"x" * 70_000]))]
    client = server.connect()
    client.call(b"SELECT", b"1")
    assert client.call(b"GET", b"k") == b"$1\r\n3\r\n"
    assert applying.db_index() == 1


def test_an_open_transaction_does_not_count_as_applied():
    server, applying, passed, _ = stream()
    applying.feed(encode_command([b"MULTI"]) + encode_command([b"SET", b"k", b"v"]))
    assert not applying.proceed(100)
    assert applying.applied == 100
    assert passed == []
    assert server.connect().call(b"EXISTS", b"k") == b":0\r\n"


def test_a_failing_command_ends_the_stream_before_its_transaction():
    server, applying, passed, _ = stream()
    good = encode_command([b"SET", b"k", b"v"])
    bad = encode_command([b"MULTI"]) + good + encode_command([b"NOSUCHCOMMAND", b"x"]) + encode_command([b"EXEC"])
    applying.feed(good + bad + encode_command([b"SET", b"k", b"later"]))
    assert not applying.proceed(1000)
    assert "NOSUCHCOMMAND" in applying.failure and "unknown command" in applying.failure
    assert b"".join(passed) == good
    assert applying.applied == 100 + len(good)
    assert not applying.proceed(1000)
    assert server.connect().call(b"GET", b"k") == b"$1\r\nv\r\n"


def test_errors_of_replicated_eval_commands_are_ignored():
    server, applying, passed, _ = stream()
    applying.feed(encode_command([b"EVAL", b"return redis.call('NOSUCH')", b"0"]))
    applying.proceed(1000)
    assert not applying.failure and applying.failed_commands == 1


def test_replica_ignore_command_errors_skips_failing_commands():
    server, applying, passed, _ = stream()
    server.engine.config.assign("replica-ignore-command-errors", b"yes")
    for _ in range(FAILURES_LOGGED + 5):
        applying.feed(encode_command([b"NOSUCHCOMMAND", b"x"]))
    applying.feed(encode_command([b"SET", b"k", b"v"]))
    applying.proceed(1000)
    assert applying.failed_commands == FAILURES_LOGGED + 5
    assert sum("== CRITICAL ==" in text for _, text in server.logged) == FAILURES_LOGGED
    assert server.connect().call(b"GET", b"k") == b"$1\r\nv\r\n"


def test_a_stream_whose_session_was_closed_applies_nothing():
    server, applying, passed, _ = stream()
    applying.feed(encode_command([b"SET", b"k", b"v"]))
    server.engine.disconnect(applying.session)
    assert not applying.proceed(100)
    assert passed == []


# -- invalid data on a link


@pytest.mark.parametrize(
    ("sent", "reported"),
    [
        (b"HTTP/1.1 400 Bad Request\r\n", "Error reply to PING"),
        (b"x" * 5000, "a line without end"),
    ],
)
def test_an_invalid_reply_in_the_handshake_ends_the_link(world, sent, reported):
    world.add(7001).start()
    replica = world.add(7002).start()
    primary_link = replica.replication.primary_link
    primary_link._link = world.connect("10.0.0.1", 7001, primary_link, 1)
    primary_link.link_made()
    primary_link.link_received(sent)
    assert replica.said(reported)


@pytest.mark.parametrize(
    ("header", "reported"),
    [
        (b"-ERR no\r\n", "MASTER aborted replication with an error: ERR no"),
        (b"*1\r\n", "Bad protocol from MASTER, the first byte is not '$'"),
        (b"$x\r\n", "Bad protocol from MASTER"),
    ],
)
def test_an_invalid_snapshot_header_ends_the_link(world, primary, replica, header, reported):
    primary.source.takes = 1000
    replica.follow(primary)
    world.run(0.01)
    primary_link = replica.replication.primary_link
    primary_link.drop()
    primary_link._link = world.connect("10.0.0.1", 7001, primary_link, 1)
    primary_link._enter(LinkState.TRANSFER)
    primary_link.link_received(b"\n" + header)
    assert replica.said(reported)


def test_a_protocol_error_in_the_stream_ends_the_link_and_the_replica_syncs_again(world, primary):
    replica = world.add_replica(primary, 7002)
    replica.replication.primary_link.link_received(b"*1\r\n:5\r\n")
    assert replica.said("Protocol error in the stream of the MASTER")
    assert not replica.is_in_step()
    world.run_until(replica.is_in_step)


def failing_replica(cause=SNAPSHOTS, error=b"MISCONF the disk fails") -> tuple[MemoryServer, PrimaryStream, list[str]]:
    server = MemoryServer()
    ended: list[str] = []
    server.engine.process.on_fatal = ended.append
    stream = PrimaryStream(
        server.engine, server.engine.own_session(ClientConnection()), 100, lambda data: None, lambda *request: None
    )
    refuse_writes(server.engine.admission, cause, error)
    return server, stream, ended


@pytest.mark.parametrize(
    "commands", [[[b"SET", b"k", b"v"]], [[b"MULTI"], [b"SET", b"k", b"v"], [b"EXEC"]]], ids=["alone", "block"]
)
def test_a_replica_that_cannot_log_a_write_stops(commands: list[list[bytes]]) -> None:
    server, stream, ended = failing_replica()
    stream.feed(b"".join([encode_command(argv) for argv in commands]))
    assert not stream.proceed(10)
    stream.feed(encode_command([b"SET", b"other", b"v"]))
    assert not stream.proceed(10)
    assert ended == ["Replica was unable to write command to disk."]
    assert server.connect().call(b"DBSIZE") == b":0\r\n"
    assert stream.applied == 100, "the next process asks for it again"


def test_commands_without_changes_are_applied_without_a_disk() -> None:
    _, stream, ended = failing_replica()
    stream.feed(encode_command([b"PING"]) + encode_command([b"SELECT", b"1"]))
    stream.proceed(10)
    assert ended == []
    assert stream.applied == stream.received


def test_replica_ignore_disk_write_errors_applies_writes_without_a_disk() -> None:
    server, stream, ended = failing_replica()
    server.engine.config.assign("replica-ignore-disk-write-errors", b"yes")
    for _ in range(3):
        stream.feed(encode_command([b"INCR", b"k"]))
        stream.proceed(10)
    assert ended == []
    assert server.connect().call(b"GET", b"k") == b"$1\r\n3\r\n"
    warning = "Replica is applying a command even though it is unable to write to disk."
    assert [text for _, text in server.logged].count(warning) == 1


def test_a_replica_applies_the_stream_when_its_own_writes_are_refused() -> None:
    server, stream, _ = failing_replica("replicas", b"NOREPLICAS too few")
    stream.feed(encode_command([b"SET", b"k", b"v"]))
    stream.proceed(10)
    assert server.connect().call(b"GET", b"k") == b"$1\r\nv\r\n"
