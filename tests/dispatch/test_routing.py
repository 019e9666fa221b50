"""The cluster rule: which commands run here, which are redirected and which are refused."""

import pytest

from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.routing import Directory
from miniredis.keyspace.slots import REPLICATED, KeysBySlot, key_slot

from cluster.harness import MemoryCluster, MemoryNode, alone, formed, nodes_of, quick_config

# Hash tags of slots that belong to the first and to the second of three nodes.
OURS, SECOND = b"{06S}", b"{k}"


def three() -> list[MemoryNode]:
    return nodes_of(formed(3))


@pytest.mark.parametrize(
    ("key", "slot"),
    [
        (b"123456789", 12739),
        (b"foo", 12182),
        (b"{foo}bar", 12182),
        (b"a{foo}{bar}", 12182),
        (b"{}foo", 9500),
        (b"", 0),
    ],
)
def test_key_slot_hashes_the_tag_of_a_key(key: bytes, slot: int) -> None:
    assert key_slot(key) == slot


def test_a_key_of_another_node_is_redirected_with_moved() -> None:
    node, *_ = three()
    assert node.call("SET", OURS, "v") == b"+OK\r\n"
    assert node.call("SET", SECOND, "v") == b"-MOVED 7629 127.0.0.1:7002\r\n"
    assert node.call("GET", b"foo") == b"-MOVED 12182 127.0.0.1:7003\r\n"
    assert node.call("PING") == b"+PONG\r\n"


def test_keys_of_different_slots_are_refused() -> None:
    node, *_ = three()
    assert node.call("MGET", "a", "b") == b"-CROSSSLOT Keys in request don't hash to the same slot\r\n"
    assert node.call("MSET", OURS + b"1", "v", OURS + b"2", "v") == b"+OK\r\n"


def test_commands_are_refused_while_the_cluster_is_down() -> None:
    first, second, third = three()
    second.is_down = third.is_down = True
    first.joined.run(3)
    down = b"-CLUSTERDOWN The cluster is down\r\n"
    assert first.call("GET", OURS) == down
    assert first.call("SPUBLISH", OURS, "m") == b":0\r\n"
    first.call("CONFIG", "SET", "cluster-allow-pubsubshard-when-down", "no")
    assert first.call("SPUBLISH", OURS, "m") == down
    first.call("CONFIG", "SET", "cluster-allow-reads-when-down", "yes")
    assert first.call("GET", OURS) == b"$-1\r\n"
    assert first.call("SET", OURS, "v") == b"-CLUSTERDOWN The cluster is down and only accepts read commands\r\n"
    write = "return redis.call('SET', ARGV[1], 'v')"
    assert b"a write command while the cluster is down and readonly" in first.call("EVAL", write, 0, OURS)
    first.call("CONFIG", "SET", "cluster-allow-reads-when-down", "no")
    assert b"a command while the cluster is down script" in first.call("EVAL", write, 0, OURS)


def test_a_key_of_an_unassigned_slot_is_refused() -> None:
    config = quick_config()
    config.assign("cluster-require-full-coverage", b"no")
    node = alone(config)
    node.call("CLUSTER", "DELSLOTS", 12182)
    assert node.call("GET", "foo") == b"-CLUSTERDOWN Hash slot not served\r\n"


def test_a_migrating_slot_redirects_missing_keys_with_ask() -> None:
    first, second, _ = three()
    slot, key, other = 0, OURS + b"1", OURS + b"2"
    first.call("SET", key, "v")
    first.call("CLUSTER", "SETSLOT", slot, "MIGRATING", second.id)
    second.call("CLUSTER", "SETSLOT", slot, "IMPORTING", first.id)
    assert first.call("GET", key) == b"$1\r\nv\r\n"
    assert first.call("GET", other) == b"-ASK 0 127.0.0.1:7002\r\n"
    assert first.call("MGET", key, other) == b"-TRYAGAIN Multiple keys request during rehashing of slot\r\n"
    assert second.call("GET", other) == b"-MOVED 0 127.0.0.1:7001\r\n"
    assert second.call("ASKING") == b"+OK\r\n"
    assert second.call("SET", other, "w") == b"+OK\r\n"
    assert second.call("GET", other) == b"-MOVED 0 127.0.0.1:7001\r\n"
    second.call("ASKING")
    assert second.call("MGET", key, other) == b"-TRYAGAIN Multiple keys request during rehashing of slot\r\n"
    second.call("ASKING")
    assert second.call("MGET", other, other) == b"*2\r\n$1\r\nw\r\n$1\r\nw\r\n"
    for words in (("ASKING",), ("MULTI",), ("GET", other), ("GET", other)):
        second.call(*words)
    assert second.call("EXEC") == b"*2\r\n$1\r\nw\r\n$1\r\nw\r\n"
    assert second.call("GET", other) == b"-MOVED 0 127.0.0.1:7001\r\n"
    assert second.call("RESTORE-ASKING", key, 0, "x").startswith(b"-ERR DUMP payload")
    # MIGRATE is not redirected: it handles keys that are being migrated and keys that have left.
    assert first.call("MIGRATE", "127.0.0.1", 7002, other, 0, 100) == b"+NOKEY\r\n"
    assert first.call("SPUBLISH", OURS, "m") == b":0\r\n"


def test_keys_of_a_migrating_slot_are_looked_up_in_the_selected_database() -> None:
    joined = MemoryCluster()
    for _ in range(2):
        config = quick_config()
        config.assign("cluster-databases", b"2")
        joined.add(config)
    source, target = nodes_of(joined)
    source.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    target.call("CLUSTER", "MEET", "127.0.0.1", source.port)
    joined.run(5)
    zero, one, ask = OURS + b"0", OURS + b"1", b"-ASK 0 127.0.0.1:7002\r\n"
    source.call("SET", zero, 0)
    source.call("SELECT", 1)
    source.call("SET", one, 10)
    assert source.call("CLUSTER", "SETSLOT", 0, "MIGRATING", target.id) == b"+OK\r\n"
    assert source.call("INCR", one) == b":11\r\n"
    assert source.call("INCR", zero) == ask
    assert source.call("EVAL", "return redis.call('INCR', KEYS[1])", 1, one) == b":12\r\n"
    assert source.call("MOVE", one, 0).startswith(b"-TRYAGAIN")
    assert source.call("COPY", one, one, "db", 0).startswith(b"-TRYAGAIN")

    source.call("MULTI")
    for words in (("INCR", one), ("SELECT", 0), ("SELECT", 2), ("SELECT", "x"), ("INCR", zero)):
        assert source.call(*words) == b"+QUEUED\r\n"
    reply = source.call("EXEC")
    assert reply.startswith(b"*5\r\n:13\r\n") and reply.endswith(b":1\r\n")

    source.call("MULTI")
    source.call("SELECT", 1)
    source.call("INCR", one)
    other = source.server.connect()
    other.call(b"SELECT", b"1")
    other.call(b"DEL", one)
    assert source.call("EXEC") == ask


@pytest.mark.medium
def test_readonly_allows_reads_from_a_replica() -> None:
    joined = formed(3, 1)
    replica = nodes_of(joined)[3]
    moved = b"-MOVED 0 127.0.0.1:7001\r\n"
    assert replica.call("GET", OURS) == moved
    assert replica.call("READONLY") == b"+OK\r\n"
    assert replica.call("GET", OURS) == b"$-1\r\n"
    assert replica.call("SET", OURS, "v") == moved
    assert replica.call("GET", "foo") == b"-MOVED 12182 127.0.0.1:7003\r\n"
    replica.call("ASKING")
    assert replica.call("GET", OURS) == b"$-1\r\n"
    assert replica.call("GET", OURS) == b"$-1\r\n"
    assert replica.call("READWRITE") == b"+OK\r\n"
    assert replica.call("GET", OURS) == moved
    assert b"ssubscribe" in replica.call("SSUBSCRIBE", OURS)


def test_a_transaction_uses_keys_of_one_slot() -> None:
    node, second, _ = three()
    node.call("MULTI")
    assert node.call("SET", OURS + b"1", "v") == b"+QUEUED\r\n"
    assert node.call("SET", "foo", "v").startswith(b"-MOVED")
    assert node.call("EXEC").startswith(b"-EXECABORT")
    whole = alone()
    whole.call("WATCH", OURS)
    whole.call("MULTI")
    whole.call("SET", OURS, "v")
    whole.call("SET", "foo", "v")
    assert whole.call("EXEC").startswith(b"-CROSSSLOT")
    assert whole.call("EXEC") == b"-ERR EXEC without MULTI\r\n"
    whole.call("MULTI")
    whole.call("SET", OURS, "v")
    whole.call("MGET", OURS, OURS)
    assert whole.call("EXEC") == b"*2\r\n+OK\r\n*2\r\n$1\r\nv\r\n$1\r\nv\r\n"


def test_exec_is_redirected_when_its_slot_has_moved() -> None:
    node, second, _ = three()
    node.call("MULTI")
    node.call("SET", OURS, "v")
    other = node.server.connect()
    assert other.call(b"CLUSTER", b"SETSLOT", b"0", b"NODE", second.id) == b"+OK\r\n"
    assert node.call("EXEC") == b"-MOVED 0 127.0.0.1:7002\r\n"
    assert node.call("EXEC") == b"-ERR EXEC without MULTI\r\n"


def test_asking_applies_to_the_next_command_or_transaction_only() -> None:
    first, second, _ = three()
    first.call("CLUSTER", "SETSLOT", 0, "MIGRATING", second.id)
    second.call("CLUSTER", "SETSLOT", 0, "IMPORTING", first.id)
    for end, reply in (("EXEC", b"*2\r\n+OK\r\n:1\r\n"), ("DISCARD", b"+OK\r\n")):
        second.call("ASKING")
        second.call("MULTI")
        assert second.call("SET", OURS, "v") == second.call("STRLEN", OURS) == b"+QUEUED\r\n"
        assert second.call(end) == reply
        assert second.call("GET", OURS).startswith(b"-MOVED")
    second.call("ASKING")
    second.call("PING")
    second.call("MULTI")
    assert second.call("SET", OURS, "v").startswith(b"-MOVED")


def test_clusterscan_starts_at_any_slot() -> None:
    node, *_ = three()
    assert node.call("CLUSTERSCAN", "0") == b"*2\r\n$9\r\n0-{06S}-0\r\n*0\r\n"
    assert node.call("CLUSTERSCAN", "0-{foo}-0") == b"-MOVED 12182 127.0.0.1:7003\r\n"


def test_keys_used_by_scripts_are_checked() -> None:
    node, *_ = three()
    local = "Script attempted to access a non local key in a cluster node"
    assert node.call("EVAL", "return redis.call('GET', KEYS[1])", 1, OURS) == b"$-1\r\n"
    assert local in node.call("EVAL", "return redis.call('GET', 'foo')", 0).decode()
    assert node.call("EVAL", "return 1", 1, "foo") == b"-MOVED 12182 127.0.0.1:7003\r\n"
    several = "#!lua%s\nredis.call('GET', '{06S}1') redis.call('GET', '{06S}2') return redis.call('GET', '{Qi}')"
    slots = "Script attempted to access keys that do not hash to the same slot"
    assert slots in node.call("EVAL", several % "", 0).decode()
    assert node.call("EVAL", several % " flags=allow-cross-slot-keys", 0) == b"$-1\r\n"
    node.world.routing.learn(node.world.routing.states, False)
    down = "Script attempted to execute a command while the cluster is down"
    assert down in node.call("EVAL", "return redis.call('GET', 'foo')", 0).decode()


def test_keys_by_slot_counts_and_lists_the_keys_of_each_slot() -> None:
    index = KeysBySlot()
    for number in range(5):
        index.add(b"{foo}%d" % number)
    index.remove(b"{foo}0")
    index.remove(b"never there")
    assert index.count(12182) == 4
    assert len(index.some(12182, 3)) == 3
    for number in range(5):
        index.remove(b"{foo}%d" % number)
    assert index.some(12182, 3) == []
    index.add(b"foo")
    index.clear()
    assert index.count(12182) == 0


def test_the_base_directory_knows_no_nodes() -> None:
    session = alone().engine.own_session(ClientConnection())
    with pytest.raises(AssertionError):
        Directory().owner(0, session)
    with pytest.raises(AssertionError):
        Directory().destination(0, session)


def test_countkeysinslot_follows_changes_of_the_keyspace() -> None:
    node = alone()
    for number in range(10):
        node.call("SET", b"{foo}%d" % number, "v")
    node.call("SET", "{foo}1", "again")
    node.call("DEL", "{foo}0")
    node.call("RENAME", "{foo}2", "{foo}20")
    assert node.call("CLUSTER", "COUNTKEYSINSLOT", 12182) == b":9\r\n"
    node.call("FLUSHALL")
    assert node.call("CLUSTER", "COUNTKEYSINSLOT", 12182) == b":0\r\n"


def test_a_key_of_a_lost_slot_is_redirected_before_it_is_deleted() -> None:
    first, second, _ = three()
    first.call("SET", OURS, "v")
    assert first.call("GET", OURS) == b"$1\r\nv\r\n"
    taker = first.view.find(second.id)
    assert taker is not None
    first.view.assign(0, taker)
    first.world.routes_changed()
    assert first.call("GET", OURS).startswith(b"-MOVED 0 ")
    first.cluster.ownership.release(1 << 0, taker)
    first.server.advance(0.1)
    assert first.call("CLUSTER", "COUNTKEYSINSLOT", 0) == b":0\r\n"


@pytest.mark.parametrize("is_queued", [False, True])
def test_asking_covers_all_commands_of_a_script(is_queued: bool) -> None:
    first, second, _ = three()
    second.call("CLUSTER", "SETSLOT", 0, "IMPORTING", first.id)
    body = "redis.call('INCR', '{06S}') return redis.call('INCR', '{06S}')"
    second.call("FUNCTION", "LOAD", f"#!lua name=l\nredis.register_function('f', function() {body} end)")
    for words, expected in ((("EVAL", body), b":2\r\n"), (("FCALL", "f"), b":4\r\n")):
        second.call("ASKING")
        if is_queued:
            second.call("MULTI")
        reply = second.call(*words, 1, OURS)
        assert (second.call("EXEC")[4:] if is_queued else reply) == expected
        assert second.call(*words, 1, OURS).startswith(b"-MOVED")
        assert b"non local key" in second.call(*words, 0, OURS)
        assert b"non local key" in second.call(*words, 1, SECOND)


def test_readonly_covers_the_commands_of_a_script() -> None:
    node, *_ = three()
    node.world.routing.states[key_slot(SECOND)] = REPLICATED
    script = "return redis.call('EXISTS', '{k}')"
    node.call("READONLY")
    assert node.call("EVAL_RO", script, 1, SECOND) == b":0\r\n"
    assert b"non local key" in node.call("EVAL", "return redis.call('DEL', '{k}')", 0)
    node.call("READWRITE")
    assert b"non local key" in node.call("EVAL_RO", script, 0)


def test_a_replica_redirects_a_script_whose_flags_let_it_write() -> None:
    node, *_ = three()
    node.call("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
    node.world.routing.states[key_slot(SECOND)] = REPLICATED
    node.call("READONLY")
    assert node.call("FCALL", "f", 1, SECOND).startswith(b"-MOVED")
    assert node.call("EVAL", "#!lua\nreturn 1", 1, SECOND).startswith(b"-MOVED")
    assert node.call("EVAL", "#!lua flags=no-writes\nreturn 1", 1, SECOND) == b":1\r\n"
    assert node.call("EVAL", "return 1", 1, SECOND) == b":1\r\n"
