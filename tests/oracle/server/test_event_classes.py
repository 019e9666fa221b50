"""Keyspace events by class, compared with Redis: messages with each single letter of notify-keyspace-events."""

import pytest

from oracle.comparison import Peer
from oracle.wire import Command, Step, script

#: Commands that cause events of every class, in an order that excludes random results.
EVERYTHING = script(
    """
    SET s v|GET none|APPEND s w|SETRANGE s 1 x|INCR n|INCRBYFLOAT n 1.5|GETDEL n|SETEX s 100 v|GETEX s PERSIST|MSET m1 1 m2 2
    SETBIT bits 1 1|BITOP NOT bits2 bits|BITFIELD bits SET u8 0 1|PFADD hll a|PFADD hll a|PFMERGE hll2 hll
    RPUSH l a b c|LPOP l|LPUSHX l x|LINSERT l BEFORE b z|LSET l 0 q|LTRIM l 0 1|LREM l 0 q|RPOPLPUSH l l2|LMOVE l2 l LEFT RIGHT
    LMPOP 1 l LEFT|SADD set a b c|SADD set a|SREM set a|SMOVE set set2 b|SPOP set2|SINTERSTORE set3 set set|SINTERSTORE set3 set none|SINTERSTORE set3 none none2|SUNIONSTORE set4 set none
    SDIFFSTORE set4 none|SADD set d|HSET h f v|HSETNX h g v|HINCRBY h n 1|HINCRBYFLOAT h n 1.5|HDEL h f|HDEL h f|HDEL h g n
    ZADD z 1 a 2 b 3 c|ZADD z 1 a|ZINCRBY z 1 a|ZREM z a|ZREMRANGEBYSCORE z 3 3|ZPOPMIN z|ZADD z 1 a 2 b|ZUNIONSTORE z2 1 z
    ZRANGESTORE z3 z 0 0|ZINTERSTORE z4 2 z none|ZDIFFSTORE z5 1 z|ZPOPMAX z5|ZMPOP 1 z5 MIN|ZREMRANGEBYRANK z 0 0|ZREMRANGEBYLEX z - +
    GEOADD geo 1 1 a|GEOADD geo 1 1 a|GEOSEARCHSTORE geo2 geo FROMLONLAT 1 1 BYRADIUS 10 km|GEORADIUS geo 1 1 10 km STORE geo3
    XADD x 1-1 a b|XADD x 2-1 a b|XGROUP CREATE x g 0|XGROUP CREATECONSUMER x g c|XREADGROUP GROUP g c COUNT 1 STREAMS x >
    XREADGROUP GROUP g d COUNT 1 STREAMS x >|XACK x g 1-1|XCLAIM x g c 0 2-1|XAUTOCLAIM x g e 0 0|XDEL x 1-1|XTRIM x MAXLEN 1
    XSETID x 5-1|XGROUP SETID x g 0|XGROUP DELCONSUMER x g c|XGROUP DESTROY x g|XTRIM x MAXLEN 0|XADD x MAXLEN 1 * a b
    EXPIRE s 100|PERSIST s|EXPIRE s -1|SET s v|PEXPIREAT s 1|SET s v PX 100000|RENAME s t|RENAMENX t s|COPY s t|MOVE t 1|DEL s none
    SET s v PXAT 1|GET s|SET s v PXAT 1|SET s w|SET s v PXAT 1|INCR s|UNLINK s|SORT set ALPHA STORE sorted|SORT none STORE sorted
    SET d v|RESTORE r 0 nonsense|EXISTS gone|HGET gone f|LRANGE gone 0 1|SCARD gone|TTL gone|TYPE gone|OBJECT ENCODING gone
    SWAPDB 0 1|FLUSHDB ASYNC|SET again v|FLUSHALL ASYNC
    """
)


def events_of(letters: str, commands: list[str]) -> list[Step]:
    """Client 0 runs the commands, client 1 receives the events."""
    return [
        (1, "DEBUG SET-ACTIVE-EXPIRE 0"),
        (1, [b"CONFIG", b"SET", b"notify-keyspace-events", letters.encode()]),
        (1, "PSUBSCRIBE __key*__:*"),
        *[(0, command) for command in commands],
        (0, [b"CONFIG", b"SET", b"notify-keyspace-events", b""]),
        (0, "DEBUG SET-ACTIVE-EXPIRE 1"),
    ]


@pytest.mark.parametrize(
    "letters", ["KA", "EA", "KEAmn", *[f"E{letter}" for letter in "g$lshzxetmdn"], "Kg", "A", "KE", ""]
)
def test_events_of_each_class_agree_with_redis(redis8_oracle: Peer, letters: str) -> None:
    redis8_oracle.compare_clients(
        events_of(letters, EVERYTHING), normalise={b"XADD": lambda reply: reply[:2], b"OBJECT": len_of}
    )


def len_of(reply: bytes) -> bytes:
    return reply[:1]


def test_events_of_expiring_hash_fields_agree_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare_clients(
        events_of(
            "KEA",
            script(
                """
                HSET h f 1 g 2 i 3|HEXPIRE h 100 FIELDS 1 f|HPERSIST h FIELDS 1 f|HPEXPIREAT h 1 FIELDS 1 f|HGETALL h
                HSETEX h EX 100 FIELDS 1 j 4|HGETEX h PERSIST FIELDS 1 j|HSETEX h PXAT 1 FIELDS 1 j 4|HGETDEL h FIELDS 1 g
                HEXPIRE h 0 FIELDS 1 i|EXISTS h
                """
            ),
        )
    )


def test_events_of_evictions_agree_with_redis(redis8_oracle: Peer) -> None:
    """With only one key to evict, only the moment of its eviction is random."""
    received = []
    for backend in (redis8_oracle.theirs, redis8_oracle.ours):
        client, listener = backend.connect(), backend.connect()
        client.pipeline([[b"FLUSHALL"], [b"CONFIG", b"SET", b"notify-keyspace-events", b"KEe"]])
        listener(b"PSUBSCRIBE", b"__key*__:*")
        replies = [
            client(*command.encode().split())
            for command in script(
                """
                SET k v EX 100|SET stays v|CONFIG SET maxmemory-policy volatile-ttl maxmemory 1|GET k|SET x y|EXISTS k stays
                CONFIG SET maxmemory 0 maxmemory-policy noeviction|DEL stays
                """
            )
        ]
        client(b"CONFIG", b"SET", b"notify-keyspace-events", b"")
        received.append((replies, listener.drain()))
        client.close()
        listener.close()
        backend.settle()
    assert received[0] == received[1]
    assert len(received[1][1]) == 2


REPLACING = script(
    """
    SET a 1|SET a 2|SET a 3 KEEPTTL|INCR a|APPEND a 5|GETSET a 5|SETRANGE a 0 7|SET a 1 XX|SET a 1 NX|SETEX a 100 5|SETNX a 1
    RPUSH l 1|SET l x|SET l y GET|MSET a 1 l 2|MSETNX a 1|GETEX a EX 100|INCRBYFLOAT a 1|SETBIT a 1 1|BITOP NOT a l|BITOP AND a none
    SADD s 1|SADD t 2|SUNIONSTORE s s t|RPUSH m 1|SUNIONSTORE m t|SINTERSTORE s none|SDIFFSTORE t t|RPUSH q 1|SORT q STORE a
    SORT q STORE a|HSET h f v|HSET h f w|HSETEX h FIELDS 1 f v|ZADD z 1 a|ZUNIONSTORE z 1 z|ZRANGESTORE a z 0 -1|ZRANGESTORE z z 0 -1
    GEOADD g 1 1 a|GEOSEARCHSTORE z g FROMMEMBER a BYRADIUS 1 m|SET x 1|RENAME x a|RENAME a q|RENAMENX q none|SET y 1|COPY y z REPLACE
    COPY y z|COPY y z REPLACE|PFADD p a|PFMERGE p p|XADD e 1-1 a b|SET e v|SET e v PX 1|DEL a
    """
)


@pytest.mark.parametrize("letters", ["Eo", "Ec", "KEoc", "E$oc"])
def test_events_of_overwritten_keys_agree_with_redis(redis8_oracle: Peer, letters: str) -> None:
    redis8_oracle.compare_clients(events_of(letters, REPLACING))


def test_the_order_of_event_classes_agrees_with_redis(redis8_oracle: Peer) -> None:
    commands: list[str | Command] = []
    for letters in ("co", "KEAco", "Eocnm", "Kncom", "?", ""):
        commands += [
            [b"CONFIG", b"SET", b"notify-keyspace-events", letters.encode()],
            "CONFIG GET notify-keyspace-events",
        ]
    redis8_oracle.compare(commands)
