"""Shards: the small hash tables that a `Table` consists of, each with dozens of pairs, in Python and in C.

The C version (native/datatypes/shards.c) is used if it was built.  It needs 22 bytes per pair and touches four cache
lines for a look-up; a dict needs 40 bytes and touches five or six.  The tests compare both versions.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final, Protocol, cast

from miniredis.native import from_native
from miniredis.resp.bytework import encode_bulk

#: The bits of a key's hash that are its position in a table.
POSITION_BITS: Final = 48
POSITION_MASK: Final = (1 << POSITION_BITS) - 1
#: A scan orders keys by their *scan position*, which lacks the lowest bits: C stores the others with each key.
LOW_BITS: Final = 16
#: A shard has at most this many keys, unless their hashes are almost equal.
RANKS: Final = 63
#: The number of keys that the C version draws, or prefetches, at once.
FETCHED: Final = 64
WORD: Final = (1 << 64) - 1
#: What `shard_set` returns for a key that had a value: whether that was `bytes` or anything else.
REPLACED_BYTES: Final = -1
REPLACED_OBJECT: Final = -2


class Shard(Protocol):
    """Maps byte strings to objects, without an order; a value cannot be None."""

    def __len__(self) -> int: ...

    def __iter__(self) -> Iterator[bytes]:
        """Iterate over the keys; the shard must not change meanwhile."""

    def pairs(self) -> list[tuple[bytes, object]]:
        """A list of the present keys and values."""

    def take(self, key: bytes) -> object:
        """Remove a key and return its value, or None."""

    def clone(self) -> Shard:
        """A copy with the same values."""

    def absorb(self, other: Shard) -> None:
        """Add all pairs of another shard."""

    def key_at(self, rank: int) -> bytes:
        """The key with this rank, from 0 on; each key has a different one.  Raises `IndexError`."""


class ShardInPython(dict[bytes, object]):
    """The version in Python."""

    def pairs(self) -> list[tuple[bytes, object]]:
        return list(self.items())

    def take(self, key: bytes) -> object:
        return self.pop(key, None)

    def clone(self) -> Shard:
        copied = ShardInPython()
        copied.update(self)
        return copied

    def absorb(self, other: Shard) -> None:
        self.update(other.pairs())

    def key_at(self, rank: int) -> bytes:
        if not 0 <= rank < len(self):
            raise IndexError("the shard has no such rank")
        return next(islice(self, rank, None))


def shard_get_in_python(directory: list[Shard], shift: int, key: bytes) -> object:
    """The value of `key` in its shard of `directory` (see datatypes/table.py), or None."""
    shard = directory[(hash(key) & POSITION_MASK) >> shift]
    assert isinstance(shard, dict)
    return shard.get(key)


def shard_set_in_python(directory: list[Shard], shift: int, key: bytes, value: object) -> int:
    """Store a value; return the previous number of keys in the shard if the key is new, else a REPLACED_ number."""
    shard = directory[(hash(key) & POSITION_MASK) >> shift]
    assert isinstance(shard, dict)
    old = shard.get(key)
    shard[key] = value
    if old is None:
        return len(shard) - 1
    return REPLACED_BYTES if type(old) is bytes else REPLACED_OBJECT


def shard_pop_in_python(directory: list[Shard], shift: int, key: bytes) -> object:
    """Remove a key and return its value, or None."""
    return directory[(hash(key) & POSITION_MASK) >> shift].take(key)


def shard_scan_in_python(shard: Shard, first: int, wanted: int, found: list[bytes]) -> int:
    """Append the `wanted` keys with the lowest scan positions from `first` on; return the next position, or 0 if no
    key follows.  Keys with the same position are appended together, because a cursor cannot point between them.
    """
    positions = {key: (hash(key) & POSITION_MASK) >> LOW_BITS for key in shard}
    ahead = sorted([position for position in positions.values() if position >= first])
    if not ahead:
        return 0
    last = ahead[min(wanted, len(ahead)) - 1]
    found.extend([key for key, position in positions.items() if first <= position <= last])
    return last + 1 if last < ahead[-1] else 0


def shard_lengths_in_python(shard: Shard, longest: int, counts: list[int], others: list[object]) -> int:
    """The length of all pairs that have a `bytes` value and at most `longest` bytes.

    Each of them adds 1 to `counts`, at the bit length of its value's length.  The other keys are appended to `others`,
    each followed by its value.
    """
    total = 0
    for key, value in shard.pairs():
        if isinstance(value, bytes) and len(key) + len(value) <= longest:
            counts[len(value).bit_length()] += 1
            total += len(key) + len(value)
        else:
            others += (key, value)
    return total


def shard_divide_in_python(shard: Shard, border: int, lower: Shard, upper: Shard) -> None:
    """Split a shard: move keys with a position below `border` to `lower`, the others to `upper`."""
    assert isinstance(shard, dict)
    assert isinstance(lower, dict)
    assert isinstance(upper, dict)
    for key, value in shard.pairs():
        if hash(key) & POSITION_MASK < border:
            lower[key] = value
        else:
            upper[key] = value
    shard.clear()


def append_pairs_in_python(directory: list[Shard], found: list[bytes], has_values: bool) -> None:
    """Append the keys of a directory to `found`; if `has_values`, each is followed by its value."""
    last: Shard | None = None
    for shard in directory:
        if shard is not last:
            last = shard
            for key, value in shard.pairs():
                found.append(key)
                if has_values:
                    found.append(cast(bytes, value))


def shard_prefixed_in_python(directory: list[Shard], prefix: bytes) -> list[bytes]:
    """The keys of a directory that begin with `prefix`."""
    keys: list[bytes] = []
    append_pairs_in_python(directory, keys, has_values=False)
    return [key for key in keys if key.startswith(prefix)]


#: Access records of keys, for the RDB file: directory and shift of their table, whether they are counters (LFU), the
#: present time, the time when recording began, and the minutes after which a counter decays; see keyspace/usage.py.
UseOfKeys = tuple[list[Shard], int, bool, int, int, int]


def shard_records_in_python(
    directory: list[Shard],
    place: int,
    expires: list[Shard],
    shift: int,
    compress: bool,
    most: int,
    others: list[tuple[bytes, object]],
    stream_type: int,
    access: UseOfKeys | None,
    limit: int = 0,
) -> tuple[bytes, int, int]:
    """Encode keys from `place` of the directory on for an RDB file; return the bytes, the next place, the number of
    keys.

    The C version encodes strings and common collections, about `most` bytes of them, without changing reference counts,
    so that a forked child keeps sharing their memory with the server.  `stream_type` is the type code for streams
    without groups.  Keys that it cannot encode are appended to `others`; this version appends all.  So are those
    beyond `limit` bytes of text, unless that is 0.
    """
    shard = directory[place]
    others.extend(shard.pairs())
    place += 1
    while place < len(directory) and directory[place] is shard:
        place += 1
    return b"", place, 0


def shard_collections_in_python(directory: list[Shard], place: int, most: int) -> tuple[list[object], int]:
    """About `most` values that are not strings, from `place` of the directory on, and the next place.

    The C version omits common collections, which every RDB version can store, without changing their reference counts.
    """
    found: list[object] = []
    while place < len(directory) and len(found) < most:
        if place == 0 or directory[place - 1] is not directory[place]:
            found.extend([value for _, value in directory[place].pairs() if not isinstance(value, (bytes, bytearray))])
        place += 1
    return found, place


def shard_choose_in_python(directory: list[Shard], shift: int, keys: list[bytes], wanted: bool) -> list[bytes]:
    """Those of `keys` that are in a table, or if `wanted` is false, those that are not."""
    return [key for key in keys if (shard_get_in_python(directory, shift, key) is not None) == wanted]


def shard_compare_in_python(directory: list[Shard], other: list[Shard], shift: int, wanted: bool) -> list[bytes]:
    """The keys of a directory that another table has too, or if `wanted` is false, those that it does not have."""
    found: list[bytes] = []
    append_pairs_in_python(directory, found, has_values=False)
    return shard_choose_in_python(other, shift, found, wanted)


def shard_find_in_python(directory: list[Shard], shift: int, words: list[bytes], first: int) -> list[object]:
    """The values of the keys words[first:]; None for those that are not in the table."""
    return [shard_get_in_python(directory, shift, word) for word in words[first:]]


def shard_store_in_python(
    directory: list[Shard], shift: int, keys: list[bytes], values: list[object], first: int, most: int
) -> tuple[int, int, bool]:
    """Store keys[first:] with their values until a new key is added to a shard that has `most` keys already.

    Returns the index after the last stored key, the number of new keys, and whether it stopped for that reason.
    """
    added = 0
    for at in range(first, len(keys)):
        before = shard_set_in_python(directory, shift, keys[at], values[at])
        added += before >= 0
        if before >= most:
            return at + 1, added, True
    return len(keys), added, False


def shard_fetch_in_python(directory: list[Shard], shift: int, requests: list[list[bytes]], word: int) -> None:
    """Prefetch the memory that looking up the word with this index of each request will read.

    Python cannot prefetch: do nothing.
    """


def shard_sample_in_python(
    directory: list[Shard], count: int, seed: int, is_unique: bool, has_values: bool
) -> list[object]:
    """Draw `count` random keys, all equally likely; if `has_values`, each is followed by its value.

    If `is_unique`, all are different; `count` must then be well below the number of keys.  A table with few keys for
    its number of shards may give fewer.
    """
    found: list[object] = []
    drawn: set[int] = set()
    ranks = len(directory) * RANKS
    left = count
    tries = FETCHED * (count + 16)
    while left > 0 and tries > 0:
        tries -= 1
        # The generator splitmix64.
        seed = (seed + 0x9E3779B97F4A7C15) & WORD
        number = ((seed ^ seed >> 30) * 0xBF58476D1CE4E5B9) & WORD
        number = ((number ^ number >> 27) * 0x94D049BB133111EB) & WORD
        number = (number ^ number >> 31) % ranks
        # Draw a place and a rank, all pairs equally likely, and draw again if the shard has no such rank.  A shard with
        # several places would be drawn too often, so only its first place counts.
        place = number // RANKS
        shard = directory[place]
        rank = number % RANKS
        if rank >= len(shard) or (place > 0 and directory[place - 1] is shard) or number in drawn:
            continue
        if is_unique:
            drawn.add(number)
        key = shard.key_at(rank)
        found.append(key)
        if has_values:
            found.append(shard_get_in_python([shard], POSITION_BITS, key))
        left -= 1
    return found


def shard_replies_in_python(directory: list[Shard], with_keys: bool, with_values: bool) -> list[bytes] | None:
    """Keys, values or both (alternating) as bulk strings for a reply, in pieces; None if a value is not `bytes`."""
    pieces: list[bytes] = []
    for place, shard in enumerate(directory):
        if place == 0 or directory[place - 1] is not shard:
            for key, value in shard.pairs():
                if with_keys:
                    pieces.append(encode_bulk(key))
                if with_values:
                    if not isinstance(value, bytes):
                        return None
                    pieces.append(encode_bulk(value))
    return [b"".join(pieces)]


new_shard: Final[Callable[[], Shard]] = from_native("shards", "Shard", ShardInPython)
shard_get: Final[Callable[[list[Shard], int, bytes], object]] = from_native("shards", "shard_get", shard_get_in_python)
shard_set: Final[Callable[[list[Shard], int, bytes, object], int]] = from_native(
    "shards", "shard_set", shard_set_in_python
)
shard_pop: Final[Callable[[list[Shard], int, bytes], object]] = from_native("shards", "shard_pop", shard_pop_in_python)
shard_scan: Final[Callable[[Shard, int, int, list[bytes]], int]] = from_native(
    "shards", "shard_scan", shard_scan_in_python
)
shard_lengths: Final[Callable[[Shard, int, list[int], list[object]], int]] = from_native(
    "shards", "shard_lengths", shard_lengths_in_python
)
shard_divide: Final[Callable[[Shard, int, Shard, Shard], None]] = from_native(
    "shards", "shard_divide", shard_divide_in_python
)
append_pairs: Final[Callable[[list[Shard], list[bytes], bool], None]] = from_native(
    "shards", "append_pairs", append_pairs_in_python
)
shard_prefixed: Final[Callable[[list[Shard], bytes], list[bytes]]] = from_native(
    "shards", "shard_prefixed", shard_prefixed_in_python
)
ShardRecords = Callable[
    [list[Shard], int, list[Shard], int, bool, int, list[tuple[bytes, object]], int, UseOfKeys | None, int],
    tuple[bytes, int, int],
]
shard_records: Final[ShardRecords] = from_native("shards", "shard_records", shard_records_in_python)
shard_find: Final[Callable[[list[Shard], int, list[bytes], int], list[object]]] = from_native(
    "shards", "shard_find", shard_find_in_python
)
shard_store: Final[Callable[[list[Shard], int, list[bytes], list[object], int, int], tuple[int, int, bool]]] = (
    from_native("shards", "shard_store", shard_store_in_python)
)
shard_fetch: Final[Callable[[list[Shard], int, list[list[bytes]], int], None]] = from_native(
    "shards", "shard_fetch", shard_fetch_in_python
)
shard_sample: Final[Callable[[list[Shard], int, int, bool, bool], list[object]]] = from_native(
    "shards", "shard_sample", shard_sample_in_python
)
shard_choose: Final[Callable[[list[Shard], int, list[bytes], bool], list[bytes]]] = from_native(
    "shards", "shard_choose", shard_choose_in_python
)
shard_compare: Final[Callable[[list[Shard], list[Shard], int, bool], list[bytes]]] = from_native(
    "shards", "shard_compare", shard_compare_in_python
)
shard_replies: Final[Callable[[list[Shard], bool, bool], list[bytes] | None]] = from_native(
    "shards", "shard_replies", shard_replies_in_python
)
shard_collections: Final[Callable[[list[Shard], int, int], tuple[list[object], int]]] = from_native(
    "shards", "shard_collections", shard_collections_in_python
)
#: (value, part, whether to compress, most) -> about `most` bytes of a collection as its codec encodes it, starting with
#: a part (0 is the first), and the next part (-1 at the end).  None for a value that only its codec can encode.
value_records: Final[Callable[[object, int, bool, int], tuple[bytes, int] | None] | None] = from_native(
    "shards", "value_records", None
)
#: See layouts.py.
learn_layout: Final[Callable[[str, object, dict[str, object]], None] | None] = from_native("shards", "learn", None)
#: (data, position, directory, shift, crowded, most, limits, least_ms, expiring) -> the next position, the number of
#: keys that were loaded from an RDB file into the shards, and a key whose shard already had `crowded` keys, or None.
#: Loading stops at a key that exists already, expires before `least_ms` or has an unusual value.  Keys that expire are
#: appended to `expiring`, each with its time.
LoadRecords = Callable[
    [bytes, int, list[Shard], int, int, int, object, int, list[object]], tuple[int, int, bytes | None]
]
load_records: Final[LoadRecords | None] = from_native("shards", "load_records", None)
