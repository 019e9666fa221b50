"""Counts values by powers of two: cheap enough to run always, and precise enough for a dashboard."""

from typing import Final

#: The last bucket counts all values from 2**(BUCKETS - 2) on.
BUCKETS: Final = 32


class PowerHistogram:
    """Counts whole numbers from 0 on; bucket i counts those below 2**i, from 2**(i-1) on."""

    def __init__(self) -> None:
        self.counts: list[int] = [0] * BUCKETS
        self.total: int = 0
        self.greatest: int = 0
        #: The greatest value since the start.
        self.record: int = 0

    def note(self, value: int) -> None:
        """Count one value; a negative one (after the clock was set back) counts as 0."""
        value = max(value, 0)
        self.counts[min(value.bit_length(), BUCKETS - 1)] += 1
        self.total += value
        self.greatest = max(self.greatest, value)
        self.record = max(self.record, value)

    def take_greatest(self) -> int:
        """The greatest value since the last call of this method."""
        greatest = self.greatest
        self.greatest = 0
        return greatest


def cumulative(counts: list[int], first: int, last: int) -> list[tuple[int, int]]:
    """(2**i, number of values below it) for the buckets from `first` to `last`, then (0, number of all values).

    The bounds never change, because a Prometheus histogram must keep its buckets.
    """
    found: list[tuple[int, int]] = []
    for bucket in range(first, last + 1):
        found.append((1 << bucket, sum(counts[: bucket + 1])))
    found.append((0, sum(counts)))
    return found
