"""Posting lists: the documents that contain a term, with frequency and positions.

Documents are numbered in the order of indexing, so a list grows at its end and stays sorted.  A changed document gets a
new number; the old one stays in the lists until `Postings.clean` removes it, and readers must check until then whether
the document still exists.

The details of a posting are one byte string: frequency, field mask and positions.  Most words occur once in a document,
so most of these strings are equal, and equal ones share one object.
"""

from __future__ import annotations

import sys
from array import array
from typing import Any, Final

from mypy_extensions import i64

from miniredis.modules.search.base.ast import ALL_FIELDS
from miniredis.modules.search.base.doc_sets import Numbers
from miniredis.modules.search.base.long_work import Steps

#: The number of postings in a full block.
BLOCK: Final = 1024
_IS_BIG_ENDIAN: Final = sys.byteorder == "big"
_NO_NUMBERS: Final = array("I")


class Block:
    """Postings that no longer change."""

    def __init__(self, numbers: Numbers, details: list[bytes]) -> None:
        self.numbers = array("I", numbers)
        self.details = details
        self.last: int = numbers[-1]


class Postings:
    """The documents that contain one term, by ascending number."""

    def __init__(self, term: bytes = b"", field: int = -1) -> None:
        self.term = term
        #: The number of a tag's field; -1 for the terms of texts.
        self.field = field
        self.blocks: list[Block] = []
        self.numbers = array("I")
        self.details: list[bytes] = []
        #: The number of postings, those of deleted documents included.
        self.count: int = 0
        #: The number of present documents with the term: the document frequency that scores use.
        self.living: int = 0

    def add(self, number: Any, detail: bytes) -> None:
        """Add a posting for the newest document.  For a number typed `int`, compiled code would make a new object."""
        self.numbers.append(number)
        self.details.append(detail)
        self.count += 1
        self.living += 1
        if len(self.details) >= BLOCK:
            self.blocks.append(Block(self.numbers, self.details))
            self.numbers = array("I")
            self.details = []

    def lists(self, mask: int) -> list[PostingList]:
        """All postings, to be read later: the lists stay as they are, but the last one may grow."""
        found = [PostingList(block.numbers, block.details, mask) for block in self.blocks]
        found.append(PostingList(self.numbers, self.details, mask))
        return found

    def clean(self, alive: bytearray) -> Steps:
        """Remove the postings of deleted documents, a block in each step; new ones may be added in between."""
        kept: list[Block] = []  # running queries go on reading the old blocks
        at = 0
        while at < len(self.blocks):
            block = self.blocks[at]
            at += 1
            numbers, details = _living(block.numbers.tolist(), block.details, alive)
            self.count -= len(block.numbers) - len(numbers)
            if kept and numbers and len(kept[-1].numbers) + len(numbers) <= BLOCK:
                kept[-1] = Block(kept[-1].numbers.tolist() + numbers, kept[-1].details + details)
            elif len(numbers) == len(block.numbers):
                kept.append(block)
            elif numbers:
                kept.append(Block(numbers, details))
            yield
        numbers, details = _living(self.numbers.tolist(), self.details, alive)
        if len(numbers) < len(self.numbers):
            self.count -= len(self.numbers) - len(numbers)
            self.numbers = array("I", numbers)
            self.details = details
        self.blocks = kept


class PostingList:
    """Some postings of a term; those without a field of `mask` do not match."""

    def __init__(self, numbers: Numbers, details: list[bytes], mask: int) -> None:
        self.numbers = numbers
        self.details = details
        self._mask = mask

    def matching(self) -> Numbers:
        """The numbers of the matching documents."""
        if self._mask == ALL_FIELDS:
            return self.numbers
        mask = self._mask
        found: list[int] = []
        details = self.details
        for index, number in enumerate(self.numbers):
            if mask_of(details[index]) & mask:
                found.append(number)
        return found


def _living(numbers: list[int], details: list[bytes], alive: bytearray) -> tuple[list[int], list[bytes]]:
    """The postings of documents that exist."""
    kept = [at for at, number in enumerate(numbers) if alive[number]]
    if len(kept) == len(numbers):
        return numbers, details
    return [numbers[at] for at in kept], [details[at] for at in kept]


def _little_endian(numbers: array[int]) -> bytes:
    if _IS_BIG_ENDIAN:
        numbers = numbers[:]
        numbers.byteswap()
    return numbers.tobytes()


def _document_at(numbers: bytes, place: i64) -> i64:
    at: i64 = 4 * place
    return numbers[at] | numbers[at + 1] << 8 | numbers[at + 2] << 16 | numbers[at + 3] << 24


class PostingReader:
    """Iterates over postings by ascending document number."""

    def __init__(self, postings: Postings) -> None:
        self._blocks = postings.blocks
        self._next_block: int = 0
        self._tail_numbers = postings.numbers
        self._tail_details = postings.details
        #: The numbers of the open block.  Compiled code reads bytes directly, but makes objects of an array's items.
        self._numbers = b""
        self._details: list[bytes] = []
        self._at: i64 = 0
        #: The number at `_at`, and the last one of the open block.
        self._current: i64 = -1
        self._last: i64 = -1

    def _open_block(self, target: int) -> bool:
        """Open the first block that reaches `target`; returns whether there is one."""
        blocks = self._blocks
        while self._next_block < len(blocks) and blocks[self._next_block].last < target:
            self._next_block += 1
        numbers = self._tail_numbers
        if self._next_block < len(blocks):
            numbers = blocks[self._next_block].numbers
            self._details = blocks[self._next_block].details
        elif numbers and numbers[-1] >= target:
            self._details = self._tail_details
        else:
            self._current = self._last = -1
            self._blocks = []
            self._tail_numbers = _NO_NUMBERS
            return False
        self._numbers = _little_endian(numbers)
        self._last = numbers[-1]
        self._at = -1
        return True

    def seek(self, target: int) -> int:
        """The first document number from `target` on; never moves back.  -1 at the end."""
        wanted: i64 = target
        if wanted <= self._current:
            return self._current
        if wanted > self._last and not self._open_block(target):
            return -1
        # Most targets are near: double the step until it passes the target, then bisect.
        numbers = self._numbers
        low: i64 = self._at + 1
        high: i64 = low
        found = _document_at(numbers, high)
        while found < wanted:
            low = high + 1
            high = min(2 * high - self._at, (len(numbers) >> 2) - 1)
            found = _document_at(numbers, high)
        while low < high:
            middle: i64 = (low + high) >> 1
            number = _document_at(numbers, middle)
            if number < wanted:
                low = middle + 1
            else:
                high = middle
                found = number
        self._at = high
        self._current = found
        return found

    def detail(self) -> bytes:
        """The details of the posting that `seek` found."""
        return self._details[self._at]


# -- details: frequency, field mask, and differences of positions; all as numbers with seven bits in a byte


def append_number(data: bytearray, number: int) -> None:
    while number >= 128:
        data.append(number & 127 | 128)
        number >>= 7
    data.append(number)


_known: Final[dict[bytes, bytes]] = {}
#: Share only short strings: longer ones are seldom equal.
MAX_SHARED_DETAIL: Final = 4
_MAX_SHARED: Final = 200_000


def make_detail(frequency: int, mask: int, positions: list[int]) -> bytes:
    data = bytearray()
    append_number(data, frequency)
    append_number(data, mask)
    last = 0
    for position in positions:
        append_number(data, position - last)
        last = position
    detail = bytes(data)
    if len(detail) <= MAX_SHARED_DETAIL:
        shared = _known.get(detail)
        if shared is not None:
            return shared
        if len(_known) < _MAX_SHARED:
            _known[detail] = detail
    return detail


def forget_details(limit: int) -> None:
    """Empty the cache of details if it has more than `limit`."""
    if len(_known) > limit:
        _known.clear()


def frequency_of(detail: bytes) -> int:
    first = detail[0]
    return first if first < 128 else _number_at(detail, 0)


def mask_of(detail: bytes) -> int:
    """A bit for each text field that contains the term."""
    if detail[0] < 128 and detail[1] < 128:
        return detail[1]
    at = 0
    while detail[at] >= 128:
        at += 1
    return _number_at(detail, at + 1)


def _number_at(detail: bytes, at: int) -> int:
    number = 0
    shift = 0
    while True:
        code = detail[at]
        number |= (code & 127) << shift
        if code < 128:
            return number
        shift += 7
        at += 1


def positions_of(detail: bytes) -> list[int]:
    """The positions of the term, in ascending order."""
    found: list[int] = []
    at: i64 = 0
    size: i64 = len(detail)
    for _ in range(2):
        while detail[at] >= 128:
            at += 1
        at += 1
    position = 0
    number = 0
    shift = 0
    while at < size:
        code = detail[at]
        at += 1
        number |= (code & 127) << shift
        if code < 128:
            position += number
            found.append(position)
            number = 0
            shift = 0
        else:
            shift += 7
    return found
