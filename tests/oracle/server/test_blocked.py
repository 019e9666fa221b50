"""Clients that block on keys while others change them, compared with Redis 8.8.

Which client is served, from which of its keys, and in which order, must agree.  Stores write to a key of their own: where
they replace a value of another type, Redis leaves clients waiting (differences.py).
"""

import re
from random import Random
from typing import Final

import pytest

from budget import examples

from oracle.comparison import Peer
from oracle.templates import Templates
from oracle.wire import Command, encode

POOLS: Final = {
    "k": "a b c",
    "side": "LEFT RIGHT",
    "n": "1 2 3",
    "w": "x y z u v",
    "who": "alice bob",
}
BLOCKING: Final = """
    BLPOP <k> <k> 0|BRPOP <k> <k> 0|BLMOVE <k> <k> <side> <side> 0|BRPOPLPUSH <k> <k> 0|BLMPOP 0 1 <k> <side>
    BLMPOP 0 2 <k> <k> <side> COUNT <n>|BZPOPMIN <k> d 0|BZPOPMAX <k> 0|BZMPOP 0 2 <k> <k> MIN COUNT <n>|BZMPOP 0 1 <k> MAX
    XREAD BLOCK 0 STREAMS <k> $|XREAD BLOCK 0 COUNT <n> STREAMS <k> <k> $ 0|XREAD BLOCK 0 STREAMS <k> +
    XREADGROUP GROUP g <who> BLOCK 0 STREAMS <k> >|XREADGROUP GROUP g <who> BLOCK 0 NOACK STREAMS <k> >
    XREADGROUP GROUP g <who> BLOCK 0 COUNT <n> STREAMS <k> <k> > >|XREADGROUP GROUP g <who> BLOCK 0 CLAIM 0 STREAMS <k> >
"""
OTHERS: Final = """
    RPUSH <k> <w>|RPUSH <k> <w> <w> <w>|LPUSH <k> <w>|ZADD <k> 1 <w>|ZADD <k> 1 x 2 y 3 z|XADD <k> * f <w>|XADD <k> * f <w>
    DEL <k>|DEL <k> <k>|RENAME <k> <k>|SET <k> <w>|SADD <k> 1 2 3|GEOADD <k> 1 1 a|COPY <k> <k>|MOVE <k> 1|SWAPDB 0 1
    XGROUP CREATE <k> g $ MKSTREAM|XGROUP CREATE <k> g 0 MKSTREAM|XGROUP DESTROY <k> g|XGROUP SETID <k> g 0
    XTRIM <k> MAXLEN 0|LMOVE <k> <k> <side> <side>|ZUNIONSTORE d 1 <k>|ZRANGESTORE d <k> 0 -1|DEL d|LINSERT <k> BEFORE x y
    LPOP <k> 2|ZPOPMIN <k>|LMPOP 1 <k> LEFT|LTRIM <k> 1 0|XREADGROUP GROUP g <who> STREAMS <k> >|LRANGE <k> 0 -1|TYPE <k>
    MULTI|MULTI|EXEC|EXEC|EXEC|DISCARD|SELECT 1|SELECT 0|WATCH <k>|UNWATCH|RESET
    EVAL redis.call('rpush',KEYS[1],1,2)redis.call('rpush',KEYS[2],3)redis.call('lpop',KEYS[1]) 2 <k> <k>
    EVAL redis.call('del',KEYS[1])redis.call('zadd',KEYS[1],1,'a')return(1) 1 <k>|EVAL return(redis.call('blpop',KEYS[1],0)) 1 <k>
"""


def without_times(reply: bytes) -> bytes:
    """The reply without the times in entry IDs, and without the idle time of an entry that CLAIM returned."""
    reply = re.sub(rb"\d{13}-\d+", b"ID", reply)
    return re.sub(rb"(ID\r\n(?:\*2\r\n\$1\r\nf\r\n\$1\r\n.\r\n)):\d+", rb"\1:0", reply)


@pytest.mark.timeout(7200)
def test_random_blocked_clients_are_served_as_in_redis(redis8_oracle: Peer) -> None:
    """Two clients mostly block, and two mostly change the keys."""
    blocking, others = Templates(BLOCKING, **POOLS), Templates(OTHERS, **POOLS)
    normalise = {line.split()[0].encode(): without_times for line in blocking.lines + others.lines}
    for seed in range(examples(60)):
        random = Random(seed)
        steps: list[tuple[int, str | Command]] = []
        for _ in range(random.choice((10, 25, 40))):
            client = random.randrange(4)
            steps.append((client, (blocking if client < 2 and random.random() < 0.7 else others).command(random)))
        redis8_oracle.compare_clients(
            steps, resp={client: random.choice((2, 3)) for client in range(4)}, normalise=normalise
        )


def test_the_first_key_of_the_request_is_served_first(redis8_oracle: Peer) -> None:
    """Whatever the order in which a transaction fills the keys."""
    redis8_oracle.compare_clients(
        [
            (0, "BLPOP a b 0"),
            *((1, each) for each in ("MULTI", "RPUSH b 1", "RPUSH a 2", "EXEC", "DEL a b")),
            (0, "BLMPOP 0 2 a b LEFT COUNT 5"),
            *((1, each) for each in ("MULTI", "RPUSH b 1", "RPUSH a 2", "EXEC", "DEL a b")),
            (0, "BZPOPMIN a b 0"),
            *((1, each) for each in ("MULTI", "ZADD b 1 x", "ZADD a 2 y", "EXEC", "DEL a b")),
            (0, "BZMPOP 0 2 a b MAX COUNT 5"),
            *((1, each) for each in ("MULTI", "ZADD b 1 x", "ZADD a 2 y", "EXEC", "DEL a b")),
            (0, "BLPOP a b 0"),
            *((1, each) for each in ("SET a x", "RPUSH b 1")),
        ]
    )


def test_a_value_that_replaces_one_of_another_type_serves_a_client(redis8_oracle: Peer) -> None:
    """A known difference: in Redis the client keeps waiting for the sorted set that is there."""
    for backend, served in (
        (redis8_oracle.theirs, []),
        (redis8_oracle.ours, [b"*3\r\n$1\r\nd\r\n$1\r\na\r\n$1\r\n1\r\n"]),
    ):
        waiting, other = backend.connect(), backend.connect()
        other.pipeline([[b"FLUSHALL"], [b"ZADD", b"z", b"1", b"a"]])
        waiting.send(encode([b"BZPOPMIN", b"d", b"0"]))
        backend.settle()
        other.pipeline([[b"MULTI"], [b"SET", b"d", b"x"], [b"ZUNIONSTORE", b"d", b"1", b"z"], [b"EXEC"]])
        backend.settle()
        assert waiting.drain() == served
        for client in (waiting, other):
            client.close()


def test_a_client_whose_key_changed_watches_none_any_more(redis8_oracle: Peer) -> None:
    counts = re.compile(rb"watching_clients:\d+|total_watched_keys:\d+")

    def counted(reply: bytes) -> bytes:
        return b" ".join(counts.findall(reply))

    redis8_oracle.compare(
        ["WATCH a b", "INFO clients", "SET a 1", "INFO clients", "WATCH c", "INFO clients", "MULTI", "EXEC", "WATCH c"]
        + ["INFO clients", "UNWATCH"],
        normalise={b"INFO": counted},
    )
