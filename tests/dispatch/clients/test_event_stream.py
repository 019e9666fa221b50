"""stream-keyspace-events: keyspace events that wait in a stream."""

import pytest

from miniredis.dispatch.gates import GATE_CLUSTER
from miniredis.dispatch.sinks import LogSink

from commands.conftest import CommandServer
from commands.recording import attach_log
from commands.replies import parsed


class Transactions(LogSink):
    """Records the names of the logged commands, one text for each atomic unit."""

    def __init__(self):
        self.units = []
        self.commands = []
        self.databases = []

    def append(self, db_index, argv, raw):
        self.units.append(argv[0].decode())
        self.commands.append(argv)
        self.databases.append(db_index)

    def append_block(self, commands):
        self.units.append(" ".join(each.argv[0].decode() for each in commands))
        self.commands += [each.argv for each in commands]
        self.databases += [each.db_index for each in commands]


@pytest.fixture
def server():
    return CommandServer()


@pytest.fixture
def client(server):
    client = server.client()
    assert client.run("CONFIG SET stream-keyspace-events xe") == b"+OK\r\n"
    return client


@pytest.fixture
def log(server):
    return attach_log(server, Transactions())


def entries(client, key="__events__"):
    return [b" ".join(fields[1::2]).decode() for _, fields in parsed(client.run(f"XRANGE {key} - +"))]


def expire_actively(server, client):
    server.advance(2)
    client.run("PING")  # the server reads the clock once in a turn
    server.engine.active_expiry.run(lambda: True)
    server.engine.delivery.deliver_background(client.session)


def test_an_expired_string_is_logged_with_its_value_in_one_transaction(server, client, log):
    client.run("SET cart books EX 1")
    client.run("APPEND cart !")
    client.run("RPUSH list a")
    client.run("EXPIRE list 1")
    log.units.clear()
    server.advance(2)
    client.run("SET cart new NX")
    client.run("LLEN list")
    assert log.units == ["DEL SET XADD", "DEL XADD"]
    assert entries(client) == ["expired cart books!", "expired list"]


def test_each_expired_field_and_member_has_an_entry(server, client):
    client.run_all("HSETEX h EX 1 FIELDS 2 a 1 b 2", "ZADD z 1 m", "ZEXPIRE z 1 MEMBERS 1 m")
    expire_actively(server, client)
    assert sorted(entries(client)) == ["hexpired h a", "hexpired h b", "zexpired z m"]
    assert {fields[4] for _, fields in parsed(client.run("XRANGE __events__ - +"))} == {b"field", b"member"}


def test_a_blocked_consumer_gets_the_event(server, client):
    consumer = server.client()
    consumer.run("XGROUP CREATE __events__ workers $ MKSTREAM")
    assert consumer.run("XREADGROUP GROUP workers one BLOCK 0 STREAMS __events__ >") == b""
    client.run("SET k v EX 1")
    expire_actively(server, client)
    server.run_woken()
    assert parsed(b"".join(consumer.drain()))[0][1][0][1] == [b"event", b"expired", b"key", b"k", b"value", b"v"]


def test_classes_pattern_key_and_length_are_chosen_and_a_replica_gets_the_same_stream(server, client, log):
    client.run("CONFIG SET stream-keyspace-events Amo stream-keyspace-events-match u* stream-keyspace-events-key u:log")
    client.run("CONFIG SET stream-keyspace-events-maxlen 3")
    client.run_all("SET u1 a", "SET other a", "GET u9", "MULTI", "INCR u2", "DEL u2", "EXEC", "SET u1 b")
    assert log.units == ["SET XADD", "SET", "INCR XADD DEL XADD", "SET XADD XADD"]
    assert entries(client, "u:log") == ["del u2", "overwritten u1", "set u1"]
    client.run("XADD u:log * own entry")
    assert log.units[-1] == "XADD"

    replica = CommandServer().client()
    replica.run("CONFIG SET stream-keyspace-events A")
    replica.session.is_replaying = True
    for argv in log.commands:
        replica(*argv)
    assert replica.run("XRANGE u:log - +") == client.run("XRANGE u:log - +")
    assert replica.run("EXISTS __events__") == b":0\r\n"


def test_each_database_has_its_own_stream_until_the_directive_is_emptied(client):
    client.run("CONFIG SET stream-keyspace-events g")
    client.run_all("SET k v", "MOVE k 1", "SELECT 1")
    client(b"CONFIG", b"SET", b"stream-keyspace-events", b"")
    client.run("DEL k")
    assert entries(client) == ["move_to k"]
    client.run("SELECT 0")
    assert entries(client) == ["move_from k"]


def test_evicted_values_do_not_crowd_out_the_other_keys(server, client):
    limit = server.engine.memory.counted() + 400_000
    client.run(f"CONFIG SET maxmemory {limit} maxmemory-policy allkeys-random")
    for number in range(1000):
        assert client.run(f"SET k{number} {'x' * 1000}") == b"+OK\r\n"
    assert parsed(client.run("DBSIZE")) > 200
    assert parsed(client.run("MEMORY USAGE __events__ SAMPLES 0")) < limit // 8
    info = parsed(client.run("XINFO STREAM __events__"))
    assert info[info.index(b"entries-added") + 1] == server.engine.keyspace.statistics.evicted
    assert entries(client)[-1].startswith("evicted k")


def test_a_large_value_or_name_does_not_displace_the_unread_entries(server, client):
    client.run("CONFIG SET maxmemory 10mb")
    large = "x" * (2 << 20)
    client.run_all("SET small v EX 1", f"SET report {large} EX 3", f"HSETEX {large} EX 5 FIELDS 1 {large} v")
    for _ in range(3):
        expire_actively(server, client)
    assert [fields[2:] for _, fields in parsed(client.run("XRANGE __events__ - +"))] == [
        [b"key", b"small", b"value", b"v"],
        [b"key", b"report", b"value-size", b"2097152"],
        [b"key-size", b"2097152", b"field-size", b"2097152"],
    ]


@pytest.mark.medium
def test_the_streams_of_all_databases_share_their_memory_and_a_replica_gets_the_same(server, client, log):
    limit = server.engine.memory.counted() + 400_000
    client.run(f"CONFIG SET maxmemory {limit} maxmemory-policy allkeys-lru")
    for index in range(16):
        client.run(f"SELECT {index}")
        for number in range(120):
            assert client.run(f"SET k{number} {'x' * 1000}") == b"+OK\r\n"
            server.advance(0.001)
    streams = [database.table.get(b"__events__") for database in server.engine.keyspace.databases]
    assert sum(stream is not None for stream in streams) > 10
    assert sum(stream.memory() for stream in streams if stream is not None) <= limit // 10
    client.run("CONFIG SET maxmemory 0")  # or the reads below could evict more keys

    replica = CommandServer().replaying_client()
    for index, argv in zip(log.databases, log.commands, strict=True):
        replica.run(f"SELECT {index}")
        replica(*argv)
    for index in range(16):
        client.run(f"SELECT {index}")
        replica.run(f"SELECT {index}")
        assert entries(replica) == entries(client)


@pytest.mark.parametrize("is_in_cluster", [False, True])
def test_events_are_dropped_with_one_warning_while_the_stream_cannot_be_written(server, client, is_in_cluster):
    lines = []
    server.engine.log.write = lambda level, text: lines.append(text)
    client.run("MSET a 1 b 2" if is_in_cluster else "MSET __events__ text a 1 b 2")
    client.run("EXPIRE a 1")
    client.run("EXPIRE b 1")
    server.advance(2)
    client.run("PING")
    if is_in_cluster:
        server.engine.admission.gates |= GATE_CLUSTER
    server.engine.active_expiry.run(lambda: True)
    server.engine.delivery.deliver_background(client.session)
    assert len(lines) == 1
    assert ("slot" if is_in_cluster else "not a stream") in lines[0]
    assert server.engine.keyspace.databases[0].size() == (0 if is_in_cluster else 1)


def test_the_newest_entry_stays_even_if_it_alone_is_too_large(server, client):
    client.run("SET a 1 EX 1")
    client.run("SET b 2 EX 3")
    client.run("CONFIG SET maxmemory 1000")
    expire_actively(server, client)
    expire_actively(server, client)
    assert server.engine.keyspace.databases[0].table.get(b"__events__").memory() > 1000 // 10
    assert entries(client) == ["expired b 2"]


def test_dropped_events_are_a_problem_until_the_stream_can_be_written(client):
    client.run("CONFIG SET stream-keyspace-events $")
    client.run("MSET __events__ text k 1")
    assert b"keyspace_events_dropped" in client.run("INFO problems")
    assert client.run("DEL __events__") + client.run("SET k 2") == b":1\r\n+OK\r\n"
    assert entries(client) == ["set k"] and b"keyspace_events_dropped" not in client.run("INFO problems")
