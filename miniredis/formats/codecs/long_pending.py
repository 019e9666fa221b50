"""Reads and writes a long pending list in little memory.

An RDB file has all rows of a group without their owners, and then the IDs of each consumer.  Pages have the owner in
each row.  Consumers take turns, so a visit of each page for each consumer would take far too long.
"""

from bisect import bisect_left
from collections.abc import Iterator
from math import isqrt
from typing import Any, Final

from miniredis.datatypes.paging.stubs import PageSource
from miniredis.datatypes.streams.cold_pending import ColdPending, PendingRange
from miniredis.datatypes.streams.id_maps import row_batches
from miniredis.datatypes.streams.pending_pages import (
    ID_BYTES,
    RECORD_BYTES,
    TIME_AT,
    PendingStub,
    cut,
    new_page,
    page_rows,
    record_of,
    row_of,
)
from miniredis.datatypes.streams.stream_groups import Consumer, ConsumerGroup, PendingLoader
from miniredis.datatypes.streams.stream_ids import MAX_ID
from miniredis.datatypes.table import UnreadableValue
from miniredis.formats.errors import FormatError

NOT_PENDING: Final = "a consumer's pending entry is not pending in its group, or belongs to two consumers"
#: One pass over the pages collects as many IDs as this number of pages has; more if it would take over MAX_PASSES.
PASS_PAGES: Final = 64
MAX_PASSES: Final = 32
#: A *claim* is the start of a record: an ID and its owner.
CLAIM_BYTES: Final = 24


def consumers_with_ids(consumers: list[Consumer], cold: ColdPending) -> Iterator[Consumer | bytes]:
    """Each consumer, followed by its IDs in pieces, which may be empty."""
    maps = [consumer.ids for consumer in consumers]  # a checkpoint may replace them between the steps
    first = 0
    while first < len(consumers):
        after, room = first + 1, max(PASS_PAGES * page_rows(), cold.count // MAX_PASSES)
        while after < len(consumers) and cold.owned.get(consumers[after].number, 0) <= room:
            room -= cold.owned.get(consumers[after].number, 0)
            after += 1
        later = {consumer.number: bytearray() for consumer in consumers[first + 1 : after]}
        yield consumers[first]
        yield from _merged(_pass(cold, consumers[first].number, later), maps[first])
        for at in range(first + 1, after):
            yield consumers[at]
            yield from _merged(_pieces(later.pop(consumers[at].number)), maps[at])
        first = after


def _pass(cold: ColdPending, first: int, later: dict[int, bytearray]) -> Iterator[list[bytes]]:
    """Yields the IDs of one owner, and collects those of the next ones."""
    for found in cold.ids_of([first, *later]):
        yield found.pop(first, [])
        for owner, ids in found.items():
            later[owner].extend(b"".join(ids))


def _pieces(ids: bytearray) -> Iterator[list[bytes]]:
    size = page_rows() * ID_BYTES
    for at in range(0, len(ids), size):
        yield cut(bytes(ids[at : at + size]), ID_BYTES)


def _merged(cold: Iterator[list[bytes]], hot: Any) -> Iterator[bytes]:
    start = 0
    for ids in cold:
        end = int.from_bytes(ids[-1], "big") if ids else start - 1
        for batch in row_batches(hot, start, end):
            hot_ids = [row[0].to_bytes(ID_BYTES, "big") for row in batch]
            before = bisect_left(ids, hot_ids[-1])
            yield b"".join(sorted(ids[:before] + hot_ids))
            del ids[:before]
        start = end + 1
        yield b"".join(ids)
    for batch in row_batches(hot, start, MAX_ID):
        yield b"".join([row[0].to_bytes(ID_BYTES, "big") for row in batch])


def add_unowned(group: ConsumerGroup, entry_id: int, delivered_ms: int, deliveries: int) -> None:
    if group.pending.get(entry_id) is not None:
        raise FormatError("an entry is pending twice")
    group.add_unowned(entry_id, delivered_ms, deliveries)


class PagingLoader(PendingLoader):
    """Sorts by distribution, in memory that grows with the square root of the number of rows.

    The rows go to temporary pages, of which some consecutive ones form a *bucket*.  The claims go to further temporary
    pages, apart for each bucket.  At the end one bucket at a time is joined with its claims.
    """

    def __init__(self, source: PageSource, key: bytes) -> None:
        self._source = source
        self._key = key
        self._records: list[bytes] = []
        self._pages: list[PendingStub] = []
        self._bucket_pages: int = 1
        #: For each bucket: its last ID, and its claims in memory and in pages.
        self._ends: list[bytes] = []
        self._claims: list[bytearray] = []
        self._claim_pages: list[list[PendingStub]] = []
        self._owned: dict[int, int] = {}

    def add(self, entry_id: int, delivered_ms: int, deliveries: int) -> None:
        if len(self._records) == page_rows():
            self._end_page()
        self._records.append(record_of((entry_id, 0, delivered_ms, deliveries, 0)))

    def _end_page(self) -> None:
        self._pages.append(new_page(b"".join(self._records), self._source))
        self._records = []

    def end_rows(self) -> None:
        if self._records:
            self._end_page()
        self._bucket_pages = isqrt(len(self._pages)) + 1
        for at in range(0, len(self._pages), self._bucket_pages):
            self._ends.append(_last_id(self._pages[at : at + self._bucket_pages][-1]))
            self._claims.append(bytearray())
            self._claim_pages.append([])

    def give(self, entry_id: bytes, owner: int) -> None:
        bucket = bisect_left(self._ends, entry_id)
        if bucket == len(self._ends):
            raise FormatError(NOT_PENDING)
        self._owned[owner] = self._owned.get(owner, 0) + 1
        claims = self._claims[bucket]
        claims.extend(entry_id + owner.to_bytes(8, "big"))
        if len(claims) == page_rows() * CLAIM_BYTES:
            padding = bytes(RECORD_BYTES - CLAIM_BYTES)
            records = padding.join(cut(bytes(claims), CLAIM_BYTES)) + padding
            self._claim_pages[bucket].append(new_page(records, self._source))
            claims.clear()

    def _read(self, stub: PendingStub, width: int) -> list[bytes]:
        try:
            return cut(stub.read(self._key, keeps=False).fields(0, width), width)
        except UnreadableValue as problem:
            raise FormatError(problem.message.decode("utf-8", "replace")) from None

    def join(self, group: ConsumerGroup) -> Iterator[bool]:
        # rare: pending entries are loaded into pages
        ranges: list[PendingRange] = []
        while self._pages:
            pages, self._pages = self._pages[: self._bucket_pages], self._pages[self._bucket_pages :]
            ends, claims = [_last_id(page) for page in pages], [bytearray() for _ in pages]
            _distribute(cut(bytes(self._claims.pop(0)), CLAIM_BYTES), ends, claims)
            for stub in self._claim_pages.pop(0):
                _distribute(self._read(stub, CLAIM_BYTES), ends, claims)
                yield True
            for stub in pages:
                records = _joined(self._read(stub, RECORD_BYTES), cut(bytes(claims.pop(0)), CLAIM_BYTES), group)
                if records:
                    ranges.append(PendingRange(new_page(records, self._source), b""))
                yield True
        group.set_cold(ColdPending(ranges, self._owned, self._key))


def _last_id(stub: PendingStub) -> bytes:
    return stub.stored.last_id.to_bytes(ID_BYTES, "big")


def _distribute(claims: list[bytes], ends: list[bytes], by_page: list[bytearray]) -> None:
    for claim in claims:
        by_page[bisect_left(ends, claim[:ID_BYTES])].extend(claim)


def _joined(records: list[bytes], claims: list[bytes], group: ConsumerGroup) -> bytes:
    """The records with their owners.  A record without a claim goes to the group, since it may be released."""
    by_id = {claim[:ID_BYTES]: claim for claim in claims}
    joined: list[bytes] = []
    for record in records:
        found = by_id.get(record[:ID_BYTES])
        if found is None:
            row = row_of(record)
            add_unowned(group, row[0], row[2], row[3])
        else:
            joined.append(found + record[TIME_AT:])
    if len(joined) != len(claims):
        raise FormatError(NOT_PENDING)
    return b"".join(joined)


class CheckingLoader(PendingLoader):
    """Keeps no rows.  It compares the IDs of the rows with those of the consumers by the sums of their hashes."""

    def __init__(self) -> None:
        self._sum: int = 0

    def add(self, entry_id: int, delivered_ms: int, deliveries: int) -> None:
        self._sum += hash(entry_id.to_bytes(ID_BYTES, "big"))

    def give(self, entry_id: bytes, owner: int) -> None:
        self._sum -= hash(entry_id)

    def release(self, entry_id: int) -> bool:
        self.give(entry_id.to_bytes(ID_BYTES, "big"), 0)
        return True

    def is_consistent(self) -> bool:
        return self._sum == 0
