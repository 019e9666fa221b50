"""WITHCOUNT: count all rows of an aggregation before the first one is returned."""

from __future__ import annotations

from collections import deque

from miniredis.modules.search.aggregation.steps import Step
from miniredis.modules.search.base.columns import Columns, Row
from miniredis.modules.search.base.object_sizes import row_bytes


class Count(Step):
    """Counts rows, and stores the first `wanted` until the end.  None: passes them on, to a step that stores them."""

    def __init__(self, columns: Columns, wanted: int | None) -> None:
        super().__init__(columns)
        self.keeps_rows = wanted is not None
        self.seen: int = 0
        self._wanted: int = wanted or 0
        self._rows: deque[Row] = deque()

    def name(self) -> bytes:
        return b"Depleter"

    def take(self, rows: list[Row]) -> list[Row]:
        self.seen += len(rows)
        if not self.keeps_rows:
            return rows
        self._rows.extend(rows[: min(self._wanted - len(self._rows), len(rows))])
        return []

    def memory(self) -> int:
        return len(self._rows) * row_bytes(self._rows[0]) if self._rows else 0

    def rest(self, most: int) -> list[Row]:
        return [self._rows.popleft() for _ in range(min(most, len(self._rows)))]

    def for_shard(self) -> Step:
        return Count(self.columns, None)
