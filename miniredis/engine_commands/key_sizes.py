"""INFO keysizes: histograms of key sizes for each type.

The sizes are counted when INFO is called, so writes cost nothing more.  In a large database only a sample is counted
(keyspace/samples.py), and the result is extrapolated.
"""

from typing import Final

from miniredis.keyspace.database import Database
from miniredis.keyspace.samples import Purpose, Sample, Samples

#: Approximate number of keys that are counted in a database.
MAX_KEYS: Final = 4000
#: The types in INFO's order, and the names of their fields.
TYPES: Final = [
    (b"string", "strings_sizes"),
    (b"list", "lists_items"),
    (b"set", "sets_items"),
    (b"zset", "zsets_items"),
    (b"hash", "hashes_items"),
]
TYPES_BY_MEMORY: Final = [
    (b"list", "lists_sizes"),
    (b"set", "sets_sizes"),
    (b"zset", "zsets_sizes"),
    (b"hash", "hashes_sizes"),
]


def bucket_name(number: int) -> str:
    """The smallest size with this many binary digits: 0, 1, 2, ... 512, 1K, ... 1M."""
    if number == 0:
        return "0"
    size = 1 << (number - 1)
    for unit in ("", "K", "M", "G"):
        if size < 1024:
            return f"{size}{unit}"
        size >>= 10
    return f"{size}T"


def count_sizes(sample: Sample, type_name: bytes, keys: int) -> dict[int, int]:
    """Bucket -> number of values of a type, in ascending order, in a database with so many keys."""
    found: dict[int, int] = {}
    for number, count in enumerate(sample.counts.get(type_name, [])):
        if count > 0:
            found[number] = count if keys == sample.keys else max((2 * count * keys // sample.keys + 1) // 2, 1)
    return found


def size_fields(databases: list[Database], samples: Samples, with_memory: bool) -> list[tuple[str, object]]:
    """The lines of INFO keysizes; `with_memory` adds those with the memory of collections."""
    fields: list[tuple[str, object]] = []
    for database in databases:
        if database.size() > 0:
            fields += _lines(database, samples.of(database, MAX_KEYS, Purpose.ELEMENT_COUNTS), TYPES)
            if with_memory:
                fields += _lines(database, samples.of(database, MAX_KEYS, Purpose.MEMORY_SIZES), TYPES_BY_MEMORY)
    return fields


def _lines(database: Database, sample: Sample, types: list[tuple[bytes, str]]) -> list[tuple[str, object]]:
    lines: list[tuple[str, object]] = []
    for name, title in types:
        if name not in sample.counts:
            continue
        counts = count_sizes(sample, name, database.size())
        if counts:
            shown = ",".join([f"{bucket_name(number)}={count}" for number, count in counts.items()])
            lines.append((f"db{database.index}_distrib_{title}", shown))
    return lines
