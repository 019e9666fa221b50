"""INFO keysizes: histograms of key sizes for each type.

The sizes are counted when INFO is called, so writes cost nothing more.  In a large database only a sample is counted,
the keys with the lowest hashes, and the result is extrapolated.
"""

from __future__ import annotations

from typing import Final

from miniredis.datatypes.value import Value
from miniredis.keyspace.database import Database

#: Approximate number of keys that are counted in a database.
MAX_KEYS: Final = 4000
#: The types in INFO's order, and the names of their fields.
TYPES: Final = (
    (b"string", "strings_sizes"),
    (b"list", "lists_items"),
    (b"set", "sets_items"),
    (b"zset", "zsets_items"),
    (b"hash", "hashes_items"),
)
TYPES_BY_MEMORY: Final = (
    (b"list", "lists_sizes"),
    (b"set", "sets_sizes"),
    (b"zset", "zsets_sizes"),
    (b"hash", "hashes_sizes"),
)


def bucket(size: int) -> int:
    """The bucket of a size: 0 for size 0, otherwise the number of its binary digits."""
    return size.bit_length()


def bucket_name(number: int) -> str:
    """The smallest size in a bucket: 0, 1, 2, ... 512, 1K, ... 1M."""
    if number == 0:
        return "0"
    size = 1 << (number - 1)
    for unit in ("", "K", "M", "G"):
        if size < 1024:
            return f"{size}{unit}"
        size >>= 10
    return f"{size}T"


def count_sizes(database: Database, by_memory: bool) -> dict[bytes, dict[int, int]]:
    """Type -> bucket -> number of keys.  `by_memory` counts the bytes of collections instead of their elements."""
    found: dict[bytes, dict[int, int]] = {name: {} for name, _ in TYPES}
    keys = database.table
    seen = 0
    for place in range(keys.shard_count()):
        if keys.is_repeated(place):
            continue
        for _, value in keys.shard(place).pairs():
            seen += 1
            if isinstance(value, Value):
                counts = found.get(value.type_name())
                size = value.memory() if by_memory else value.size()
            else:
                assert isinstance(value, (bytes, bytearray))
                counts = found[b"string"]
                size = len(value)
            if counts is not None:
                number = bucket(size)
                counts[number] = counts.get(number, 0) + 1
        if seen >= MAX_KEYS:
            break
    total = keys.size()
    if seen < total:
        for counts in found.values():
            for number in counts:
                counts[number] = max(round(counts[number] * total / seen), 1)
    return found


def size_fields(databases: list[Database], with_memory: bool) -> list[tuple[str, object]]:
    """The lines of INFO keysizes; `with_memory` adds those with the memory of collections."""
    fields: list[tuple[str, object]] = []
    for database in databases:
        if database.size() == 0:
            continue
        fields += _lines(database, TYPES, by_memory=False)
        if with_memory:
            fields += _lines(database, TYPES_BY_MEMORY, by_memory=True)
    return fields


def _lines(database: Database, types: tuple[tuple[bytes, str], ...], by_memory: bool) -> list[tuple[str, object]]:
    counts = count_sizes(database, by_memory)
    return [
        (
            f"db{database.index}_distrib_{title}",
            ",".join([f"{bucket_name(number)}={count}" for number, count in sorted(counts[name].items())]),
        )
        for name, title in types
        if counts[name]
    ]
