"""Sorted set commands: replication, blocking and random members; the oracle tests compare the replies."""

from collections import Counter

import pytest

from commands.conftest import CommandClient, CommandServer
from commands.recording import Record
from commands.replies import scanned

NULL_ARRAY = b"*-1\r\n"


def test_a_sorted_set_without_members_is_deleted(client: CommandClient) -> None:
    assert client.run("ZADD z 1 a 2 b") == b":2\r\n"
    assert client.run("ZREM z a b c") == b":2\r\n"
    assert client.run("EXISTS z") == b":0\r\n"


def test_scores_are_replied_as_strings_in_resp2_and_as_doubles_in_resp3(client: CommandClient) -> None:
    client.run("ZADD z 1.5 a")
    assert client.run("ZRANGE z 0 -1 WITHSCORES") == b"*2\r\n$1\r\na\r\n$3\r\n1.5\r\n"
    assert client.resp3.run("ZRANGE z 0 -1 WITHSCORES") == b"*1\r\n*2\r\n$1\r\na\r\n,1.5\r\n"
    assert client.resp3.run("ZSCORE z a") == b",1.5\r\n"
    assert client.resp3.run("ZPOPMIN z") == b"*2\r\n$1\r\na\r\n,1.5\r\n"


def test_sorted_set_commands_refuse_other_types(client: CommandClient) -> None:
    client.run("SET s x")
    for command in ("ZADD s 1 a", "ZADD s NX 1 a", "ZRANGE s 0 -1", "ZPOPMIN s", "ZUNION 1 s", "BZPOPMIN s 0"):
        assert client.run(command).startswith(b"-WRONGTYPE"), command


def test_zadd_keeps_the_expiry_and_zunionstore_removes_it(client: CommandClient) -> None:
    client.run("ZADD z 1 a")
    client.run("EXPIRE z 100")
    client.run("ZADD z 2 b")
    assert client.run("TTL z") == b":100\r\n"
    client.run("ZUNIONSTORE z 1 z")
    assert client.run("TTL z") == b":-1\r\n"


def test_the_encoding_of_a_sorted_set_follows_the_configured_limits(client: CommandClient) -> None:
    client.run("CONFIG SET zset-max-listpack-entries 3 zset-max-listpack-value 5")
    client.run("ZADD z 1 a 2 b 3 c")
    assert client.run("OBJECT ENCODING z") == b"$8\r\nlistpack\r\n"
    client.run("ZRANGESTORE stored z 0 -1")
    client.run("ZADD z 4 d")
    assert client.run("OBJECT ENCODING z") == b"$8\r\nskiplist\r\n"
    client.run("ZRANGESTORE large z 0 -1")
    client.run("ZADD long 1 sixsix")
    client.run("ZINTERSTORE union 1 z")
    encodings = [client.run(f"OBJECT ENCODING {key}")[4:12] for key in ("stored", "large", "long", "union")]
    assert encodings == [b"listpack", b"skiplist", b"skiplist", b"skiplist"]


def test_sorted_set_changes_are_replicated_unchanged(client: CommandClient, record: Record) -> None:
    client.run_all("ZADD z 1 a 2 b 3 c", "ZINCRBY z 2 a", "ZADD z NX 1 a", "ZREM z b", "ZREM z nobody", "ZPOPMIN z")
    assert record.replayed() == ["ZADD z 1 a 2 b 3 c", "ZINCRBY z 2 a", "ZREM z b", "ZPOPMIN z"]


def test_zmpop_and_blocking_pops_are_replicated_for_the_key_they_used(client: CommandClient, record: Record) -> None:
    client.run("ZADD z 1 a 2 b 3 c 4 d 5 e")
    client.run("ZMPOP 2 none z MIN COUNT 2")
    client.run("ZMPOP 2 none z MAX COUNT 200")
    client.run("ZADD z 1 a 2 b")
    client.run("BZPOPMIN none z 0")
    client.run("BZMPOP 0 2 none z MAX")
    assert record.replayed()[1:] == ["ZPOPMIN z 2", "ZPOPMAX z 3", "ZADD z 1 a 2 b", "ZPOPMIN z", "ZPOPMAX z 1"]


def test_a_pop_that_unblocks_a_client_is_replicated_after_the_zadd(
    client: CommandClient, server: CommandServer, record: Record
) -> None:
    waiting = server.client()
    assert waiting.run("BZPOPMAX z 0") == b""
    client.run("ZADD z 1 a 2 b")
    assert waiting.drain() == [b"*3\r\n$1\r\nz\r\n$1\r\nb\r\n$1\r\n2\r\n"]
    assert record.replayed() == ["ZADD z 1 a 2 b", "ZPOPMAX z"]


def test_geoadd_is_replicated_as_zadd(client: CommandClient, record: Record) -> None:
    client.run("GEOADD g CH 13.361389 38.115556 Palermo")
    client.run("GEOADD g CH 13.361389 38.115556 Palermo")
    assert record.replayed() == ["ZADD g CH 3479099956230698 Palermo"]


def test_blocking_sorted_set_commands_reply_at_once_within_a_transaction(client: CommandClient) -> None:
    client.run("MULTI")
    client.run("BZPOPMIN none 0")
    client.run("BZMPOP 0 1 none MAX")
    assert client.run("EXEC") == b"*2\r\n" + NULL_ARRAY * 2


def test_a_key_of_another_type_does_not_unblock_bzpopmin(client: CommandClient, server: CommandServer) -> None:
    waiting = server.client()
    assert waiting.run("BZPOPMIN z 0") == b""
    client.run("RPUSH z x")
    assert waiting.drain() == []
    client.run("DEL z")
    client.run("ZADD z 1 a")
    assert waiting.drain() == [b"*3\r\n$1\r\nz\r\n$1\r\na\r\n$1\r\n1\r\n"]


def test_blocked_clients_are_served_in_the_order_of_their_requests(
    client: CommandClient, server: CommandServer
) -> None:
    waiting = [server.client() for _ in range(3)]
    for each in waiting:
        assert each.run("BZMPOP 0 1 z MIN COUNT 2") == b""
    client.run("ZADD z 1 a 2 b 3 c")
    received = [each.drain() for each in waiting]
    assert received[0] == [b"*2\r\n$1\r\nz\r\n*2\r\n*2\r\n$1\r\na\r\n$1\r\n1\r\n*2\r\n$1\r\nb\r\n$1\r\n2\r\n"]
    assert received[1] == [b"*2\r\n$1\r\nz\r\n*1\r\n*2\r\n$1\r\nc\r\n$1\r\n3\r\n"]
    assert received[2] == []


@pytest.mark.parametrize("deed", ["RENAME source z", "COPY source z", "MULTI/ZADD z 7 g/EXEC", "ZDIFFSTORE z 1 source"])
def test_commands_that_create_the_key_unblock_bzpopmin(client: CommandClient, server: CommandServer, deed: str) -> None:
    client.run("ZADD source 7 g")
    waiting = server.client()
    assert waiting.run("BZPOPMIN z 0") == b""
    for command in deed.split("/"):
        client.run(command)
    assert waiting.drain() == [b"*3\r\n$1\r\nz\r\n$1\r\ng\r\n$1\r\n7\r\n"]


def members_of(reply: bytes) -> list[bytes]:
    return reply.split(b"\r\n")[2::2]


@pytest.mark.medium_after_first
@pytest.mark.parametrize("size", [20, 400])
def test_zrandmember_returns_different_members_uniformly(client: CommandClient, size: int) -> None:
    client.run("ZADD z " + " ".join(f"{number} m{number}" for number in range(size)))
    seen: Counter[bytes] = Counter()
    rounds = 150 * size // 10
    for _ in range(rounds):
        chosen = members_of(client.run("ZRANDMEMBER z 10"))
        assert len(set(chosen)) == 10
        seen.update(chosen)
    expected = rounds * 10 / size
    assert len(seen) == size
    # Five standard deviations of a count that is nearly Poisson.
    assert all(abs(count - expected) < 5 * expected**0.5 for count in seen.values())


def test_zrandmember_with_a_negative_count_may_repeat_members(client: CommandClient) -> None:
    client.run("ZADD z 1 a 2 b")
    assert len(members_of(client.run("ZRANDMEMBER z -50"))) == 50
    reply = client.resp3.run("ZRANDMEMBER z -3 WITHSCORES")
    assert reply.startswith(b"*3\r\n*2\r\n$1\r\n")
    assert client.run("ZRANDMEMBER z") in (b"$1\r\na\r\n", b"$1\r\nb\r\n")


def test_zscan_of_a_large_set_returns_every_member_with_its_score(client: CommandClient) -> None:
    client.run("ZADD z " + " ".join(f"{number} m{number}" for number in range(1000)))
    items = scanned(client, "ZSCAN z {} COUNT 50")
    found = dict(zip(items[::2], items[1::2], strict=True))
    assert found == {b"m%d" % number: b"%d" % number for number in range(1000)}


def test_each_changed_member_counts_as_a_change(client: CommandClient, server: CommandServer) -> None:
    client.run("ZADD z 1 a 2 b 3 c")
    assert server.engine.keyspace.effects.dirty == 3
    client.run("ZPOPMIN z 2")
    assert server.engine.keyspace.effects.dirty == 5
    client.run("ZREMRANGEBYRANK z 0 -1")
    assert server.engine.keyspace.effects.dirty == 6
