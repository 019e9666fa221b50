"""Buckets: the small hash tables that a `Table` consists of, each with dozens of pairs, in Python and in C.

The C version (native/datatypes/buckets.c) is used if it was built.  It needs 22 bytes per pair and touches four cache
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
#: A bucket has at most this many keys, unless their hashes are almost equal.
RANKS: Final = 63
#: The number of keys that the C version draws, or prefetches, at once.
FETCHED: Final = 64
WORD: Final = (1 << 64) - 1
#: What `bucket_set` returns for a key that had a value: whether that was `bytes` or anything else.
REPLACED_BYTES: Final = -1
REPLACED_OBJECT: Final = -2


class Bucket(Protocol):
    """Maps byte strings to objects, without an order; a value cannot be None."""

    def __len__(self) -> int: ...

    def __iter__(self) -> Iterator[bytes]:
        """Iterate over the keys; the bucket must not change meanwhile."""

    def pairs(self) -> list[tuple[bytes, object]]:
        """A list of the present keys and values."""

    def take(self, key: bytes) -> object:
        """Remove a key and return its value, or None."""

    def clone(self) -> Bucket:
        """A copy with the same values."""

    def absorb(self, other: Bucket) -> None:
        """Add all pairs of another bucket."""

    def key_at(self, rank: int) -> bytes:
        """The key with this rank, from 0 on; each key has a different one.  Raises `IndexError`."""


class BucketInPython(dict[bytes, object]):
    """The version in Python."""

    def pairs(self) -> list[tuple[bytes, object]]:
        return list(self.items())

    def take(self, key: bytes) -> object:
        return self.pop(key, None)

    def clone(self) -> Bucket:
        copied = BucketInPython()
        copied.update(self)
        return copied

    def absorb(self, other: Bucket) -> None:
        self.update(other.pairs())

    def key_at(self, rank: int) -> bytes:
        if not 0 <= rank < len(self):
            raise IndexError("the bucket has no such rank")
        return next(islice(self, rank, None))


def bucket_get_in_python(directory: list[Bucket], shift: int, key: bytes) -> object:
    """The value of `key` in its bucket of `directory` (see datatypes/table.py), or None."""
    bucket = directory[(hash(key) & POSITION_MASK) >> shift]
    assert isinstance(bucket, dict)
    return bucket.get(key)


def bucket_set_in_python(directory: list[Bucket], shift: int, key: bytes, value: object) -> int:
    """Store a value; return the previous number of keys in the bucket if the key is new, else a REPLACED_ number."""
    bucket = directory[(hash(key) & POSITION_MASK) >> shift]
    assert isinstance(bucket, dict)
    old = bucket.get(key)
    bucket[key] = value
    if old is None:
        return len(bucket) - 1
    return REPLACED_BYTES if type(old) is bytes else REPLACED_OBJECT


def bucket_pop_in_python(directory: list[Bucket], shift: int, key: bytes) -> object:
    """Remove a key and return its value, or None."""
    return directory[(hash(key) & POSITION_MASK) >> shift].take(key)


def bucket_scan_in_python(bucket: Bucket, first: int, wanted: int, found: list[bytes]) -> int:
    """Append the `wanted` keys with the lowest scan positions from `first` on; return the next position, or 0 if no
    key follows.  Keys with the same position are appended together, because a cursor cannot point between them.
    """
    positions = {key: (hash(key) & POSITION_MASK) >> LOW_BITS for key in bucket}
    ahead = sorted([position for position in positions.values() if position >= first])
    if not ahead:
        return 0
    last = ahead[min(wanted, len(ahead)) - 1]
    found.extend([key for key, position in positions.items() if first <= position <= last])
    return last + 1 if last < ahead[-1] else 0


def bucket_lengths_in_python(bucket: Bucket, longest: int, counts: list[int], others: list[object]) -> int:
    """The length of all pairs that have a `bytes` value and at most `longest` bytes.

    Each of them adds 1 to `counts`, at the bit length of its value's length.  The other keys are appended to `others`,
    each followed by its value.
    """
    total = 0
    for key, value in bucket.pairs():
        if isinstance(value, bytes) and len(key) + len(value) <= longest:
            counts[len(value).bit_length()] += 1
            total += len(key) + len(value)
        else:
            others += (key, value)
    return total


def bucket_divide_in_python(bucket: Bucket, border: int, lower: Bucket, upper: Bucket) -> None:
    """Split a bucket: move keys with a position below `border` to `lower`, the others to `upper`."""
    assert isinstance(bucket, dict)
    assert isinstance(lower, dict)
    assert isinstance(upper, dict)
    for key, value in bucket.pairs():
        if hash(key) & POSITION_MASK < border:
            lower[key] = value
        else:
            upper[key] = value
    bucket.clear()


def append_pairs_in_python(directory: list[Bucket], found: list[bytes], has_values: bool) -> None:
    """Append the keys of a directory to `found`; if `has_values`, each is followed by its value."""
    last: Bucket | None = None
    for bucket in directory:
        if bucket is not last:
            last = bucket
            for key, value in bucket.pairs():
                found.append(key)
                if has_values:
                    found.append(cast(bytes, value))


def bucket_prefixed_in_python(directory: list[Bucket], prefix: bytes) -> list[bytes]:
    """The keys of a directory that begin with `prefix`."""
    keys: list[bytes] = []
    append_pairs_in_python(directory, keys, has_values=False)
    return [key for key in keys if key.startswith(prefix)]


#: Access records of keys, for the RDB file: directory and shift of their table, whether they are counters (LFU), the
#: present time, the time when recording began, and the minutes after which a counter decays; see keyspace/usage.py.
UseOfKeys = tuple[list[Bucket], int, bool, int, int, int]


def bucket_records_in_python(
    directory: list[Bucket],
    place: int,
    expires: list[Bucket],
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
    bucket = directory[place]
    others.extend(bucket.pairs())
    place += 1
    while place < len(directory) and directory[place] is bucket:
        place += 1
    return b"", place, 0


def bucket_collections_in_python(directory: list[Bucket], place: int, most: int) -> tuple[list[object], int]:
    """About `most` values that are not strings, from `place` of the directory on, and the next place.

    The C version omits common collections, which every RDB version can store, without changing their reference counts.
    """
    found: list[object] = []
    while place < len(directory) and len(found) < most:
        if place == 0 or directory[place - 1] is not directory[place]:
            found.extend([value for _, value in directory[place].pairs() if not isinstance(value, (bytes, bytearray))])
        place += 1
    return found, place


def bucket_choose_in_python(directory: list[Bucket], shift: int, keys: list[bytes], wanted: bool) -> list[bytes]:
    """Those of `keys` that are in a table, or if `wanted` is false, those that are not."""
    return [key for key in keys if (bucket_get_in_python(directory, shift, key) is not None) == wanted]


def bucket_compare_in_python(directory: list[Bucket], other: list[Bucket], shift: int, wanted: bool) -> list[bytes]:
    """The keys of a directory that another table has too, or if `wanted` is false, those that it does not have."""
    found: list[bytes] = []
    append_pairs_in_python(directory, found, has_values=False)
    return bucket_choose_in_python(other, shift, found, wanted)


def bucket_find_in_python(directory: list[Bucket], shift: int, words: list[bytes], first: int) -> list[object]:
    """The values of the keys words[first:]; None for those that are not in the table."""
    return [bucket_get_in_python(directory, shift, word) for word in words[first:]]


def bucket_store_in_python(
    directory: list[Bucket], shift: int, keys: list[bytes], values: list[object], first: int, most: int
) -> tuple[int, int, bool]:
    """Store keys[first:] with their values until a new key is added to a bucket that has `most` keys already.

    Returns the index after the last stored key, the number of new keys, and whether it stopped for that reason.
    """
    added = 0
    for at in range(first, len(keys)):
        before = bucket_set_in_python(directory, shift, keys[at], values[at])
        added += before >= 0
        if before >= most:
            return at + 1, added, True
    return len(keys), added, False


def bucket_fetch_in_python(directory: list[Bucket], shift: int, requests: list[list[bytes]], word: int) -> None:
    """Prefetch the memory that looking up the word with this index of each request will read.

    Python cannot prefetch: do nothing.
    """


def bucket_sample_in_python(
    directory: list[Bucket], count: int, seed: int, is_unique: bool, has_values: bool
) -> list[object]:
    """Draw `count` random keys, all equally likely; if `has_values`, each is followed by its value.

    If `is_unique`, all are different; `count` must then be well below the number of keys.  A table with few keys for
    its number of buckets may give fewer.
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
        # Draw a place and a rank, all pairs equally likely, and draw again if the bucket has no such rank.  A bucket
        # with several places would be drawn too often, so only its first place counts.
        place = number // RANKS
        bucket = directory[place]
        rank = number % RANKS
        if rank >= len(bucket) or (place > 0 and directory[place - 1] is bucket) or number in drawn:
            continue
        if is_unique:
            drawn.add(number)
        key = bucket.key_at(rank)
        found.append(key)
        if has_values:
            found.append(bucket_get_in_python([bucket], POSITION_BITS, key))
        left -= 1
    return found


def bucket_replies_in_python(directory: list[Bucket], with_keys: bool, with_values: bool) -> list[bytes] | None:
    """Keys, values or both (alternating) as bulk strings for a reply, in pieces; None if a value is not `bytes`."""
    pieces: list[bytes] = []
    for place, bucket in enumerate(directory):
        if place == 0 or directory[place - 1] is not bucket:
            for key, value in bucket.pairs():
                if with_keys:
                    pieces.append(encode_bulk(key))
                if with_values:
                    if not isinstance(value, bytes):
                        return None
                    pieces.append(encode_bulk(value))
    return [b"".join(pieces)]


new_bucket: Final[Callable[[], Bucket]] = from_native("buckets", "Bucket", BucketInPython)
bucket_get: Final[Callable[[list[Bucket], int, bytes], object]] = from_native(
    "buckets", "bucket_get", bucket_get_in_python
)
bucket_set: Final[Callable[[list[Bucket], int, bytes, object], int]] = from_native(
    "buckets", "bucket_set", bucket_set_in_python
)
bucket_pop: Final[Callable[[list[Bucket], int, bytes], object]] = from_native(
    "buckets", "bucket_pop", bucket_pop_in_python
)
bucket_scan: Final[Callable[[Bucket, int, int, list[bytes]], int]] = from_native(
    "buckets", "bucket_scan", bucket_scan_in_python
)
bucket_lengths: Final[Callable[[Bucket, int, list[int], list[object]], int]] = from_native(
    "buckets", "bucket_lengths", bucket_lengths_in_python
)
bucket_divide: Final[Callable[[Bucket, int, Bucket, Bucket], None]] = from_native(
    "buckets", "bucket_divide", bucket_divide_in_python
)
append_pairs: Final[Callable[[list[Bucket], list[bytes], bool], None]] = from_native(
    "buckets", "append_pairs", append_pairs_in_python
)
bucket_prefixed: Final[Callable[[list[Bucket], bytes], list[bytes]]] = from_native(
    "buckets", "bucket_prefixed", bucket_prefixed_in_python
)
BucketRecords = Callable[
    [list[Bucket], int, list[Bucket], int, bool, int, list[tuple[bytes, object]], int, UseOfKeys | None, int],
    tuple[bytes, int, int],
]
bucket_records: Final[BucketRecords] = from_native("buckets", "bucket_records", bucket_records_in_python)
bucket_find: Final[Callable[[list[Bucket], int, list[bytes], int], list[object]]] = from_native(
    "buckets", "bucket_find", bucket_find_in_python
)
bucket_store: Final[Callable[[list[Bucket], int, list[bytes], list[object], int, int], tuple[int, int, bool]]] = (
    from_native("buckets", "bucket_store", bucket_store_in_python)
)
bucket_fetch: Final[Callable[[list[Bucket], int, list[list[bytes]], int], None]] = from_native(
    "buckets", "bucket_fetch", bucket_fetch_in_python
)
bucket_sample: Final[Callable[[list[Bucket], int, int, bool, bool], list[object]]] = from_native(
    "buckets", "bucket_sample", bucket_sample_in_python
)
bucket_choose: Final[Callable[[list[Bucket], int, list[bytes], bool], list[bytes]]] = from_native(
    "buckets", "bucket_choose", bucket_choose_in_python
)
bucket_compare: Final[Callable[[list[Bucket], list[Bucket], int, bool], list[bytes]]] = from_native(
    "buckets", "bucket_compare", bucket_compare_in_python
)
bucket_replies: Final[Callable[[list[Bucket], bool, bool], list[bytes] | None]] = from_native(
    "buckets", "bucket_replies", bucket_replies_in_python
)
bucket_collections: Final[Callable[[list[Bucket], int, int], tuple[list[object], int]]] = from_native(
    "buckets", "bucket_collections", bucket_collections_in_python
)
#: (value, part, whether to compress, most) -> about `most` bytes of a collection as its codec encodes it, starting with
#: a part (0 is the first), and the next part (-1 at the end).  None for a value that only its codec can encode.
value_records: Final[Callable[[object, int, bool, int], tuple[bytes, int] | None] | None] = from_native(
    "buckets", "value_records", None
)
#: See layouts.py.
learn_layout: Final[Callable[[str, object, dict[str, object]], None] | None] = from_native("buckets", "learn", None)
#: (data, position, directory, shift, crowded, most, limits, least_ms, expiring) -> the next position, the number of
#: keys that were loaded from an RDB file into the buckets, and a key whose bucket already had `crowded` keys, or None.
#: Loading stops at a key that exists already, expires before `least_ms` or has an unusual value.  Keys that expire are
#: appended to `expiring`, each with its time.
LoadRecords = Callable[
    [bytes, int, list[Bucket], int, int, int, object, int, list[object]], tuple[int, int, bytes | None]
]
load_records: Final[LoadRecords | None] = from_native("buckets", "load_records", None)
