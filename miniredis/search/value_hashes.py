"""Reproduce the order in which RediSearch returns groups and distinct values.

The order follows from its hash tables and hash function (FNV-1a), so clients that do not sort see the same rows first.
64-bit numbers are stored in two halves: compiled code computes faster with those.
"""

from __future__ import annotations

import math
import struct
from collections.abc import Iterator
from typing import Final

from mypy_extensions import i64

from miniredis.search.row_values import distinct_mark
from miniredis.search.split_dict import SplitDict

_double: Final = struct.Struct("<d")
_LOW: Final = 0xFFFFFFFF
#: The low bits of FNV's prime.  Its only other bit is 1 << 40: `_add_bytes` multiplies by that with `low << 8`.
_PRIME: Final = 0x1B3
#: Places of a hash table that are filled, moved or read in one step.
PLACES_AT_ONCE: Final = 1000
#: Empty places that are added to a table in one step.
EMPTY_AT_ONCE: Final = 16_384
#: The seed for hashes in approximate counts of distinct values.
SKETCH_SEED: Final = 0x5F61767A


class ValueHash:
    """A running FNV-1a hash over values."""

    def __init__(self, seed: int) -> None:
        self.low: i64 = seed
        self.high: i64 = 0

    def add(self, value: object) -> None:
        if isinstance(value, bytes):
            self._add_bytes(value)
        elif isinstance(value, float):
            self._add_bytes(_double.pack(value))
        elif isinstance(value, list):
            for each in value:
                self.add(each)
        else:
            self.low = (self.low + 1) & _LOW
            self.high = (self.high + (self.low == 0)) & _LOW

    def _add_bytes(self, data: bytes) -> None:
        low = self.low
        high = self.high
        for code in data:
            low ^= code
            product = low * _PRIME
            high = (high * _PRIME + (product >> 32) + (low << 8)) & _LOW
            low = product & _LOW
        self.low = low
        self.high = high


class GroupOrder:
    """Groups in the order of an open-addressing hash table; it doubles when it is about three quarters full.

    Groups are numbered from 0 on in the order of `add`.  `step` builds the table when all are known.
    """

    def __init__(self) -> None:
        #: The hash of each group.
        self._marks: list[int] = []
        self._groups: list[int] = []
        #: The number of groups at which the table grows.
        self._most: int = 0
        #: The next group to insert.
        self._next: int = 0
        #: The place from which groups are moved while the table grows; -1: it does not grow.
        self._moving: int = -1
        #: For each place: 1 if the group there was moved already.
        self._settled = bytearray()
        #: The first place that `following` has not read.
        self._read: int = 0

    def add(self, key: ValueHash) -> None:
        """Add a group with the hash of its key."""
        self._marks.append(int(((key.high >> 1) ^ key.low ^ (key.low << 11)) & _LOW))

    def step(self) -> bool:
        """Insert or move some groups; returns whether there is more to do."""
        for _ in range(PLACES_AT_ONCE):
            missing = len(self._settled) - len(self._groups)
            if missing:
                self._groups.extend([-1] * min(missing, EMPTY_AT_ONCE))
                if missing > EMPTY_AT_ONCE:
                    break
            elif self._moving >= 0:
                self._move_one()
            elif self._next == len(self._marks):
                return False
            elif self._next >= self._most:
                self._grow()
            else:
                self._insert(self._next)
                self._next += 1
        return True

    def _insert(self, group: int) -> None:
        groups = self._groups
        mask = len(groups) - 1
        place = self._marks[group] & mask
        step = 0
        while groups[place] >= 0:
            step += 1
            place = (place + step) & mask
        groups[place] = group

    def _grow(self) -> None:
        """Begin to double the table and to move its groups."""
        size = max(2 * len(self._groups), 4)
        if self._groups:
            self._moving = 0
        self._settled = bytearray(size)
        self._most = int(size * 0.77 + 0.5)

    def _move_one(self) -> None:
        """Move the group at one place.  The group that is in its new place is moved next."""
        groups = self._groups
        settled = self._settled
        start = self._moving
        self._moving = start + 1 if start + 1 < len(groups) // 2 else -1
        if settled[start] or groups[start] < 0:
            return
        mask = len(groups) - 1
        group = groups[start]
        groups[start] = -1
        while group >= 0:
            place = self._marks[group] & mask
            step = 0
            while settled[place]:
                step += 1
                place = (place + step) & mask
            settled[place] = 1
            displaced = groups[place]
            groups[place] = group
            group = displaced

    def following(self, most: int) -> list[int]:
        """About `most` next groups in table order; an empty list at the end."""
        found: list[int] = []
        while self._read < len(self._groups) and len(found) < most:
            places = self._groups[self._read : self._read + most]
            found += [group for group in places if group >= 0]
            self._read += most
        return found


class DistinctValues:
    """Distinct values in the order of a chained hash table that is resized one chain at a time."""

    def __init__(self) -> None:
        self._known = SplitDict()
        self._chains: list[list[tuple[int, object]]] = []
        self._next_chains: list[list[tuple[int, object]]] = []
        self._count: int = 0
        #: The next chain to move to the larger table; -1: there is only one table.
        self._moving: int = -1
        #: The number of values that have not been moved yet.
        self._left: int = 0
        #: The values read so far by `step`, and the next chain to read.
        self.listed: list[object] = []
        self._read: int = 0

    def add(self, value: object) -> None:
        self._move()
        if self._moving < 0:
            if not self._chains:
                self._chains = _empty_chains(4)
            elif self._count >= len(self._chains):
                size = 4
                while size < 2 * self._count:
                    size *= 2
                self._next_chains = _empty_chains(size)
                self._moving = 0
                self._left = self._count
        mark = distinct_mark(value)
        if self._known.get(mark):
            return
        self._known.put(mark, True)
        key = ValueHash(0)
        key.add(value)
        chains = self._chains if self._moving < 0 else self._next_chains
        _put_first(chains, (int(key.low), value))
        self._count += 1

    def _move(self) -> None:
        """Move one chain to the larger table."""
        if self._moving < 0:
            return
        chains = self._chains
        passed = 0
        while not chains[self._moving]:
            self._moving += 1
            passed += 1
            if passed == 10:
                return
        for entry in chains[self._moving]:
            _put_first(self._next_chains, entry)
        self._left -= len(chains[self._moving])
        chains[self._moving] = _NO_ENTRIES
        self._moving += 1
        if not self._left:
            self._chains = self._next_chains
            self._next_chains = []
            self._moving = -1

    def step(self) -> bool:
        """Read some values into `listed`, in table order; returns whether there are more."""
        first = len(self._chains)
        end = first + len(self._next_chains)
        chains = self._chains if self._read < first else self._next_chains
        at = self._read if self._read < first else self._read - first
        for chain in chains[at : at + PLACES_AT_ONCE]:
            for _, value in chain:
                self.listed.append(value)
        self._read += min(PLACES_AT_ONCE, len(chains) - at)
        return self._read < end

    def each_value(self) -> Iterator[object]:
        """Iterate over the values in table order."""
        for chains in (self._chains, self._next_chains):
            for chain in chains:
                for entry in chain:
                    yield entry[1]


_NO_ENTRIES: Final[list[tuple[int, object]]] = []


def _empty_chains(size: int) -> list[list[tuple[int, object]]]:
    return [_NO_ENTRIES] * size


def _put_first(chains: list[list[tuple[int, object]]], entry: tuple[int, object]) -> None:
    """Put an entry at the beginning of its chain."""
    place = entry[0] & (len(chains) - 1)
    if chains[place]:
        chains[place].insert(0, entry)
    else:
        chains[place] = [entry]


class Sketch:
    """A HyperLogLog with 256 registers, for approximate counts of distinct values."""

    SIZE: Final = 256

    def __init__(self) -> None:
        self.registers = bytearray(256)

    def add(self, value: object) -> None:
        key = ValueHash(SKETCH_SEED)
        key.add(value)
        bits = int(key.low ^ key.high)
        rank = (bits & -bits).bit_length() if bits else 25
        place = bits >> 24
        if rank > self.registers[place]:
            self.registers[place] = rank

    def merge(self, registers: bytes) -> None:
        for place, rank in enumerate(registers):
            if rank > self.registers[place]:
                self.registers[place] = rank

    def count(self) -> int:
        total = 0.0
        for rank in bytes(self.registers):
            total += 2.0**-rank
        size = 256.0
        estimate = 0.7213 / (1.0 + 1.079 / size) * size * size / total
        if estimate <= 2.5 * size:
            empty = self.registers.count(0)
            if empty:
                estimate = size * math.log(size / empty)
        elif estimate > (1 << 32) / 30.0:
            estimate = -(1 << 32) * math.log(1.0 - estimate / (1 << 32))
        return int(estimate)
