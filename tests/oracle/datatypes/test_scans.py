"""SCAN, HSCAN, SSCAN and ZSCAN with random options, compared with Redis 8.8 regardless of the order."""

from random import Random
from typing import Final

import pytest

from budget import examples

from oracle.comparison import Peer
from oracle.normalise import scanned
from oracle.wire import script

DATA: Final = script(
    """
    HSET h a 1 b 2 c 3 10 x|HSET expiring a 1 b 2|HPEXPIREAT expiring 10000000000000 FIELDS 1 a|SADD s a b c 1|SADD i 1 2 3
    ZADD z 1 a 2 b 3.5 c inf d|RPUSH l 1|SET text x|XADD x 1-1 a b|ARSET ar 0 a|PFADD hll a|GEOADD g 1 1 a|VADD v VALUES 1 1 a
    """
)
LARGE: Final = [
    ["HSET", "large", *[f"{letter}{number}" for number in range(600) for letter in "fv"]],
    ["SADD", "many", *[f"m{number}" for number in range(300)]],
]
KEYS: Final = (b"h", b"s", b"i", b"z", b"l", b"text", b"none", b"large", b"expiring", b"many", b"ar")
CURSORS: Final = (*[b"0"] * 6, b"x", b"-1", b"", b"0x0", b" 0", b"00", b"18446744073709551616")
PATTERNS: Final = (b"*", b"a*", b"?", b"[a-b]", b"f1*", b"m*", b"", b"\\a", b"zz")
TYPES: Final = (b"string", b"hash", b"set", b"zset", b"list", b"stream", b"array", b"HASH", b"foo", b"vectorset", b"")


def drawn(random: Random) -> list[bytes]:
    name = random.choice((b"SCAN", b"HSCAN", b"SSCAN", b"ZSCAN"))
    options = [[b"COUNT", random.choice((*[b"100000"] * 12, b"0", b"-1", b"x"))]]
    for chance, option in (
        (0.5, [b"MATCH", random.choice(PATTERNS)]),
        (0.4, [b"TYPE", random.choice(TYPES)]),
        (0.3, [b"NOVALUES"]),
        (0.1, [random.choice((b"MATCH", b"COUNT", b"TYPE", b"x"))]),
    ):
        if random.random() < chance:
            options.append(option)
    random.shuffle(options)
    key = [] if name == b"SCAN" else [random.choice(KEYS)]
    return [name, *key, random.choice(CURSORS), *[word for option in options for word in option]]


@pytest.mark.parametrize("resp", [2, 3])
def test_random_scan_options_agree_with_redis(redis8_oracle: Peer, resp: int) -> None:
    random = Random(resp)
    large = [[word.encode() for word in command] for command in LARGE]
    redis8_oracle.compare(
        [*DATA, *large, *[drawn(random) for _ in range(examples(1000))]],
        resp=resp,
        normalise=dict.fromkeys((b"SCAN", b"HSCAN", b"SSCAN", b"ZSCAN"), scanned),
    )
