"""BLESS: keys that are never evicted."""

from miniredis.keyspace.eviction import Eviction

from commands.conftest import CommandClient, CommandServer
from commands.recording import Record


def test_bless_set_and_clear_mark_a_key_as_never_evicted(client: CommandClient, record: Record) -> None:
    client.run("SET k v")
    assert client.run("BLESS GET k") == b"*0\r\n"
    assert client.run("BLESS SET k NO-EVICT") == b":1\r\n"
    assert client.run("BLESS SET k no-evict") == b":0\r\n"
    assert client.run("BLESS GET k") == b"*1\r\n$8\r\nNO-EVICT\r\n"
    assert client.run("BLESS SCAN 0 NO-EVICT") == b"*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n"
    assert client.run("BLESS SCAN 0 NO-EVICT COUNT 1") == b"*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n"
    assert client.run("BLESS CLEAR k NO-EVICT") == b":1\r\n"
    assert client.run("BLESS CLEAR k NO-EVICT") == b":0\r\n"
    assert client.run("BLESS SCAN 0 NO-EVICT") == b"*2\r\n$1\r\n0\r\n*0\r\n"
    assert record.replayed() == ["SET k v", "BLESS SET k NO-EVICT", "BLESS CLEAR k NO-EVICT"]
    assert record.events() == ["set k", "bless k", "unbless k"]


def test_bless_refuses_missing_keys_and_invalid_arguments(client: CommandClient) -> None:
    client.run("SET k v")
    for command in ("BLESS SET none NO-EVICT", "BLESS CLEAR none NO-EVICT", "BLESS GET none"):
        assert client.run(command) == b"-ERR no such key\r\n"
    for command in ("BLESS SET k X", "BLESS SCAN 0 X", "BLESS SCAN 0 NO-EVICT COUNT", "BLESS SCAN 0 NO-EVICT COUNT 0"):
        assert client.run(command) == b"-ERR syntax error\r\n"


def test_the_no_evict_mark_follows_rename_and_ends_with_del(client: CommandClient) -> None:
    kept = b"*1\r\n$8\r\nNO-EVICT\r\n"
    client.run("SET k v")
    client.run("BLESS SET k NO-EVICT")
    client.run("SET k w")
    assert client.run("BLESS GET k") == kept
    client.run("RENAME k l")
    assert client.run("BLESS GET l") == kept
    client.run("DEL l")
    client.run("SET l v")
    assert client.run("BLESS GET l") == b"*0\r\n"


def test_eviction_skips_keys_marked_no_evict(server: CommandServer, client: CommandClient) -> None:
    for policy in ("allkeys-random", "allkeys-lru"):
        client.run("FLUSHALL")
        client.run(f"CONFIG SET maxmemory-policy {policy}")
        client.run("MSET a 1 b 2 c 3")
        client.run("BLESS SET b NO-EVICT")
        eviction = Eviction(server.engine.keyspace)
        eviction.policy = policy.encode()
        assert [eviction.evict_one() for _ in range(3)] == [True, True, False]
        assert client.run("KEYS *") == b"*1\r\n$1\r\nb\r\n"
