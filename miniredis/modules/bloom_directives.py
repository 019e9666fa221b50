"""Directives of Bloom and cuckoo filters, separate from their code because CONFIG needs them before that is imported.

The names are those of Redis 8; names with `bloom-` are those of Valkey, and other names with a dot are our own.
"""

from typing import Final

from miniredis.config.directive import Directive
from miniredis.config.values import Fraction, Integer

MAX_CAPACITY: Final = 1 << 30
MAX_EXPANSION: Final = 32768
MAX_BUCKET_SIZE: Final = 255
MAX_ITERATIONS: Final = 65535

MAX_BYTES: Final = Directive(
    "bf.max-filter-bytes",
    Integer(1024, 1 << 34),
    str(128 << 20),
    "The most memory, in bytes, that one Bloom or cuckoo filter may use.",
    "own",
    aliases=["bf.bloom-memory-usage-limit"],
)
ERROR_RATE: Final = Directive(
    "bf-error-rate",
    Fraction(),
    "0.01",
    "False positive rate of a Bloom filter that BF.ADD creates.",
    aliases=["bf.error-rate", "bf.bloom-fp-rate"],
)
INITIAL_CAPACITY: Final = Directive(
    "bf-initial-size",
    Integer(1, MAX_CAPACITY),
    "100",
    "Capacity of a Bloom filter that BF.ADD creates.",
    aliases=["bf.initial-size", "bf.bloom-capacity"],
)
EXPANSION: Final = Directive(
    "bf-expansion-factor",
    Integer(0, MAX_EXPANSION),
    "2",
    "Size of the next sub-filter of a full Bloom filter, as a multiple of the last one.",
    aliases=["bf.bloom-expansion"],
)
CUCKOO_BUCKET_SIZE: Final = Directive(
    "cf-bucket-size", Integer(1, MAX_BUCKET_SIZE), "2", "Items in each bucket of a cuckoo filter that CF.ADD creates."
)
CUCKOO_CAPACITY: Final = Directive(
    "cf-initial-size", Integer(2, MAX_CAPACITY), "1024", "Capacity of a cuckoo filter that CF.ADD creates."
)
CUCKOO_ITERATIONS: Final = Directive(
    "cf-max-iterations",
    Integer(1, MAX_ITERATIONS),
    "20",
    "How many items a cuckoo filter moves to make room for a new one before it adds a sub-filter.",
)
CUCKOO_EXPANSION: Final = Directive(
    "cf-expansion-factor",
    Integer(0, MAX_EXPANSION),
    "1",
    "Size of the next sub-filter of a full cuckoo filter, as a multiple of the last one.",
)
CUCKOO_EXPANSIONS: Final = Directive(
    "cf-max-expansions", Integer(1, 65536), "32", "Number of sub-filters at which a cuckoo filter refuses new items."
)

DIRECTIVES: Final = [
    MAX_BYTES,
    ERROR_RATE,
    INITIAL_CAPACITY,
    EXPANSION,
    CUCKOO_BUCKET_SIZE,
    CUCKOO_CAPACITY,
    CUCKOO_ITERATIONS,
    CUCKOO_EXPANSION,
    CUCKOO_EXPANSIONS,
]
