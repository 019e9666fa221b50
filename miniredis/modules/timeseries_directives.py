"""Directives of time series, separate from their code because CONFIG needs them before that is imported.

The names are those of Redis 8; names with a dot are our own.
"""

from typing import Final

from miniredis.config.directive import Directive
from miniredis.config.values import Choice, Distance, Flag, Integer, Text

POLICIES: Final = (b"block", b"first", b"last", b"min", b"max", b"sum")
ENCODINGS: Final = (b"compressed", b"uncompressed")
LATEST_MS: Final = (1 << 63) - 1
MIN_CHUNK: Final = 48
MAX_CHUNK: Final = 1 << 20

POLICY: Final = Directive(
    "ts-duplicate-policy",
    Choice(list(POLICIES)),
    "block",
    "What happens to a sample whose timestamp exists already, in a series without its own DUPLICATE_POLICY.",
    aliases=["timeseries.duplicate-policy"],
)
RETENTION: Final = Directive(
    "ts-retention-policy",
    Integer(0, LATEST_MS),
    "0",
    "Milliseconds for which a new series without RETENTION keeps its samples; 0 for ever.",
    aliases=["timeseries.retention-policy"],
)
ENCODING: Final = Directive(
    "ts-encoding", Choice(list(ENCODINGS)), "compressed", "How a new series without ENCODING stores its samples."
)
CHUNK_BYTES: Final = Directive(
    "ts-chunk-size-bytes",
    Integer(MIN_CHUNK, MAX_CHUNK),
    "4096",
    "Bytes in each chunk of a new series without CHUNK_SIZE.",
)
COMPACTION: Final = Directive(
    "ts-compaction-policy",
    Text("rules"),
    "",
    "Compaction rules for each series that TS.ADD and the like create:"
    " aggregator:bucket:retention[:alignment], separated by semicolons.",
)
IGNORED_MS: Final = Directive(
    "ts-ignore-max-time-diff",
    Integer(0, LATEST_MS),
    "0",
    "Ignore a sample at most so many milliseconds after the last one, if its value differs by at"
    " most ts-ignore-max-val-diff.",
)
IGNORED_VALUE: Final = Directive(
    "ts-ignore-max-val-diff",
    Distance(),
    "0",
    "Largest difference between the value of an ignored sample and the last value.",
)
THREADS: Final = Directive(
    "ts-num-threads", Integer(1, 16), "3", "Threads for queries of many series in a cluster.", "fixed accepted"
)

DIRECTIVES: Final = [
    POLICY,
    RETENTION,
    ENCODING,
    CHUNK_BYTES,
    COMPACTION,
    IGNORED_MS,
    IGNORED_VALUE,
    THREADS,
    Directive("ts-libmr-protocol", Text(), "internal", "Protocol between the shards of Redis.", "accepted"),
    Directive("ts-topology-events", Flag(), "yes", "How the module of Redis learns of a cluster's nodes.", "accepted"),
]
