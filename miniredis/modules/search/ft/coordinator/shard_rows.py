"""Read the rows of all shards of a cluster in parts: shard after shard, with one part of each requested ahead."""

from __future__ import annotations

from collections import deque
from typing import Any, Final

from twisted.internet.defer import Deferred

from miniredis.commands.context import Context
from miniredis.modules.search.aggregation.pipeline import RowSource
from miniredis.modules.search.aggregation.wire_values import rows_from_wire
from miniredis.modules.search.base.columns import Columns, Row
from miniredis.modules.search.base.display_values import with_display
from miniredis.modules.search.ft.coordinator.requests import READ
from miniredis.modules.search.ft.coordinator.search_merging import Answers
from miniredis.modules.search.ft.coordinator.shards import Here, NoAnswer, Shard
from miniredis.modules.search.ft.result_cursors import RemoteRows
from miniredis.resp.errors import ReplyError

#: The number of rows that a shard sends in one reply.
ROWS_A_REQUEST: Final = 1000


class ShardRows(RowSource):
    """Rows received from shards.  `counts_rows`: the total is their number, else the sum of the shards' totals."""

    def __init__(self, columns: Columns, counts_rows: bool) -> None:
        super().__init__(columns)
        self.waiting: deque[Row] = deque()
        self.counts_rows = counts_rows

    def rows(self, most: int) -> list[Row]:
        waiting = self.waiting
        found = [waiting.popleft() for _ in range(min(most, len(waiting)))]
        if self.counts_rows:
            self.counted += len(found)
        self.taken += len(found)
        return found


class ShardReader:
    """Reads the rows of one shard.  `here` runs a request on this node."""

    def __init__(self, shard: Shard, words: list[bytes], here: Any, ctx: Context, patience_s: float) -> None:
        self._shard = shard
        self._index = words[1]
        self._here = here
        self._ctx = ctx
        self._patience_s = patience_s
        #: The last reply, until `take` is called.
        self.result: object = None
        self.has_result = False
        self._waiting: Deferred[None] | None = None
        self._is_over = False
        #: The shard's cursor, while it has more rows; and whether any reply was followed by another request.
        self._cursor = 0
        self.is_continued = False
        self._ask(words).addBoth(self._receive)

    def _ask(self, words: list[bytes]) -> Deferred[object]:
        here: Here = lambda: self._here(self._ctx, words)  # noqa: E731  # a def would repeat the type
        return self._shard.ask([READ, *words], here, self._patience_s)

    def _receive(self, result: object) -> None:
        self.result = result
        self.has_result = True
        self._cursor = result[-1] if isinstance(result, list) else 0
        if self._is_over:
            self._forget_rest()
        waiting, self._waiting = self._waiting, None
        if waiting is not None:
            waiting.callback(None)

    def wait(self) -> Deferred[None]:
        """A Deferred that fires when there is a reply."""
        self._waiting = Deferred()
        return self._waiting

    def take(self) -> object:
        """Return the last reply and forget it."""
        self.has_result = False
        result, self.result = self.result, None
        return result

    def request_next(self, cursor: int) -> bool:
        """Request the next part; returns False if there is none."""
        if cursor:
            self._cursor, self.is_continued = 0, True
            self._ask([b"FT.CURSOR", b"READ", self._index, b"%d" % cursor]).addBoth(self._receive)
        return cursor != 0

    def end(self) -> None:
        """Delete the shard's cursor: the remaining rows are not needed."""
        self._is_over = True
        self._forget_rest()

    def _forget_rest(self) -> None:
        self.take()
        cursor, self._cursor = self._cursor, 0
        if cursor:
            words = [b"FT.CURSOR", b"DEL", self._index, b"%d" % cursor]
            self._ask(words).addErrback(lambda failure: failure.trap(NoAnswer) and None)


class ClusterReader(RemoteRows):
    """Reads the rows of all shards for one aggregation."""

    def __init__(self, readers: list[ShardReader], source: ShardRows, answers: Answers, keeps_rows: bool) -> None:
        self._readers = readers
        self._source = source
        self._answers = answers
        self._keeps_rows = keeps_rows
        self._at = 0

    def wait(self) -> Deferred[None] | None:
        while not self._source.waiting and self._at < len(self._readers):
            reader = self._readers[self._at]
            if not reader.has_result:
                return reader.wait()
            if not self._take(reader, reader.take()):
                self._at += 1
                if self._at == len(self._readers):
                    self._answers.demand_some()
        return None

    def _take(self, reader: ShardReader, result: object) -> bool:
        """Process a reply of a shard; returns whether the shard has more rows."""
        reply = self._answers.take(result)
        if reply is None:
            if reader.is_continued:
                raise ReplyError(b"CLUSTERDOWN A shard has failed after a part of its rows")
            return False
        names, rows, total, failure, cut, cursor = reply
        self._answers.note(cut)
        self._source.waiting.extend(placed_rows(self._source.columns, names, rows_from_wire(rows, with_display)))
        if not self._source.counts_rows:
            self._source.counted += total
        if failure is not None:
            if self._keeps_rows:
                raise ReplyError(failure)
            self.failure = ReplyError(failure)
            self.end()
            return False
        return reader.request_next(cursor)

    def warnings(self) -> list[object]:
        return self._answers.warnings()

    def end(self) -> None:
        for reader in self._readers[self._at :]:
            reader.end()
        self._at = len(self._readers)


def placed_rows(columns: Columns, names: list[bytes] | None, rows: list[Row]) -> list[Row]:
    """Reorder a shard's rows to our columns.  `names`: the shard's columns, if LOAD * added some; else None."""
    if names is None:
        return rows
    places = [columns.place(name) if name else at for at, name in enumerate(names)]
    if places == list(range(len(places))):
        return rows
    found: list[Row] = []
    for row in rows:
        moved: Row = [None] * len(columns.names)
        for place, value in zip(places, row):  # noqa: B905  # a row may be older than the last columns
            moved[place] = value
        found.append(moved)
    return found
