"""Set commands compared with Redis, and with Valkey for newer encodings."""

from functools import partial

import pytest

from oracle.comparison import Peer
from oracle.normalise import Normaliser, scanned, shape, unordered
from oracle.templates import Templates

LOOSE: dict[bytes, Normaliser] = {b"SSCAN": scanned, b"SRANDMEMBER": unordered, b"SPOP": unordered}
SHAPES: dict[bytes, Normaliser] = {b"SRANDMEMBER": shape, b"SPOP": shape}


@pytest.mark.parametrize("resp", [2, 3])
def test_spop_and_srandmember_agree_with_redis(redis8_oracle: Peer, resp: int) -> None:
    filled = "SADD s a b c"
    redis8_oracle.compare(
        [
            filled,
            "SRANDMEMBER s 10",
            "SRANDMEMBER s 3",
            "SRANDMEMBER s 0",
            "SRANDMEMBER none",
            "SRANDMEMBER none 5",
            "SRANDMEMBER none -5",
            "SRANDMEMBER s x",
            "SRANDMEMBER s 1 2",
            "SRANDMEMBER s -9223372036854775808",
            "SRANDMEMBER s 9223372036854775807",
            "SRANDMEMBER s 9223372036854775808",
            "SRANDMEMBER none -9223372036854775808",
            "SPOP none",
            "SPOP none 5",
            "SPOP none x",
            "SPOP s 0",
            "SPOP s -1",
            "SPOP s x",
            "SPOP s 1 2",
            "SPOP s 9223372036854775808",
            "SPOP s 9223372036854775807",
            "EXISTS s",
            filled,
            "SPOP s 3",
            "EXISTS s",
        ],
        resp=resp,
        normalise=LOOSE,
    )
    redis8_oracle.compare(
        [
            filled,
            "SRANDMEMBER s",
            "SRANDMEMBER s 2",
            "SRANDMEMBER s -7",
            "SPOP s",
            "SCARD s",
            "SPOP s 1",
            "SCARD s",
            "SPOP s",
            "EXISTS s",
            [b"SADD", b"m", *(b"member%d" % n for n in range(300))],
            "SPOP m 290",
            "SCARD m",
        ],
        resp=resp,
        normalise=SHAPES,
    )


def test_sscan_agrees_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare(
        [
            "SADD s a ab b",
            "SADD n 1 2 3",
            "SSCAN s 0",
            "SSCAN n 0",
            "SSCAN s 0 MATCH a*",
            "SSCAN n 0 MATCH [12]",
            "SSCAN n 0 COUNT 1",
            "SSCAN s 0 COUNT 0",
            "SSCAN s 0 COUNT x",
            "SSCAN s 0 COUNT",
            "SSCAN s 0 MATCH",
            "SSCAN s 0 FOO bar",
            "SSCAN s 0 NOVALUES",
            "SSCAN s 0 TYPE set",
            "SSCAN s x",
            "SSCAN n -1",
            "SSCAN n 18446744073709551615",
            "SSCAN none 0",
            "SSCAN none x",
        ],
        normalise=LOOSE,
    )


def many(key: bytes, count: int, prefix: bytes = b"") -> list[bytes]:
    return [b"SADD", key, *(prefix + b"%d" % number for number in range(count))]


def test_encodings_of_sets_agree_with_valkey(valkey_oracle: Peer) -> None:
    commands: list[str | list[bytes]] = [
        many(b"x", 200, b"x"),
        many(b"y", 200, b"y"),
        "SADD x 1 2",
        "SADD y 1 2",
        "SADD i 1 2 3",
        "SADD j 1 5 v",
    ]
    builds: list[list[str | list[bytes]]] = [
        [many(b"k", 512)],
        [many(b"k", 513)],
        [many(b"k", 512), "SADD k 600"],
        [many(b"k", 127), "SADD k a"],
        [many(b"k", 128), "SADD k a"],
        ["SADD k 1", [b"SADD", b"k", b"a" * 65]],
        [[b"SADD", b"k", b"a" * 64]],
        [[b"SADD", b"k", b"a" * 65]],
        [many(b"k", 128, b"a")],
        [many(b"k", 129, b"a")],
        [[b"SADD", b"k", *[b"a"] * 129]],
        [[b"SADD", b"k", *[b"1"] * 513]],
        [many(b"k", 127, b"a"), [b"SADD", b"k", *[b"a1"] * 100]],
        [many(b"k", 127, b"a"), [b"SADD", b"k", *[b"a1"] * 200]],
        ["SADD k 1", [b"SADD", b"k", *[b"1"] * 513]],
        ["SADD k 1 a b"],
        ["SADD k a 1"],
        ["SINTERSTORE k i j"],
        ["SINTERSTORE k x y"],
        ["SINTERSTORE k x x"],
        ["SUNIONSTORE k i j"],
        ["SUNIONSTORE k i i"],
        ["SUNIONSTORE k x y"],
        ["SDIFFSTORE k x y"],
        ["SDIFFSTORE k i j"],
        ["SMOVE i k 3"],
        ["SMOVE j k v"],
        [many(b"k", 300, b"x"), "SPOP k 290"],
        [many(b"k", 300, b"x"), "SPOP k 200"],
        [many(b"k", 300), "SPOP k 290"],
        [many(b"k", 30), "SADD k x", "SREM k x"],
    ]
    for build in builds:
        commands += [*build, "OBJECT ENCODING k", "DEL k"]
    valkey_oracle.compare(commands, normalise=SHAPES)


SEQUENCES = {
    "sadd srem and sismember": [
        "SADD s a b c a",
        "SADD s a",
        "SADD s",
        "SADD n 3 1 2 -5 9223372036854775807 -9223372036854775808",
        "SMEMBERS n",
        "SADD n 9223372036854775808 01 +1",
        "SMEMBERS n",
        "SCARD s",
        "SCARD none",
        "SISMEMBER s a",
        "SISMEMBER s zz",
        "SISMEMBER none a",
        "SMISMEMBER s a zz b",
        "SMISMEMBER none a b",
        "SMISMEMBER s",
        "SMEMBERS s",
        "SMEMBERS none",
        "SREM s a zz a",
        "SREM none a",
        "SREM s",
        "SREM s b c",
        "EXISTS s",
        [b"SADD", b"b", b"", b"\x00\xff", b"\r\n"],
        "SMEMBERS b",
        [b"SISMEMBER", b"b", b""],
    ],
    "smove": [
        "SADD a 1 2 x",
        "SADD b 1 y",
        "SMOVE a b 1",
        "SMOVE a b zz",
        "SMOVE a new x",
        "SMOVE a a 2",
        "SMOVE a a zz",
        "SMOVE none b 1",
        "SMOVE none none 1",
        "SMOVE a b 2",
        "EXISTS a",
        "SMEMBERS b",
        "SMEMBERS new",
        "SET string x",
        "SMOVE string b 1",
        "SMOVE b string 1",
        "SMOVE b string zz",
        "SMOVE none string 1",
        "SMOVE string none 1",
    ],
    "set algebra": [
        "SADD a 1 2 3 x y",
        "SADD b 2 3 4 y z",
        "SADD c 3 y",
        "SADD d 10 11",
        *(
            f"{command} {keys}"
            for command in ("SINTER", "SUNION", "SDIFF")
            for keys in ("a", "a b", "a b c", "b a", "a a", "a none", "none a", "none", "d a", "c a b d", "")
        ),
        *(
            each
            for command in ("SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE")
            for keys in ("a", "a b", "a b c", "a none", "none a", "none", "d a", "a a", "")
            for each in (f"{command} to {keys}", "SMEMBERS to", "EXISTS to")
        ),
        "SUNIONSTORE a a b",
        "SMEMBERS a",
        "SDIFFSTORE a a a",
        "EXISTS a",
        "SET string x",
        "SINTERSTORE string b c",
        "TYPE string",
        "SET string x EX 100",
        "SUNIONSTORE string b",
        "TTL string",
        "SET string x",
        "SDIFFSTORE string none",
        "EXISTS string",
    ],
    "sintercard": [
        "SADD a 1 2 3 4",
        "SADD b 2 3 4 5",
        "SET string x",
        "SINTERCARD 1 a",
        "SINTERCARD 2 a b",
        "SINTERCARD 2 a b LIMIT 2",
        "SINTERCARD 2 a b LIMIT 0",
        "SINTERCARD 2 a b limit 100",
        "SINTERCARD 2 a b LIMIT -1",
        "SINTERCARD 2 a b LIMIT x",
        "SINTERCARD 2 a b LIMIT",
        "SINTERCARD 2 a b LIMIT 1 LIMIT 2",
        "SINTERCARD 2 a b FOO",
        "SINTERCARD 2 a none",
        "SINTERCARD 2 none a",
        "SINTERCARD 0 a",
        "SINTERCARD -1 a",
        "SINTERCARD x a",
        "SINTERCARD 3 a b",
        "SINTERCARD 9223372036854775807 a b",
        "SINTERCARD 2 a string",
        "SINTERCARD 2 none string",
        "SINTERCARD 1",
    ],
    "set commands on another type": [
        "SET string x",
        "SADD a 1",
        "SADD string 1",
        "SREM string 1",
        "SPOP string",
        "SPOP string 1",
        "SPOP string x",
        "SRANDMEMBER string",
        "SRANDMEMBER string x",
        "SCARD string",
        "SMEMBERS string",
        "SISMEMBER string 1",
        "SMISMEMBER string 1",
        "SSCAN string 0",
        "SSCAN string x",
        *(
            f"{command} {keys}"
            for command in ("SINTER", "SUNION", "SDIFF", "SINTERSTORE to", "SUNIONSTORE to", "SDIFFSTORE to")
            for keys in ("string", "a string", "string a", "none string", "string none")
        ),
    ],
    "encodings of sets of integers": [
        "SADD a 1 2 3",
        "OBJECT ENCODING a",
        many(b"b", 512),
        "OBJECT ENCODING b",
        "SADD b 512",
        "OBJECT ENCODING b",
        "SREM b 512",
        "OBJECT ENCODING b",
    ],
    "encoding of a small set of strings": ["SADD s a b", "OBJECT ENCODING s"],
}


@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize("name", SEQUENCES)
def test_set_commands_agree_with_redis(redis8_oracle: Peer, name: str, resp: int) -> None:
    redis8_oracle.compare(SEQUENCES[name], resp=resp)


COMMANDS = Templates(
    """
    {SADD,SADD,SREM,SMISMEMBER} <k> <m+>|SISMEMBER <k> <m>|SMOVE <k> <k> <m>|{SRANDMEMBER,SPOP} <k> 100|SADD <k> <m+>
    {SINTER,SUNION,SDIFF,SINTERSTORE u,SUNIONSTORE u,SDIFFSTORE u,SINTERCARD 2} <k> <k>
    {SMEMBERS <k>,SCARD <k>,TYPE <k>,OBJECT ENCODING <k>,SSCAN <k> 0}
    """,
    k="s t u",
    m="1 2 3 -7 99999 a b 1.5 01 " + "x" * 70,
)


@pytest.mark.parametrize("resp", [2, 3])
def test_random_set_commands_agree_with_real_servers(peer: Peer, resp: int) -> None:
    COMMANDS.check(30, partial(peer.compare, resp=resp, normalise=LOOSE))
