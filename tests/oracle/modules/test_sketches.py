"""Filters and sketches compared with RedisBloom: BF.*, CF.*, CMS.*, TOPK.*, TDIGEST.*."""

import re
from random import Random

import pytest

from oracle.comparison import Backend, Peer
from oracle.module_words import WordMaker, value_of
from oracle.normalise import elements

BLOOM = """
BF.RESERVE k {rate} {capacity} ?[EXPANSION {count}] ?[NONSCALING]
BF.ADD k {item}
BF.MADD k {item} {item} {item} {item}
BF.INSERT k ?[CAPACITY {capacity}] ?[ERROR {rate}] ?[EXPANSION {count}] ?[NOCREATE] ?[NONSCALING] ITEMS {item} {item}
BF.EXISTS k {item}
BF.MEXISTS k {item} {item} {item}
BF.CARD k
BF.INFO k ?[{part}]
BF.DEBUG k
BF.SCANDUMP k {position}
"""
CUCKOO = """
CF.RESERVE k {capacity} ?[BUCKETSIZE {count}] ?[MAXITERATIONS {count}] ?[EXPANSION {count}]
CF.ADD k {item}
CF.ADDNX k {item}
CF.INSERT k ?[CAPACITY {capacity}] ?[NOCREATE] ITEMS {item} {item} {item}
CF.INSERTNX k ?[CAPACITY {capacity}] ?[NOCREATE] ITEMS {item} {item} {item}
CF.EXISTS k {item}
CF.MEXISTS k {item} {item} {item}
CF.COUNT k {item}
CF.DEL k {item}
CF.DEL k {item}
CF.COMPACT k
CF.INFO k
CF.DEBUG k
CF.SCANDUMP k 0
CF.SCANDUMP k 1
"""
COUNTS = """
CMS.INITBYDIM k {width} {count}
CMS.INITBYPROB k {rate} {rate}
CMS.INCRBY k {item} {count} {item} {number}
CMS.QUERY k {item} {item}
CMS.MERGE k 2 k k ?[WEIGHTS {number} {count}]
CMS.INFO k
"""
#: With a decay of 1 no result is random.
FREQUENT = """
TOPK.RESERVE k {count} 40 3 1
TOPK.RESERVE k {count} {width} {count} 1
TOPK.ADD k {text} {text} {text}
TOPK.INCRBY k {text} {count}
TOPK.QUERY k {text} {text}
TOPK.COUNT k {text} {text}
TOPK.LIST k ?[WITHCOUNT]
TOPK.INFO k
"""
DIGESTS = """
TDIGEST.CREATE k ?[COMPRESSION {compression}]
TDIGEST.ADD k {double} {double} {double} {double} {double}
TDIGEST.ADD k {double} {double} {number} {number} {double} {double} {double} {number} {double} {double}
TDIGEST.MERGE m 2 k k ?[COMPRESSION {compression}] ?[OVERRIDE]
TDIGEST.MERGE k 1 m
TDIGEST.INFO k
TDIGEST.MIN k
TDIGEST.MAX k
TDIGEST.QUANTILE k {share} {share} {share}
TDIGEST.CDF k {double} {number}
TDIGEST.RANK k {double} {number}
TDIGEST.REVRANK k {double} {number}
TDIGEST.BYRANK k {count} {count}
TDIGEST.BYREVRANK k {count} {count}
TDIGEST.TRIMMED_MEAN k {share} {share}
"""


#: Redis 8 has other texts for a number that is out of its range; tests/modules/test_redis_8_10.py has them.
OUT_OF_RANGE = re.compile(rb"^-.*(must be|should be|error rate range|Bad (argument|capacity|error rate|expansion)).*")
NORMALISE = dict.fromkeys(
    (b"BF.RESERVE", b"BF.INSERT", b"CF.RESERVE", b"CF.INSERT", b"CF.INSERTNX"),
    lambda reply: OUT_OF_RANGE.sub(b"-out of range", reply),
)


def with_lower_rate(words: list[bytes]) -> list[bytes]:
    """Redis 8 lowers the error rate of a Bloom filter to 0.25."""
    return [b"0.25" if word in (b"0.5", b"0.9") and words[0].startswith(b"BF.") else word for word in words]


def was_refused(words: list[bytes]) -> bool:
    """RedisBloom 2.8 refuses negative increments and an expansion of 0, so its data would differ afterwards."""
    if words[0] == b"CMS.INCRBY":
        return b"-1" in words
    return words[0].startswith(b"BF.") and re.search(rb"EXPANSION (?![1-9]\d*( |$))", b" ".join(words)) is not None


@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize(
    ("syntax", "seed"),
    [(syntax, seed) for syntax in (BLOOM, CUCKOO, COUNTS, FREQUENT, DIGESTS) for seed in range(4)],
    ids=[f"{name}-{seed}" for name in ("bloom", "cuckoo", "cms", "topk", "tdigest") for seed in range(4)],
)
def test_random_sketch_commands_agree_with_redisbloom(search_oracle: Peer, syntax: str, seed: int, resp: int) -> None:
    maker = WordMaker(syntax, Random(seed * 2 + resp))
    commands = [words for words in [maker.command() for _ in range(400)] if not was_refused(words)]
    search_oracle.compare(commands, resp=resp, normalise=NORMALISE, for_theirs=with_lower_rate)


#: For each type: commands that create a value and commands that read it.
VALUES = {
    "bloom": (
        ["BF.RESERVE k 0.01 10", "BF.MADD k " + " ".join(map(str, range(60)))],
        ["BF.MEXISTS k " + " ".join(map(str, range(200))), "BF.INFO k", "BF.DEBUG k", "BF.MADD k a b c 7"],
    ),
    "fixed-bloom": (
        ["BF.RESERVE k 0.001 100 NONSCALING", "BF.MADD k a b c"],
        ["BF.MEXISTS k a b c d e f", "BF.INFO k", "BF.ADD k z"],
    ),
    "cuckoo": (
        ["CF.RESERVE k 10 EXPANSION 2", "CF.INSERT k ITEMS " + " ".join(map(str, range(60))), "CF.DEL k 5"],
        ["CF.MEXISTS k " + " ".join(map(str, range(200))), "CF.INFO k", "CF.INSERT k ITEMS 1 2 3", "CF.DEL k 3"],
    ),
    "cms": (
        ["CMS.INITBYDIM k 50 4", "CMS.INCRBY k a 5 b 7 c 4294967290"],
        ["CMS.QUERY k a b c d", "CMS.INFO k", "CMS.INCRBY k a 1"],
    ),
    "topk": (
        ["TOPK.RESERVE k 4 20 3 1", "TOPK.ADD k a b c d e f a a b g h a"],
        ["TOPK.LIST k WITHCOUNT", "TOPK.INFO k", "TOPK.ADD k x y z x y", "TOPK.LIST k WITHCOUNT"],
    ),
    "tdigest": (
        ["TDIGEST.CREATE k COMPRESSION 20", "TDIGEST.ADD k " + " ".join(str(n * n % 101) for n in range(300))],
        ["TDIGEST.QUANTILE k 0.1 0.5 0.9", "TDIGEST.INFO k", "TDIGEST.ADD k 1 2 3", "TDIGEST.CDF k 5 50"],
    ),
}


@pytest.mark.parametrize("kind", VALUES)
def test_sketch_payloads_are_restored_in_both_directions(search_oracle: Peer, kind: str) -> None:
    made, looks = VALUES[kind]
    search_oracle.compare(made)
    dumps = [value_of(backend, b"DUMP", b"k") for backend in (search_oracle.theirs, search_oracle.ours)]
    for dump in dumps:
        search_oracle.compare([[b"RESTORE", b"k", b"0", dump], *looks, [b"TYPE", b"k"]])


@pytest.mark.parametrize("kind", ["bloom", "fixed-bloom", "cuckoo"])
def test_scandump_chunks_are_loaded_in_both_directions(search_oracle: Peer, kind: str) -> None:
    made, looks = VALUES[kind]
    family = made[0][:3].encode()
    search_oracle.compare(made)
    dumps = [chunks_of(backend, family) for backend in (search_oracle.theirs, search_oracle.ours)]
    assert dumps[0] == dumps[1] and len(dumps[0]) > 1
    search_oracle.compare([[family + b"LOADCHUNK", b"k", *chunk] for chunk in dumps[0]] + looks)


def chunks_of(backend: Backend, family: bytes) -> list[list[bytes]]:
    """The numbers and data that SCANDUMP returns until the number is 0."""
    connection = backend.connect()
    found: list[list[bytes]] = []
    iterator = b"0"
    while True:
        _, parts = elements(connection(family + b"SCANDUMP", b"k", iterator))
        iterator = parts[0][1:-2]
        if iterator == b"0":
            connection.close()
            return found
        found.append([iterator, parts[1].split(b"\r\n", 1)[1][:-2]])
