"""Directives of Redis 8's search that have no effect here; they are accepted so that its configuration files work.

The limits of their numbers are not checked.
"""

from typing import Final

from miniredis.config.directive import Directive
from miniredis.config.values import LONG_MAX, Choice, Integer, Kind, Text

#: Arguments of the module and FT.CONFIG use other words than `yes` and `no`.
SWITCH: Final = Choice([b"yes", b"no"], {b"true": b"yes", b"false": b"no", b"1": b"yes", b"0": b"no"})

#: What the directives are about -> their names without `search-`, and their defaults.
DEFAULTS: Final = {
    "Threads of Redis's search; here long queries run in steps between other commands.": (
        "workers=0 min-operation-workers=4 workers-priority-bias-threshold=1 threads=20 io-threads=1"
        " tiered-hnsw-buffer-limit=1024 _free-resource-on-thread=yes _max-foreground-timeout-limit=60000"
        " _fallback-to-main-thread-when-block-client-unavailable=yes concurrent-write-mode=no index-threads=8"
    ),
    "Pauses of Redis's background indexing; here it runs in steps of limited time.": (
        "bg-index-sleep-gap=100 bg-index-sleep-duration-us=1 indexer-yield-every-ops=1000 _bg-index-mem-pct-thr=100"
        " _bg-index-oom-pause-time=0"
    ),
    "The garbage collector of Redis's indexes.": (
        "no-gc=no gc-scan-size=100 fork-gc-clean-threshold=100 fork-gc-retry-interval=5 fork-gc-run-interval=30"
        " fork-gc-sleep-before-exit=0 fork-gc-clean-numeric-empty-nodes=yes"
    ),
    "Data structures of Redis's indexes and queries.": (
        "max-doctablesize=1000000 no-mem-pools=no raw-docid-encoding=no partial-indexed-docs=no vss-max-resize=0"
        " union-iterator-heap=20 _numeric-compress=no _numeric-ranges-parents=0 monitor-expiration=yes"
        " _prioritize-intersect-union-children=no"
    ),
    "Connections between the shards of Redis's search.": (
        "conn-per-shard=0 connect-timeout=10000 cursor-reply-threshold=1 topology-validation-timeout=30000"
        " _min-trim-delay-ms=2000 _max-trim-delay-ms=5000 _trimming-state-check-delay-ms=100"
    ),
    "Indexes on disk; here all are in memory.": (
        "disk-buffer-percentage=20 disk-drop-read-cache=no disk-max-open-files=1024 disk-use-direct-reads=no"
        " _simulate-in-flex=no"
    ),
    "Files that extend Redis's search.": "ext-load= friso-ini=",
    "Experiments of Redis's search.": "enable-unstable-features=no",
}


def _kind_of(default: str) -> Kind:
    if default in ("yes", "no"):
        return SWITCH
    return Integer(0, LONG_MAX) if default.isdigit() else Text()


WITHOUT_EFFECT: Final = [
    Directive(f"search-{name}", _kind_of(default), default, summary, "accepted")
    for summary, words in DEFAULTS.items()
    for name, default in (word.split("=") for word in words.split())
]
