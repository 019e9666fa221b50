"""WITHCOUNT: count all rows of an aggregation before the first one is returned."""

from collections import deque

from miniredis.modules.search.aggregation.steps import Filter, Limit, Step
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
        #: Later steps that a row must pass to be counted, also if a limit before them cuts it off.
        self.checks: list[Step] = []

    def name(self) -> bytes:
        return b"Depleter"

    def take(self, rows: list[Row]) -> list[Row]:
        self.seen += sum([self._passing(row) for row in rows]) if self.checks else len(rows)
        if not self.keeps_rows:
            return rows
        self._rows.extend(rows[: min(self._wanted - len(self._rows), len(rows))])
        return []

    def _passing(self, row: Row) -> int:
        """1 if a row passes the checks; 0 if it is dropped or cannot be computed."""
        rows: list[Row] = [row.copy()]
        for step in self.checks:
            rows = step.take(rows)
            if not rows:
                step.failure = None  # it fails again if the row belongs to the reply
                return 0
        return 1

    def memory(self) -> int:
        return len(self._rows) * row_bytes(self._rows[0]) if self._rows else 0

    def rest(self, most: int) -> list[Row]:
        return [self._rows.popleft() for _ in range(min(most, len(self._rows)))]

    def for_shard(self) -> Step:
        return Count(self.columns, None)


def count_after_filters(steps: list[Step]) -> None:
    """Let the count leave out the rows that a FILTER after the last SORTBY or LIMIT would drop."""
    count: Count | None = None
    later: list[Step] = []
    for step in steps:
        if isinstance(step, Count):
            count = step
        elif count is not None and not (step.keeps_rows or isinstance(step, Limit)):
            later.append(step)
            if isinstance(step, Filter):
                count.checks = later.copy()
