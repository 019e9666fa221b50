"""Random commands of vector sets compared with Redis 8.8: replies and the digest of all data."""

import re
from collections.abc import Callable
from random import Random
from struct import pack
from typing import Final

import pytest

from budget import examples

from oracle.comparison import Peer
from oracle.module_words import WordMaker
from oracle.normalise import shape
from oracle.templates import shortened

SYNTAX: Final = """
VADD {key} ?[REDUCE {size}] VALUES 3 {n} {n} {n} {item} ?[CAS] ?[{form}] ?[EF {count}] ?[SETATTR {json}] ?[M {links}]
VADD {key} VALUES 3 {n} {n} {n} {item}
VADD {key} VALUES 3 {n} {n} {n} {item}
VADD {key} VALUES {size} {n} {n} {item} ?[{form}]
VADD {key} FP32 {numbers} {item} ?[{form}] ?[SETATTR {json}]
VCARD {key}
VDIM {key}
VEMB {key} {item} ?[RAW]
VGETATTR {key} {item}
VSETATTR {key} {item} {json}
VISMEMBER {key} {item}
VLINKS {key} {item} ?[WITHSCORES]
VINFO {key}
VRANDMEMBER {key} ?[{count}]
VRANGE {key} {bound} {bound} ?[{most}]
VREM {key} {item}
VSIM {key} ELE {item} ?[WITHSCORES] ?[WITHATTRIBS] ?[COUNT {most}] ?[EPSILON {n}] ?[FILTER {filter}] ?[FILTER-EF {count}]
VSIM {key} VALUES 3 {n} {n} {n} ?[WITHSCORES] ?[WITHATTRIBS] ?[COUNT {most}] ?[FILTER {filter}] ?[TRUTH]
VSIM {key} FP32 {numbers} ?[WITHSCORES] ?[EF {count}] ?[NOTHREAD]
DEL {key}
SET s x
"""


def one_of(*words: bytes) -> Callable[[Random], bytes]:
    return lambda random: random.choice(words)


VALUES: Final = {
    "key": one_of(b"k", b"k", b"k", b"l", b"s"),
    "item": one_of(b"a", b"b", b"c", b"d", b"e", b""),
    "size": one_of(b"2", b"2", b"1", b"3", b"0", b"x", b"4"),
    "n": lambda random: b"%.3f" % random.gauss(0, 1) if random.random() > 0.02 else one_of(b"x", b"", b"nan")(random),
    "form": one_of(b"Q8", b"Q8", b"NOQUANT", b"BIN", b"XX"),
    "count": one_of(b"1", b"5", b"10", b"100", b"0", b"x"),
    "most": one_of(b"1", b"2", b"100", b"0", b"-1", b"x"),
    "links": one_of(b"4", b"16", b"3", b"4097", b"x"),
    "json": one_of(b'{"y":1}', b'{"y":2,"s":"a"}', b'{"t":[1,"a"]}', b"", b"no json", b'{"y":"1"}'),
    "numbers": lambda random: (
        pack("<3f", *[random.gauss(0, 1) for _ in range(3)]) if random.random() > 0.05 else b"abc"
    ),
    "bound": one_of(b"-", b"+", b"[a", b"(a", b"[b", b"(c", b"[", b"x"),
    "filter": one_of(b".y==1", b'.y>0 and .s=="a"', b".y in [1,2]", b'"a" in .t', b".y==", b"", b"not .y", b".y+1==2"),
}


def rounded(reply: bytes) -> bytes:
    """The last digits of scores depend on the order of sums."""
    return re.sub(rb"(\$\d+\r\n|,)(-?\d+(\.\d+(e-\d+)?)?)(?=\r)", lambda found: b"%.4f" % float(found[2]), reply)


def error_alone(reply: bytes) -> bytes:
    """Only errors are compared, because the links between elements are random."""
    return reply if reply.startswith(b"-") else b""


NORMALISERS: Final = {
    b"VSIM": rounded,
    b"VEMB": rounded,
    b"VINFO": shape,
    b"VRANDMEMBER": shape,
    b"VLINKS": error_alone,
}


@pytest.mark.parametrize("resp", [2, 3])
def test_random_vector_set_commands_agree_with_redis(redis8_oracle: Peer, resp: int) -> None:
    def compare(commands: list[list[bytes]]) -> None:
        digests = [[b"DEBUG", b"DIGEST-VALUE", b"k", b"l"]]
        redis8_oracle.compare([*commands, *digests], resp=resp, normalise=NORMALISERS)

    for seed in range(examples(40)):
        maker = WordMaker(SYNTAX, Random(seed * 2 + resp), VALUES)
        commands = [maker.command() for _ in range(60)]
        try:
            compare(commands)
        except AssertionError as problem:
            raise AssertionError(shortened(commands, compare) or str(problem)) from problem
