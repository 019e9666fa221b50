"""Keyspace events of strings, keys, SORT, bitmaps and HyperLogLog, compared with Redis."""

import re

import pytest

from oracle.comparison import Peer
from oracle.templates import Templates
from oracle.wire import Command, script

EVENTS = [
    # The moment when active expiry finds an expired key is random.
    (1, [b"DEBUG", b"SET-ACTIVE-EXPIRE", b"0"]),
    (1, [b"CONFIG", b"SET", b"notify-keyspace-events", b"KEAmn"]),
    (1, [b"PSUBSCRIBE", b"__key*__:*"]),
]


def without_distant_ttl(reply: bytes) -> bytes:
    """The servers run one after the other, so the seconds until a fixed date may differ.  Short TTLs stay exact."""
    return re.sub(rb"^:\d{10}\r\n", b":decades\r\n", reply)


def compare(redis8_oracle: Peer, commands: list[str] | list[list[bytes]]) -> None:
    """Client 0 runs the commands, client 1 receives the events."""
    steps: list[tuple[int, str | Command]] = [*EVENTS, *[(0, command) for command in commands]]
    steps += [(0, [b"CONFIG", b"SET", b"notify-keyspace-events", b""]), (0, [b"DEBUG", b"SET-ACTIVE-EXPIRE", b"1"])]
    redis8_oracle.compare_clients(steps, normalise={b"TTL": without_distant_ttl})


SEQUENCES = {
    "events of string commands": """
        SET k v|SET k v NX|SET n v XX|SET k v EX 100|SET k w GET|SET k w KEEPTTL|SETNX k v|SETNX l v|SETEX k 100 v
        PSETEX k 100000 v|GETSET k w|GETEX k|GETEX k EX 100|GETEX k PERSIST|GETEX k PERSIST|GETEX k EXAT 1|GET k
        MSET a 1 b 2|MSETNX a 1 c 2|MSETNX c 1 d 2|GETDEL a|GETDEL a|INCR n|DECRBY n 2|INCRBYFLOAT n 1.5|INCR n
        APPEND k abc|APPEND k def|SETRANGE k 2 x|STRLEN k|GETRANGE k 0 1|MGET k none|RPUSH li 1|GET li|SET li v
        SET k v EXAT 1|SET k w|SET k v PXAT 1|APPEND k x|SET k v PXAT 1|SET k v KEEPTTL|LCS k none
    """,
    "events of generic commands": """
        MSET k v l w|DEL k k none|UNLINK l|SET k v|EXISTS k none|TYPE none|TTL none|TOUCH none|EXPIRE k 100|EXPIRE k 10 GT
        PERSIST k|PERSIST k|EXPIRE k -1|SET k v|PEXPIREAT k 1|RENAME none k|SET k v|RENAME k k|SET l w|RENAME k l
        RENAMENX l k|RENAMENX k k|MOVE k 1|MOVE k 1|SET k w|MOVE k 1|COPY k l|COPY k l|COPY k l REPLACE|COPY k m DB 2
        SET k v PXAT 1|EXISTS k|SET k v PXAT 1|DEL k|SET k v PXAT 1|TTL k|SET k v PXAT 1|RENAME l k
        OBJECT ENCODING none|RANDOMKEY|KEYS *|HSET h f v|RENAME h k|COPY k h
    """,
    "events of sort": """
        RPUSH l 3 1 2|SORT l|SORT l STORE d|SORT none STORE d|SORT none STORE d|SORT l BY w_* GET g_*|SORT l STORE l
        SET s v|SORT s STORE l|SORT l LIMIT 0 0 STORE s
    """,
    "events of bitmap commands": """
        SETBIT k 1 1|SETBIT k 1 1|SETBIT k 9 0|GETBIT none 1|BITCOUNT none|BITPOS none 1|BITOP NOT d k|BITOP OR d none
        BITOP OR d none|BITFIELD k SET u8 0 64|BITFIELD k SET u8 0 65 INCRBY u8 0 1|BITFIELD none GET u8 0
        BITFIELD k SET u8 100 0|BITFIELD_RO none GET u8 0|BITFIELD k GET u8 0 SET u8 0 1
    """,
    "events of hyperloglog commands": """
        PFADD h|PFADD h|PFADD h a|PFADD h a|PFCOUNT h|PFCOUNT h none|PFMERGE m h none|PFMERGE m|PFDEBUG TODENSE m
        PFCOUNT none
    """,
}


@pytest.mark.parametrize("name", SEQUENCES)
def test_events_agree_with_redis(redis8_oracle: Peer, name: str) -> None:
    compare(redis8_oracle, script(SEQUENCES[name]))


COMMANDS = Templates(
    """
    {SET,APPEND,SETNX,GETSET,RPUSH,SADD,PFADD} <k> 1|{GET,INCR,DEL,UNLINK,GETDEL,PERSIST,EXISTS,TTL,TYPE} <k>
    {RENAME,RENAMENX,COPY,PFMERGE,MGET} <k> <k>|SORT <k> STORE <k>|BITOP {OR,AND} <k> <k> <k>|MOVE <k> {0,1}
    EXPIRE <k> {2000000000,-1}|SET <k> v PXAT {1,4102444800000}|SETBIT <k> 3 {0,1}
    """,
    k="a b",
)


def test_events_of_random_commands_agree_with_redis(redis8_oracle: Peer) -> None:
    COMMANDS.check(40, lambda commands: compare(redis8_oracle, commands), length=10)
