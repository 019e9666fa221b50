"""Selects the node of a shard for a read: the primary, a replica, any of them, or the fastest.

`now` is passed in, in seconds.  "nearest" compares a moving average of reply times, and sometimes tries another node,
because latencies change.
"""

import random
from collections.abc import Sequence
from typing import Final

from miniredis.client.settings import Address

#: Seconds for which a replica is not used after a failure.
REST_S: Final = 1.0
#: Weight of the last reply time in the average, and the share of reads that go to another node than the fastest.
WEIGHT: Final = 0.2
EXPLORED: Final = 0.03


class Reading:
    """The selection for one client, with its records about nodes."""

    def __init__(self, way: str) -> None:
        self.way = way
        #: Time until which a node is not used.
        self._avoided_until_s: dict[Address, float] = {}
        #: Average reply time in seconds.
        self._delays: dict[Address, float] = {}

    def choose(self, primary: Address, replicas: Sequence[Address], now: float) -> Address:
        """Select a node; the primary if no other can be used."""
        for rested in [each for each, until in self._avoided_until_s.items() if until <= now]:
            del self._avoided_until_s[rested]
        available = [each for each in replicas if each not in self._avoided_until_s]
        if self.way == "primary" or not available:
            return primary
        if self.way == "replica":
            return random.choice(available)
        nodes = [primary, *available]
        if self.way == "any" or random.random() < EXPLORED:
            return random.choice(nodes)
        # Nodes without a measurement are tried first.
        return min(nodes, key=lambda each: self._delays.get(each, -1.0))

    def failed(self, node: Address, now: float) -> None:
        """Record a failure: do not use the node for a while."""
        self._avoided_until_s[node] = now + REST_S

    def answered(self, node: Address, seconds: float) -> None:
        """Record a reply time."""
        before = self._delays.get(node, seconds)
        self._delays[node] = before + WEIGHT * (seconds - before)

    def keep(self, nodes: set[Address]) -> None:
        """Delete the records of all other nodes."""
        self._delays = {each: delay for each, delay in self._delays.items() if each in nodes}
