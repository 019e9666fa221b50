"""Commands for arrays: sparse sequences of strings with 64-bit indexes, or rings of the newest elements.

ARGREP and AROP, which search elements and compute with them, are in array_search.py.
"""

from typing import Final

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.key_specs import DELETE_KEY, READ_KEY, UPDATE_KEY
from miniredis.datatypes.arrays import MAX_INDEX, NO_CURSOR, SLICE_SIZE, ArrayValue
from miniredis.keyspace.effects import NOTIFY_ARRAY
from miniredis.resp.errors import error, syntax_error, wrong_number_of_arguments, wrong_type
from miniredis.resp.numbers import INT64_MAX, parse_int64, parse_uint64
from miniredis.resp.replies import BigNumber, MapReply

group = CommandGroup("array")

#: The longest reply that may contain empty places.
MAX_PLACES: Final = 1_000_000


def read_array(ctx: Context, key: bytes) -> ArrayValue | None:
    """The array at `key` for a command that only reads; counts a hit or a miss."""
    value = ctx.db.lookup(key)
    if value is None or isinstance(value, ArrayValue):
        return value
    raise wrong_type()


def _write_array(ctx: Context, key: bytes) -> ArrayValue | None:
    value = ctx.db.lookup_write(key)
    if value is None or isinstance(value, ArrayValue):
        return value
    raise wrong_type()


def _store(ctx: Context, key: bytes, found: ArrayValue | None, value: ArrayValue, event: bytes, changes: int) -> None:
    """Report the change of an array; `found` is what the key had."""
    if value is not found:
        ctx.db.put(key, value)
    ctx.changed(NOTIFY_ARRAY, event, key)
    ctx.dirty(changes - 1)


def parse_index(argument: bytes) -> int:
    index = parse_int64(argument)  # the usual spelling, which is parsed faster
    if index is not None and index >= 0:
        return index
    index = parse_uint64(argument)
    if index is None or index > MAX_INDEX:
        raise error(b"invalid array index")
    return index


def index_reply(index: int) -> object:
    """An integer of RESP has a sign, so it lacks the upper half of the indexes."""
    return index if index <= INT64_MAX else BigNumber(b"%d" % index)


def _parse_indexes(argv: list[bytes], step: int) -> list[int]:
    return [parse_index(argv[at]) for at in range(2, len(argv)) if at % step == 0]


def parse_limit(argument: bytes) -> int:
    limit = parse_int(argument)
    if limit <= 0:
        raise error(b"LIMIT must be positive")
    return limit


@group.command(
    "ARGET",
    flags="readonly fast",
    keys=READ_KEY,
    since="8.8.0",
    summary="Returns the element at an index of an array.",
    syntax="key index",
    reply="text?",
)
def arget(ctx: Context, argv: list[bytes]) -> object:
    value = read_array(ctx, argv[1])
    index = parse_index(argv[2])
    return None if value is None else value.get(index)


@group.command(
    "ARMGET",
    flags="readonly fast",
    keys=READ_KEY,
    since="8.8.0",
    complexity="O(N) where N is the number of indexes",
    summary="Returns the elements at several indexes of an array.",
    syntax="key index [index ...]",
    reply="texts?",
)
def armget(ctx: Context, argv: list[bytes]) -> object:
    value = read_array(ctx, argv[1])
    indexes = _parse_indexes(argv, 1)
    return [None if value is None else value.get(index) for index in indexes]


@group.command(
    "ARGETRANGE",
    flags="readonly",
    keys=READ_KEY,
    since="8.8.0",
    complexity="O(N) where N is the length of the range",
    summary="Returns the elements of a range, with null for empty places.",
    syntax="key start:string end:string",
    reply="texts?",
)
def argetrange(ctx: Context, argv: list[bytes]) -> object:
    start, end = _parse_indexes(argv, 1)
    value = read_array(ctx, argv[1])
    low, high = min(start, end), max(start, end)
    if high - low >= MAX_PLACES:
        raise error(b"range exceeds maximum of %d items" % MAX_PLACES)
    found: list[bytes | None] = [None] * (high - low + 1)
    if value is not None:
        for number in value.slices_between(low, high):
            for index, element in value.items_of(number, low, high):
                found[index - low] = element
    if start > end:
        found.reverse()
    return found


@group.command(
    "ARSCAN",
    flags="readonly",
    keys=READ_KEY,
    since="8.8.0",
    complexity="O(N) where N is the number of elements in the range",
    summary="Returns the elements of a range with their indexes.",
    syntax="key start:string end:string [LIMIT limit]",
    reply="list",
)
def arscan(ctx: Context, argv: list[bytes]) -> object:
    start, end = parse_index(argv[2]), parse_index(argv[3])
    limit = -1
    if len(argv) == 6:
        if argv[4].upper() != b"LIMIT":
            raise syntax_error()
        limit = parse_limit(argv[5])
    elif len(argv) != 4:
        raise wrong_number_of_arguments(b"arscan")
    value = read_array(ctx, argv[1])
    found: list[object] = []
    if value is not None:
        for run in value.runs(start, end):
            for index, element in run:
                if len(found) == limit:
                    return found
                found.append([index_reply(index), element])
    return found


@group.command(
    "ARSET",
    flags="write denyoom fast",
    keys=UPDATE_KEY,
    since="8.8.0",
    complexity="O(N) where N is the number of values",
    summary="Stores values at consecutive indexes of an array; returns how many of them were empty.",
    syntax="key index value [value ...]",
    reply="int",
)
def arset(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    index = parse_index(argv[2])
    if index + len(argv) - 4 > MAX_INDEX:
        raise error(b"array index overflow")
    found = _write_array(ctx, key)
    value = found or ArrayValue()
    filled = 0
    for at in range(3, len(argv)):
        if value.put(index + at - 3, argv[at]):
            filled += 1
    _store(ctx, key, found, value, b"arset", len(argv) - 3)
    return filled


@group.command(
    "ARMSET",
    flags="write denyoom fast",
    keys=UPDATE_KEY,
    since="8.8.0",
    complexity="O(N) where N is the number of values",
    summary="Stores values at indexes of an array; returns how many of them were empty.",
    syntax="key index value [index value ...]",
    reply="int",
)
def armset(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    if len(argv) % 2:
        raise wrong_number_of_arguments(b"armset")
    indexes = _parse_indexes(argv, 2)
    found = _write_array(ctx, key)
    value = found or ArrayValue()
    filled = 0
    for place, index in enumerate(indexes):
        if value.put(index, argv[3 + 2 * place]):
            filled += 1
    _store(ctx, key, found, value, b"armset", len(indexes))
    return filled


def _removed(ctx: Context, key: bytes, value: ArrayValue, event: bytes, count: int) -> int:
    """Report the removal of `count` elements, and delete the array if it is empty."""
    if count:
        ctx.changed(NOTIFY_ARRAY, event, key)
        ctx.dirty(count - 1)
        if value.size() == 0:
            ctx.remove_empty(key)
    return count


@group.command(
    "ARDEL",
    flags="write fast",
    keys=DELETE_KEY,
    since="8.8.0",
    complexity="O(N) where N is the number of indexes",
    summary="Removes the elements at some indexes of an array.",
    syntax="key index [index ...]",
    reply="int",
)
def ardel(ctx: Context, argv: list[bytes]) -> object:
    indexes = _parse_indexes(argv, 1)
    value = _write_array(ctx, argv[1])
    if value is None:
        return 0
    count = 0
    for index in indexes:
        if value.remove(index):
            count += 1
    return _removed(ctx, argv[1], value, b"ardel", count)


@group.command(
    "ARDELRANGE",
    flags="write",
    keys=DELETE_KEY,
    since="8.8.0",
    complexity="O(N) where N is the number of elements in the ranges",
    summary="Removes the elements of one or more ranges of an array.",
    syntax="key start:string end:string [start:string end:string ...]",
    reply="int",
)
def ardelrange(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) % 2:
        raise wrong_number_of_arguments(b"ardelrange")
    bounds = _parse_indexes(argv, 1)
    value = _write_array(ctx, argv[1])
    if value is None:
        return 0
    count = 0
    for at in range(0, len(bounds), 2):
        count += value.remove_range(min(bounds[at], bounds[at + 1]), max(bounds[at], bounds[at + 1]))
    return _removed(ctx, argv[1], value, b"ardelrange", count)


@group.command(
    "ARLEN",
    flags="readonly fast",
    keys=READ_KEY,
    since="8.8.0",
    summary="Returns one more than the highest index that has an element.",
    syntax="key",
    reply="int",
)
def arlen(ctx: Context, argv: list[bytes]) -> object:
    value = read_array(ctx, argv[1])
    return 0 if value is None else index_reply(value.length())


@group.command(
    "ARCOUNT",
    flags="readonly fast",
    keys=READ_KEY,
    since="8.8.0",
    summary="Returns the number of elements of an array.",
    syntax="key",
    reply="int",
)
def arcount(ctx: Context, argv: list[bytes]) -> object:
    value = read_array(ctx, argv[1])
    return 0 if value is None else value.size()


@group.command(
    "ARINSERT",
    flags="write denyoom fast",
    keys=UPDATE_KEY,
    since="8.8.0",
    complexity="O(N) where N is the number of values",
    summary="Stores values after the one inserted last; returns the index of the last value.",
    syntax="key value [value ...]",
    reply="int",
)
def arinsert(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    found = _write_array(ctx, key)
    value = found or ArrayValue()
    index = value.next_cursor()
    if index + len(argv) - 3 > MAX_INDEX:
        raise error(b"insert index overflow")
    for at in range(2, len(argv)):
        value.put(index + at - 2, argv[at])
    value.cursor = index + len(argv) - 3
    _store(ctx, key, found, value, b"arinsert", len(argv) - 2)
    return index_reply(value.cursor)


@group.command(
    "ARRING",
    flags="write denyoom",
    keys=UPDATE_KEY,
    since="8.8.0",
    complexity="O(N) where N is the number of values; O(N+M) where a ring of M elements changes its size",
    summary="Stores values in a ring of a given size, where they replace the oldest; returns the index of the last.",
    syntax="key size:integer value [value ...]",
    reply="int",
)
def arring(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    size = parse_int64(argv[2])
    if size is None:
        raise error(b"invalid size")
    if size <= 0:
        raise error(b"size must be positive")
    found = _write_array(ctx, key)
    value = (found or ArrayValue()).resized_ring(size)
    for at in range(3, len(argv)):
        value.cursor = value.next_cursor() % size
        value.put(value.cursor, argv[at])
    _store(ctx, key, found, value, b"arring", len(argv) - 3)
    return value.cursor


@group.command(
    "ARNEXT",
    flags="readonly fast",
    keys=READ_KEY,
    since="8.8.0",
    summary="Returns the index at which ARINSERT stores the next value.",
    syntax="key",
    reply="int?",
)
def arnext(ctx: Context, argv: list[bytes]) -> object:
    value = read_array(ctx, argv[1])
    if value is None:
        return 0
    return None if value.cursor == MAX_INDEX else index_reply(value.next_cursor())


@group.command(
    "ARSEEK",
    flags="write fast",
    keys=UPDATE_KEY,
    since="8.8.0",
    summary="Sets the index at which ARINSERT stores the next value.",
    syntax="key index",
    reply="int",
)
def arseek(ctx: Context, argv: list[bytes]) -> object:
    index = parse_uint64(argv[2])  # one more than the highest index is valid: nothing can be inserted after it
    if index is None:
        raise error(b"invalid array index")
    value = _write_array(ctx, argv[1])
    if value is None:
        return 0
    value.cursor = index - 1
    ctx.changed(NOTIFY_ARRAY, b"arseek", argv[1])
    return 1


@group.command(
    "ARLASTITEMS",
    flags="readonly",
    keys=READ_KEY,
    since="8.8.0",
    complexity="O(N) where N is the number of places",
    summary="Returns the elements inserted last, with null for empty places.",
    syntax="key count [REV]",
    reply="texts?",
)
def arlastitems(ctx: Context, argv: list[bytes]) -> object:
    count = parse_int64(argv[2])
    if count is None:
        raise error(b"invalid COUNT")
    if count <= 0:
        return []
    if len(argv) > 4:
        raise wrong_number_of_arguments(b"arlastitems")
    if len(argv) == 4 and argv[3].upper() != b"REV":
        raise syntax_error()
    value = read_array(ctx, argv[1])
    if value is None:
        return []
    length = value.length()
    count = min(count, length)
    if count > value.size() and count > MAX_PLACES:
        raise error(b"count exceeds maximum of %d items" % MAX_PLACES)
    index = length - 1 if value.cursor == NO_CURSOR or value.cursor >= length else value.cursor
    found: list[bytes | None] = []
    for _ in range(count):
        found.append(value.get(index))
        index = length - 1 if index == 0 else index - 1
    if len(argv) == 3:
        found.reverse()
    return found


@group.command(
    "ARINFO",
    flags="readonly",
    keys=READ_KEY,
    since="8.8.0",
    complexity="O(1), with FULL O(N) where N is the number of slices",
    summary="Returns how an array is stored.",
    syntax="key [FULL]",
    reply="mapping-any",
)
def arinfo(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 3 or (len(argv) == 3 and argv[2].upper() != b"FULL"):
        raise syntax_error()
    value = read_array(ctx, argv[1])
    if value is None:
        raise error(b"no such key")
    places, directories = value.directory_sizes()
    fields: list[object] = [
        b"count", value.size(),
        b"len", index_reply(value.length()),
        b"next-insert-index", 0 if value.cursor == MAX_INDEX else index_reply(value.next_cursor()),
        b"slices", value.slice_total(),
        b"directory-size", places,
        b"super-dir-entries", directories,
        b"slice-size", SLICE_SIZE,
    ]  # fmt: skip
    if len(argv) == 3:
        dense, elements, sparse = value.slice_counts()
        fields += [
            b"dense-slices", dense,
            b"sparse-slices", sparse,
            b"avg-dense-size", float(SLICE_SIZE) if dense else 0.0,
            b"avg-dense-fill", elements / (dense * SLICE_SIZE) if dense else 0.0,
            b"avg-sparse-size", (value.size() - elements) / sparse if sparse else 0.0,
        ]  # fmt: skip
    return MapReply(fields)
