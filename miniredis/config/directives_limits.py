"""Directives that limit what clients and data may use: connections, buffers, memory."""

from typing import Final

from miniredis.config.directive import Directive, DirectiveGroup
from miniredis.config.structured import OutputLimits
from miniredis.config.values import INT_MAX, LONG_MAX, UINT_MAX, ULONG_MAX, Choice, Flag, Integer, Memory, Words

_COUNT: Final = Integer(0, INT_MAX)
_LONG_COUNT: Final = Integer(0, LONG_MAX)
_YES_NO: Final = Flag()
_VALKEY_9_2: Final = "accepted valkey recent"

CLIENTS: Final = DirectiveGroup(
    "Clients",
    "Limits for clients, so that one of them cannot exhaust the server.",
    [
        Directive("maxclients", Integer(1, UINT_MAX), "10000", "Most clients connected at the same time."),
        Directive(
            "maxclients-reserved", Integer(0, UINT_MAX), "0", "Connections kept free for priority-subnets.", _VALKEY_9_2
        ),
        Directive("priority-subnets", Words("subnet ..."), "", "Networks whose clients come first.", _VALKEY_9_2),
        Directive(
            "priority-preemptive-poll-interval-us",
            _COUNT,
            "2000",
            "Microseconds after which connections with priority are served again.",
            _VALKEY_9_2,
        ),
        Directive(
            "client-output-buffer-limit",
            OutputLimits(),
            "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60",
            "Disconnect a client whose unsent replies exceed its class's hard limit, or the soft limit"
            " for so many seconds.",
        ),
        Directive(
            "client-query-buffer-limit",
            Memory(1024 * 1024, LONG_MAX),
            "1073741824",
            "Most bytes of an incomplete request.",
        ),
        Directive(
            "proto-max-bulk-len",
            Memory(1024 * 1024, LONG_MAX),
            "536870912",
            "Most bytes in a single argument of a request.",
        ),
        Directive(
            "maxmemory-clients",
            Memory(0, ULONG_MAX, percent=True),
            "0",
            "Most memory for all clients together, in bytes or as a percentage of maxmemory; 0 for no limit.",
        ),
        Directive(
            "tracking-table-max-keys",
            _LONG_COUNT,
            "1000000",
            "Most keys tracked for client-side caching; 0 for no limit.",
        ),
    ],
)

MEMORY: Final = DirectiveGroup(
    "Memory",
    "When the data reaches maxmemory, keys are evicted as maxmemory-policy says.",
    [
        Directive(
            "key-memory-histograms", _YES_NO, "no", "Add histograms of the memory of collections to INFO keysizes."
        ),
        Directive("maxmemory", Memory(0, LONG_MAX), "0", "Most memory for the data; 0 for no limit."),
        Directive(
            "hot-memory",
            Memory(0, LONG_MAX),
            "0",
            "Most memory for values; the least used stay only in the append-only file. 0 for no limit.",
            "own",
        ),
        Directive(
            "maxdisk",
            Memory(0, LONG_MAX),
            "0",
            "Most bytes of data in the append-only file, kept by maxmemory-policy; 0 for no limit.",
            "own",
        ),
        Directive(
            "maxmemory-policy",
            Choice(
                [
                    b"volatile-lru",
                    b"volatile-lfu",
                    b"volatile-random",
                    b"volatile-ttl",
                    b"volatile-lrm",
                    b"allkeys-lru",
                    b"allkeys-lfu",
                    b"allkeys-random",
                    b"allkeys-lrm",
                    b"noeviction",
                ],
                form="noeviction|allkeys-(lru|lrm|lfu|random)|volatile-(lru|lrm|lfu|random|ttl)",
            ),
            "noeviction",
            "Which keys are evicted: all or those with an expiry; by last use, last change, frequency,"
            " expiry or at random.",
        ),
        Directive("maxmemory-samples", Integer(1, INT_MAX), "5", "Keys that are compared to choose the one to evict."),
        Directive("maxmemory-eviction-tenacity", Integer(0, 100), "10", "How much time eviction may take.", "accepted"),
        Directive("lfu-log-factor", _COUNT, "10", "How slowly the access counter of a key grows (lfu policies)."),
        Directive(
            "lfu-decay-time",
            _COUNT,
            "1",
            "Minutes after which the access counter of an unused key decreases by one (lfu policies).",
        ),
        Directive("active-expire-effort", Integer(1, 10), "1", "How much time is spent searching for expired keys."),
        Directive("lazyfree-lazy-eviction", _YES_NO, "no", "Free evicted values in steps: always so here.", "accepted"),
        Directive("lazyfree-lazy-expire", _YES_NO, "no", "Free expired values in steps: always so here.", "accepted"),
        Directive(
            "lazyfree-lazy-server-del", _YES_NO, "no", "Free overwritten values in steps: always so here.", "accepted"
        ),
        Directive("lazyfree-lazy-user-del", _YES_NO, "no", "Make DEL behave like UNLINK: always so here.", "accepted"),
        Directive(
            "lazyfree-lazy-user-flush",
            _YES_NO,
            "no",
            "Make FLUSHALL and FLUSHDB behave like ASYNC if neither ASYNC nor SYNC is given.",
        ),
        Directive(
            "lazyexpire-nested-arbitrary-keys",
            _YES_NO,
            "yes",
            "Let SCAN and RANDOMKEY delete expired keys within a transaction or script.",
            "hidden accepted recent",
        ),
        Directive(
            "maxmemory-scripts",
            Memory(0, ULONG_MAX, percent=True),
            "0",
            "Most memory for the scripts of EVAL.",
            _VALKEY_9_2,
        ),
        Directive("hotkeys-top-k", Integer(0, 1000), "0", "Hot keys that are tracked all the time.", _VALKEY_9_2),
        Directive("hotkeys-sampling-percentage", Integer(1, 100), "1", "Accesses sampled for hot keys.", _VALKEY_9_2),
        Directive("hotkeys-window-seconds", Integer(1, 300), "1", "Time over which hot keys are counted.", _VALKEY_9_2),
        Directive("stream-stats", _YES_NO, "no", "Add histograms of streams to INFO.", "accepted recent"),
        Directive("activerehashing", _YES_NO, "yes", "Rehash tables in idle time.", "accepted"),
        Directive("defrag-after-deletions", _YES_NO, "yes", "Defragment after data was deleted or replaced.", "own"),
        Directive("activedefrag", _YES_NO, "no", "Defragment memory whenever the next two thresholds are exceeded."),
        Directive(
            "active-defrag-ignore-bytes",
            Memory(1, LONG_MAX),
            "104857600",
            "Fragmented bytes at which defragmentation starts.",
        ),
        Directive(
            "active-defrag-threshold-lower",
            Integer(0, 1000),
            "10",
            "Percentage of fragmentation at which defragmentation starts.",
        ),
        Directive(
            "active-defrag-threshold-upper",
            Integer(0, 1000),
            "100",
            "Percentage of fragmentation at which defragmentation uses its full effort.",
            "accepted",
        ),
        Directive(
            "active-defrag-cycle-min",
            Integer(1, 99),
            "1",
            "Least percentage of CPU time for defragmentation.",
            "accepted",
        ),
        Directive(
            "active-defrag-cycle-max",
            Integer(1, 99),
            "25",
            "Most percentage of CPU time for defragmentation.",
        ),
        Directive(
            "active-defrag-cycle-us",
            Integer(0, 100000),
            "500",
            "Microseconds of one step of defragmentation.",
            "accepted valkey",
        ),
        Directive(
            "active-defrag-max-scan-fields",
            Integer(1, LONG_MAX),
            "1000",
            "Most fields of a collection that one step of defragmentation scans.",
            "accepted",
        ),
        Directive("jemalloc-bg-thread", _YES_NO, "yes", "Let jemalloc free memory in a background thread.", "accepted"),
    ],
)

GROUPS: Final = [CLIENTS, MEMORY]
