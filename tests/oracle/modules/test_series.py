"""Time series commands compared with RedisTimeSeries."""

import re
from collections.abc import Callable
from random import Random

import pytest

from oracle.comparison import Peer
from oracle.module_words import WordMaker, value_of

SYNTAX = """
TS.CREATE {key} ?[RETENTION {age}] ?[{encoding}] ?[DUPLICATE_POLICY {policy}] ?[CHUNK_SIZE {size}] ?[LABELS {label} {text}]
TS.CREATE {key} ?[IGNORE {number} {double}] ?[LABELS kind {text} place {text}]
TS.ALTER {key} ?[RETENTION {age}] ?[DUPLICATE_POLICY {policy}] ?[LABELS {label} {text}]
TS.ADD {key} {time} {double} ?[ON_DUPLICATE {policy}] ?[LABELS kind {text} place {text}]
TS.ADD {key} {time} {double}
TS.MADD {key} {time} {double} {key} {time} {double} {key} {time} {double} {key} {time} {double}
TS.MADD {key} {time} {double} {key} {time} {double} {key} {time} {double} {key} {time} {double}
TS.INCRBY {key} {step} TIMESTAMP {moment}
TS.DECRBY {key} {step} TIMESTAMP {moment}
TS.GET {any} ?[LATEST]
TS.INFO {any}
TS.RANGE {any} {from} {to} ?[LATEST] ?[FILTER_BY_TS {time} {time} {time}] ?[FILTER_BY_VALUE -50 50] ?[COUNT {count}]
TS.RANGE {any} {from} {to} ?[FILTER_BY_VALUE -50 50] ?[ALIGN {number}] AGGREGATION {aggregate} {bucket} ?[{shown}]
TS.RANGE {any} - + ?[COUNT {count}] AGGREGATION {most} {bucket} EMPTY
TS.REVRANGE {any} {from} {to} ?[FILTER_BY_VALUE -50 50] ?[COUNT {count}]
TS.REVRANGE {any} {from} {to} ?[COUNT {count}] AGGREGATION {most} {bucket}
TS.MGET ?[WITHLABELS] ?[LATEST] FILTER {filter} ?[{filter}]
TS.MGET SELECTED_LABELS {label} {label} FILTER {filter}
TS.QUERYINDEX {filter} ?[{filter}]
TS.MRANGE {from} {to} ?[WITHLABELS] ?[COUNT {count}] FILTER {filter}
TS.MRANGE {from} {to} ?[WITHLABELS] ?[AGGREGATION] ?[{most}] ?[{bucket}] FILTER {filter} GROUPBY {label} REDUCE {most}
TS.MREVRANGE {from} {to} ?[WITHLABELS] FILTER {filter} GROUPBY {label} REDUCE {most}
DEL {key}
"""
#: Kept separate: RedisTimeSeries 1.12 can crash when samples of a series with rules are deleted.
DELETING = SYNTAX + "TS.DEL {key} {time} {time}\n" * 2
#: RedisTimeSeries also forgets the last sample when a late sample fills a gap in the target of a rule.
COMPACTING = (
    re.sub(r"(TS.ADD .key. |TS.MADD .key. |.double. .key. |TIMESTAMP )\{(time|moment)\}", r"\1{clock}", SYNTAX)
    + """
TS.CREATERULE {key} {target} AGGREGATION {ruled} {bucket} ?[{number}]
TS.CREATERULE {key} {target} AGGREGATION {ruled} {bucket}
TS.CREATE {target}
TS.DELETERULE {key} {target}
"""
)
AGGREGATES = [b"avg", b"sum", b"min", b"max", b"range", b"count", b"first", b"last", b"std.p", b"std.s", b"var.p"]
AGGREGATES += [b"var.s", b"TWA"]


def one_of(*words: bytes) -> Callable[[Random], bytes]:
    return lambda random: random.choice(words)


def clock(random: Random) -> bytes:
    """A timestamp that increases with each call."""
    random.now = getattr(random, "now", 0) + random.choice([0, 1, 1, 2, 5, 30])  # type: ignore[attr-defined]
    return b"%d" % random.now  # type: ignore[attr-defined]


VALUES = {
    "clock": clock,
    "key": one_of(b"a", b"b", b"c"),
    "target": one_of(b"x", b"y"),
    "any": one_of(b"a", b"b", b"c", b"x", b"y"),
    "time": lambda random: b"%d" % (random.randrange(200) if random.random() < 0.98 else -1),
    "moment": lambda random: b"%d" % random.randrange(100, 300),
    "double": lambda random: random.choice([b"1", b"2.5", b"-7", b"x", b"%.2f" % random.gauss(0, 100)]),
    "step": one_of(b"1", b"-2.5", b"40"),
    "from": lambda random: random.choice([b"-", b"0", b"%d" % random.randrange(200)]),
    "to": lambda random: random.choice([b"+", b"+", b"%d" % random.randrange(200)]),
    "age": one_of(b"0", b"50", b"100", b"x", b"-1"),
    "encoding": one_of(b"UNCOMPRESSED", b"COMPRESSED"),
    "size": one_of(b"48", b"64", b"4096", b"47", b"x"),
    "policy": one_of(b"first", b"last", b"min", b"MAX", b"sum", b"block", b"x"),
    "label": one_of(b"kind", b"place"),
    "text": one_of(b"one", b"two", b"a b"),
    "aggregate": one_of(*AGGREGATES),
    # In reverse order, `first` and `last` were exchanged until Redis 8.
    "most": one_of(*[name for name in AGGREGATES if name not in (b"first", b"last")]),
    # A rule for the time-weighted average loses neighbouring samples when its open bucket changes.
    "ruled": one_of(*AGGREGATES[:-1]),
    "bucket": one_of(b"10", b"7", b"50", b"1"),
    "shown": one_of(b"BUCKETTIMESTAMP", b"EMPTYX"),
    "filter": one_of(b"kind=one", b"kind=(one,two)", b"place!=one", b"place=", b"kind!=", b"kind", b"place=(two)"),
}

#: The text is longer in Redis 8.
BLOCKED = re.compile(rb"(DUPLICATE_POLICY is set to BLOCK mode)[^\r]*")
#: Redis 8 shows the server's default for a series without its own policy.
NO_POLICY = re.compile(rb"(\+duplicatePolicy\r\n)(?:\$-1|_)")
MEMORY = re.compile(rb"(\+(?:memoryUsage|chunkCount)\r\n):\d+")


def plain(reply: bytes) -> bytes:
    """Without parts that depend on the version or on where a chunk was split."""
    return MEMORY.sub(rb"\1", BLOCKED.sub(rb"\1", NO_POLICY.sub(rb"\1+block", reply)))


NORMALISE = dict.fromkeys((b"TS.ADD", b"TS.MADD", b"TS.INFO"), plain)


@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize(
    ("syntax", "seed"),
    [(syntax, seed) for syntax in (DELETING, COMPACTING) for seed in range(12)],
    ids=[f"{name}-{seed}" for name in ("deleting", "compacting") for seed in range(12)],
)
def test_random_time_series_commands_agree_with_redistimeseries(
    series_oracle: Peer, syntax: str, seed: int, resp: int
) -> None:
    maker = WordMaker(syntax, Random(seed * 2 + resp), VALUES)
    commands = [maker.command() for _ in range(400)]
    # RedisTimeSeries drops the times of a filter from a negative one on.
    valid = [words for words in commands if not (b"FILTER_BY_TS" in words and b"-1" in words)]
    series_oracle.compare(valid, resp=resp, normalise=NORMALISE)


AVERAGED = ["TS.CREATE s", "TS.CREATE t", "TS.CREATERULE s t AGGREGATION twa 10"]
AVERAGED += [f"TS.ADD s {time} {time * time % 37}" for time in (1, 3, 9, 12, 14, 31, 33, 60, 61, 75)]


@pytest.mark.parametrize("resp", [2, 3])
def test_a_rule_for_time_weighted_averages_agrees_with_redistimeseries(series_oracle: Peer, resp: int) -> None:
    series_oracle.compare([*AVERAGED, "TS.RANGE t - + LATEST", "TS.GET t LATEST"], resp=resp)


SERIES = [
    "TS.CREATE k RETENTION 100000 DUPLICATE_POLICY sum CHUNK_SIZE 128 IGNORE 5 0.5 LABELS a b c d",
    "TS.MADD " + " ".join(f"k {time * time} {time % 7 * 1.25}" for time in range(300)),
    "TS.ADD k 17 5.5",
    "TS.DEL k 400 900",
]
LOOKS: list[str | list[bytes]] = ["TS.RANGE k - +", "TS.INFO k", "TS.REVRANGE k - + AGGREGATION sum 1000"]
LOOKS += ["TS.ADD k 89401 3", "TS.ADD k 89500 3", "TS.ADD k 30 3", "TS.GET k", "TYPE k", "TS.MGET FILTER a=b"]


@pytest.mark.parametrize("encoding", [b"COMPRESSED", b"UNCOMPRESSED"])
def test_time_series_payloads_are_restored_in_both_directions(series_oracle: Peer, encoding: bytes) -> None:
    series_oracle.compare([SERIES[0].replace("RETENTION", encoding.decode() + " RETENTION"), *SERIES[1:]])
    dumps = [value_of(backend, b"DUMP", b"k") for backend in (series_oracle.theirs, series_oracle.ours)]
    for dump in dumps:
        restored: list[str | list[bytes]] = [[b"RESTORE", b"k", b"0", dump], *LOOKS]
        series_oracle.compare(restored, normalise=NORMALISE)
