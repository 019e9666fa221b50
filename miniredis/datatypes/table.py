"""A hash table of byte strings that never pauses to rehash, and whose scan works during changes.

Python's dict has no cursor and no random entry, and is copied completely when it grows.  `Table` consists of many small
hash tables ("buckets") in a directory (extendible hashing).  Growing splits one bucket of at most `BUCKET_LIMIT`
entries, and doubling the directory copies only pointers.  Each key has a fixed position, 48 bits of its hash, and a
bucket holds a contiguous range of positions.  A cursor is therefore simply the next position, and a scan returns every
key that exists from its first call to its last.

Small buckets are merged again and the directory is halved, so that choosing a random key stays fast when most keys were
deleted.

A large table that is deleted passes its buckets to `discarded`, which frees them in steps.

get, set, pop, contains: O(1), amortized.  scan: O(count + BUCKET_LIMIT).  random_key: O(BUCKET_LIMIT), uniform.
"""

from __future__ import annotations

from collections.abc import Iterator
from random import Random
from typing import Final

from mypy_extensions import i64

from miniredis.datatypes.buckets import (
    LOW_BITS,
    POSITION_BITS,
    POSITION_MASK,
    RANKS,
    Bucket,
    UseOfKeys,
    append_pairs,
    bucket_choose,
    bucket_collections,
    bucket_compare,
    bucket_divide,
    bucket_fetch,
    bucket_find,
    bucket_get,
    bucket_pop,
    bucket_prefixed,
    bucket_records,
    bucket_replies,
    bucket_sample,
    bucket_scan,
    bucket_set,
    bucket_store,
    load_records,
    new_bucket,
)
from miniredis.datatypes.discarded import DISCARDED, LARGE
from miniredis.datatypes.guards import TableGuard

FETCHED_FROM: Final = 10_000  # keys; a smaller table is in the cache of the processor anyway
EXPECTED_KEYS: Final = 40  # average per new bucket; low enough that few are split later
BUCKET_LIMIT: Final = RANKS - 1  # larger buckets make random keys and scans slow
SPARSE_KEYS: Final = 20  # with more keys for each place of the directory, no buckets are merged


def position_of(key: bytes) -> i64:
    """The position of `key` in scan order: 0 to 2**48 - 1."""
    position: i64 = hash(key)  # i64, because mypyc would allocate an object for half of all hashes in an `int`
    return position & POSITION_MASK


def _text_length(key: bytes, value: object) -> int:
    """What an entry adds to `Table.text_bytes`; a value of None stands for no entry."""
    if value is None:
        return 0
    return len(key) + len(value) if isinstance(value, bytes) else len(key)


class Table:
    """Maps byte strings to objects.  The directory has 2**depth places; neighbouring places may share a bucket."""

    def __init__(self) -> None:
        self._directory: list[Bucket] = [new_bucket()]
        self._shift: i64 = POSITION_BITS
        self._size: i64 = 0
        self._narrow: i64 = 0  # number of buckets with a single place; at 0 the directory can be halved
        self._text_bytes: i64 = -1  # length of all keys and of values that are `bytes`; -1 while it is not kept
        #: Set while a snapshot needs the old entries: each method that changes one, or returns a value, tells them.
        self.guards: list[TableGuard] | None = None

    def __del__(self) -> None:
        if self._size >= LARGE:
            DISCARDED.add(self._directory, self._size)

    def __len__(self) -> int:
        return self._size

    def size(self) -> int:
        return self._size

    def bucket_count(self) -> int:
        """The number of places in the directory.

        `bucket(i)` for 0 <= i < bucket_count() visits every entry at least once, but only if the table does not change
        meanwhile: any set or pop may double or halve the directory.  Use `scan` if it may change.
        """
        return len(self._directory)

    def bucket(self, place: int) -> Bucket:
        return self._directory[place]

    def is_repeated(self, place: int) -> bool:
        """Whether this place of the directory has the same bucket as the one before it."""
        return place > 0 and self._directory[place] is self._directory[place - 1]

    def records(
        self,
        place: int,
        expires: Table,
        compress: bool,
        most: int,
        others: list[tuple[bytes, object]],
        stream_type: int,
        access: UseOfKeys | None,
    ) -> tuple[bytes, int, int]:
        """Encode keys from `place` on for an RDB file, as `bucket_records` does; `expires` has their expiry times."""
        shift = int(expires._shift)
        directory = expires._directory
        return bucket_records(self._directory, place, directory, shift, compress, most, others, stream_type, access, 0)

    def load(
        self, data: bytes, position: int, most: int, limits: object, least_ms: int, expiring: list[object]
    ) -> tuple[int, int]:
        """Load keys of an RDB file as far as `load_records` supports them; return the next position and the number."""
        total = 0
        self._text_bytes = -1
        while load_records is not None and self.guards is None:
            position, keys, crowded = load_records(
                data,
                position,
                self._directory,
                int(self._shift),
                BUCKET_LIMIT,
                most - total,
                limits,
                least_ms,
                expiring,
            )
            self._size += keys
            total += keys
            if crowded is None:
                break
            self._split(crowded)
        return position, total

    def layout(self) -> tuple[list[Bucket], int]:
        """The directory and its shift, as arguments for functions of buckets.py."""
        return self._directory, int(self._shift)

    def collections(self, place: int, most: int) -> tuple[list[object], int]:
        """About `most` values that may need a newer RDB version, from a place on, and the next place."""
        return bucket_collections(self._directory, place, most)

    def replies(self, with_keys: bool, with_values: bool) -> list[bytes] | None:
        """Keys, values or both (alternating), encoded for a reply, in pieces; None if a value is not `bytes`."""
        return bucket_replies(self._directory, with_keys, with_values)

    def get(self, key: bytes) -> object:
        """The value, or None."""
        value = bucket_get(self._directory, self._shift, key)
        if self.guards is not None:
            self._before_use(key, value)
        return value

    def peek(self, key: bytes) -> object:
        """As `get`, for a caller that certainly does not change the value."""
        return bucket_get(self._directory, self._shift, key)

    def _before_use(self, key: bytes, value: object) -> None:
        if self.guards is not None and value is not None and not isinstance(value, bytes):
            for guard in self.guards:
                guard.before_use(self, key, value)

    def _before_change(self, key: bytes) -> None:
        if self.guards is not None:
            for guard in self.guards:
                guard.before_change(self, key)

    def find(self, words: list[bytes], first: int) -> list[object]:
        """The values of the keys words[first:], None for missing ones; faster than `get` for each."""
        if self.guards is not None:
            return [self.get(word) for word in words[first:]]
        return bucket_find(self._directory, self._shift, words, first)

    def fetch(self, requests: list[list[bytes]], word: int) -> None:
        """Prefetch the memory that looking up this word of each request will read, unless the table is small."""
        if self._size >= FETCHED_FROM:
            bucket_fetch(self._directory, self._shift, requests, word)

    def choose(self, keys: list[bytes], wanted: bool) -> list[bytes]:
        """Those of `keys` that are in the table, or if `wanted` is false, those that are not."""
        return bucket_choose(self._directory, self._shift, keys, wanted)

    def compare(self, other: Table, wanted: bool) -> list[bytes]:
        """The keys that `other` has too, or if `wanted` is false, those that it does not have."""
        return bucket_compare(self._directory, other._directory, other._shift, wanted)

    def contains(self, key: bytes) -> bool:
        return bucket_get(self._directory, self._shift, key) is not None

    def expect(self, count: int) -> None:
        """Create buckets for `count` keys in an empty table; this is faster than splitting them later."""
        places = 1
        while places * EXPECTED_KEYS < count:
            places *= 2
            self._shift -= 1
        if places > 1:
            self._directory = [new_bucket() for _ in range(places)]
            self._narrow = places

    def set(self, key: bytes, value: object) -> bool:
        """Store a value, which must not be None; True if the key is new."""
        return self.store(key, value) >= 0

    def store(self, key: bytes, value: object) -> i64:
        """Like `set`; returns REPLACED_BYTES or REPLACED_OBJECT, which are negative, if the key had a value."""
        if self.guards is not None:
            self._before_change(key)
        if self._text_bytes >= 0:
            self._text_bytes += _text_length(key, value) - _text_length(key, self.peek(key))
        before: i64 = bucket_set(self._directory, self._shift, key, value)
        if before >= 0:
            self._size += 1
            if before >= BUCKET_LIMIT:
                self._split(key)
        return before

    def set_all(self, keys: list[bytes], values: list[object]) -> None:
        """Store a value for each key; faster than `set` for each."""
        at = 0
        if self._text_bytes >= 0 or self.guards is not None:
            for index, key in enumerate(keys):
                self.store(key, values[index])
            return
        while at < len(keys):
            at, added, is_crowded = bucket_store(self._directory, int(self._shift), keys, values, at, BUCKET_LIMIT)
            self._size += added
            if is_crowded:
                self._split(keys[at - 1])

    def pop(self, key: bytes) -> object:
        """Remove a key and return its value, or None."""
        if self.guards is not None:
            self._before_change(key)
        value = bucket_pop(self._directory, self._shift, key)
        if value is not None:
            self._size -= 1
            if self._text_bytes >= 0:
                self._text_bytes -= _text_length(key, value)
            if self._shift < POSITION_BITS and self._size <= len(self._directory) * SPARSE_KEYS:
                self._merge_if_small(position_of(key) >> self._shift)
        return value

    def clear(self) -> None:
        if self.guards is not None:
            for key in self.keys():
                self._before_change(key)
        if self._size >= LARGE:
            DISCARDED.add(self._directory, self._size)
        self._directory = [new_bucket()]
        self._shift = POSITION_BITS
        self._size = 0
        self._narrow = 0
        self._text_bytes = -1

    def copy(self) -> Table:
        """An independent table with the same values."""
        other = Table()
        directory: list[Bucket] = []
        source: Bucket | None = None
        copied = new_bucket()
        for bucket in self._directory:
            if bucket is not source:
                source = bucket
                copied = bucket.clone()
            directory.append(copied)
        other._directory = directory
        other._shift = self._shift
        other._size = self._size
        other._narrow = self._narrow
        other._text_bytes = self._text_bytes
        return other

    def memory(self) -> int:
        """The approximate size of the table in bytes, without keys and values."""
        return 160 + 8 * len(self._directory) + self._size * 22

    def text_bytes(self) -> int:
        """The length of all keys, and of the values that are `bytes`; from the first bucket unless it is kept."""
        if self._text_bytes >= 0:
            return self._text_bytes
        place = 0
        while place + 1 < len(self._directory) and len(self._directory[place]) == 0:
            place += 1
        sample = self._directory[place].pairs()
        return sum([_text_length(key, value) for key, value in sample]) * int(self._size) // max(len(sample), 1)

    def keep_text_bytes(self) -> None:
        """Measure `text_bytes` exactly, once, and update it with each change from now on."""
        if self._text_bytes < 0:
            total = 0
            for bucket in self.buckets():
                for key, value in bucket.pairs():
                    total += _text_length(key, value)
            self._text_bytes = total

    def buckets(self) -> list[Bucket]:
        """Each bucket once, in the order of positions."""
        found: list[Bucket] = []
        last: Bucket | None = None
        for bucket in self._directory:
            if bucket is not last:
                last = bucket
                found.append(bucket)
        return found

    def keys(self) -> list[bytes]:
        found: list[bytes] = []
        append_pairs(self._directory, found, False)  # noqa: FBT003
        return found

    def keys_with_prefix(self, prefix: bytes) -> list[bytes]:
        return bucket_prefixed(self._directory, prefix)

    def append_items(self, found: list[bytes]) -> None:
        """Append all keys and values, alternating; the values must be byte strings."""
        append_pairs(self._directory, found, True)  # noqa: FBT003

    def items(self) -> Iterator[tuple[bytes, object]]:
        """Iterate over all entries; the table must not change meanwhile."""
        last: Bucket | None = None
        for bucket in self._directory:
            if bucket is not last:
                last = bucket
                for key, value in bucket.pairs():
                    self._before_use(key, value)
                    yield key, value

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """About `count` keys from position `cursor` on, and the next cursor; 0 at the end."""
        found: list[bytes] = []
        if cursor < 0 or cursor > POSITION_MASK:
            return 0, found
        place = cursor >> self._shift
        places = len(self._directory)
        while place < places:
            bucket = self._directory[place]
            following = bucket_scan(bucket, cursor >> LOW_BITS, max(min(count - len(found), len(bucket)), 1), found)
            if following > 0:
                return following << LOW_BITS, found
            place += 1
            while place < places and self._directory[place] is bucket:
                place += 1
            cursor = place << self._shift
            if len(found) >= count:
                break
        return (0 if place >= places else cursor), found

    def random_key(self, random: Random) -> bytes | None:
        """A random key, all equally likely; None if the table is empty."""
        directory = self._directory
        places = len(directory)
        if self._size == 0:
            return None
        if places == 1:
            return directory[0].key_at(int(random.random() * int(self._size)))
        ranks = places * (BUCKET_LIMIT + 1)
        tries = 0
        while tries < 512:
            # Draw a place and a rank, all pairs equally likely, and draw again if the bucket has no such rank.  A
            # bucket with several places would be drawn too often, so only its first place counts.
            drawn = int(random.random() * ranks)
            place = drawn // (BUCKET_LIMIT + 1)
            rank = drawn - place * (BUCKET_LIMIT + 1)
            bucket = directory[place]
            if rank < len(bucket) and not (place > 0 and directory[place - 1] is bucket):
                return bucket.key_at(rank)
            tries += 1
        # The table has many buckets but is almost empty: draw a rank among all keys, and count.
        rank = int(random.random() * int(self._size))
        buckets = self.buckets()
        at = 0
        while rank >= len(buckets[at]):
            rank -= len(buckets[at])
            at += 1
        return buckets[at].key_at(rank)

    def sample(self, random: Random, count: int, is_unique: bool, has_values: bool) -> list[object]:
        """`count` random keys, all equally likely; if `has_values`, each is followed by its value.

        If `is_unique`, all are different, and `count` must be well below the size of the table.
        """
        found = bucket_sample(self._directory, count, random.getrandbits(64), is_unique, has_values)
        if len(found) == (2 * count if has_values else count):
            return found
        # The table has many buckets but is almost empty.
        keys = self.keys()
        found = []
        for key in random.sample(keys, count) if is_unique else random.choices(keys, k=count):
            found.append(key)
            if has_values:
                found.append(self.get(key))
        return found

    def _split(self, key: bytes) -> None:
        place = position_of(key) >> self._shift
        bucket = self._directory[place]
        first = place
        while first > 0 and self._directory[first - 1] is bucket:
            first -= 1
        last = place + 1
        while last < len(self._directory) and self._directory[last] is bucket:
            last += 1
        if last - first == 1:
            if len(self._directory) > 8 * self._size:  # equal hashes: splitting further is useless
                return
            doubled: list[Bucket] = []
            for each in self._directory:
                doubled.append(each)
                doubled.append(each)
            self._directory = doubled
            self._shift -= 1
            self._narrow = 0
            first *= 2
            last *= 2
        if last - first == 2:
            self._narrow += 2
        middle = (first + last) // 2
        border = middle << self._shift
        lower = new_bucket()
        upper = new_bucket()
        bucket_divide(bucket, border, lower, upper)
        for index in range(first, middle):
            self._directory[index] = lower
        for index in range(middle, last):
            self._directory[index] = upper

    def _merge_if_small(self, place: int) -> None:
        # Merging costs more than removing, so it is only tried at a few sizes.
        size = len(self._directory[place])
        if size <= BUCKET_LIMIT // 4 and size & 3 == 0:
            self._merge(place)

    def _merge(self, place: int) -> None:
        """Merge the bucket at `place` with the one it was split from, if both have become small."""
        directory = self._directory
        bucket = directory[place]
        first = place
        while first > 0 and directory[first - 1] is bucket:
            first -= 1
        last = place + 1
        while last < len(directory) and directory[last] is bucket:
            last += 1
        width = last - first
        twin_first = first ^ width
        twin = directory[twin_first]
        if directory[twin_first + width - 1] is not twin or len(bucket) + len(twin) > BUCKET_LIMIT // 2:
            return
        merged = bucket.clone()
        merged.absorb(twin)
        for index in range(min(first, twin_first), max(first, twin_first) + width):
            directory[index] = merged
        if width == 1:
            self._narrow -= 2
            while self._narrow == 0 and len(self._directory) > 1:
                self._directory = self._directory[::2]
                self._shift += 1
                self._narrow = self._count_narrow()

    def _count_narrow(self) -> int:
        """The number of buckets that have only one place."""
        directory = self._directory
        narrow = 0
        for place, bucket in enumerate(directory):
            alone = place == 0 or directory[place - 1] is not bucket
            if alone and (place + 1 == len(directory) or directory[place + 1] is not bucket):
                narrow += 1
        return narrow

    def _check(self) -> None:
        """Check that every key is in the bucket of its position, and that the sizes are correct."""
        assert len(self._directory) == 1 << (POSITION_BITS - self._shift)
        assert sum(len(bucket) for bucket in self.buckets()) == self._size
        assert len({id(bucket) for bucket in self.buckets()}) == len(self.buckets())
        assert len(self._directory) == 1 or self._narrow == self._count_narrow() > 0
        for place, bucket in enumerate(self._directory):
            for key in bucket:
                assert self._directory[position_of(key) >> self._shift] is bucket, (place, key)
