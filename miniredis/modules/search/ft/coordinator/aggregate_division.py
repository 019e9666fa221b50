"""Divide the steps of an aggregation between the shards of a cluster and the node that merges their rows.

Both sides build the whole plan from the same request, so that their columns have the same places.  Steps before the
first one that needs the rows of all shards run on the shards only.  That step runs on both sides: partly on each shard,
and once to merge the results.
"""

from __future__ import annotations

from miniredis.modules.search.aggregation.steps import Group, Limit, Nearest, Sort, Step
from miniredis.modules.search.base.columns import Columns
from miniredis.modules.search.ft.aggregate_plan import Plan
from miniredis.modules.search.ft.row_loading import Load


class Division:
    """`nearest`: how many documents a KNN query wants from all shards together; -1 for other queries."""

    def __init__(self, plan: Plan, nearest: int) -> None:
        steps = list(plan.steps)
        if nearest >= 0:
            # Column 0 is the distance that the query itself measures.
            steps.insert(0, Nearest(plan.columns, 0, nearest))
        at = 0
        while at < len(steps) and not isinstance(steps[at], (Group, Sort, Limit)):
            at += 1
        self._before = steps[:at]
        self._shared = steps[at] if at < len(steps) else None
        self._after = steps[at + 1 :]
        #: The columns of the rows that a shard sends.
        self.columns: Columns = self._shared.columns if isinstance(self._shared, Group) else plan.columns

    def _loads(self) -> list[Step]:
        """LOAD steps after the shared step: only shards can read documents, and may do so earlier."""
        if self._shared is None or isinstance(self._shared, Group):
            return []
        found: list[Step] = []
        for step in self._after:
            if isinstance(step, Group):
                break
            if isinstance(step, Load):
                found.append(step)
        return found

    def steps_of_shard(self) -> list[Step]:
        part = [] if self._shared is None or isinstance(self._shared, Nearest) else [self._shared.part()]
        return [*self._before, *part, *self._loads()]

    def steps_of_merging(self) -> list[Step]:
        if self._shared is None:
            return []
        self._shared.merge_parts()
        loads = self._loads()
        return [self._shared, *[step for step in self._after if step not in loads]]

    def counts_rows(self) -> bool:
        """Whether the total is the number of received rows, not the sum of the shards' totals."""
        return self._shared is None or (isinstance(self._shared, Limit) and not self._shared.counts_only)
