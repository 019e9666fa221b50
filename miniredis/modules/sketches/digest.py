"""t-digests: estimate the distribution of values with some hundred centroids, most exactly near both ends.

This is Dunning's merging digest.  New values are appended to a buffer after the centroids.  When the buffer is full or
the digest is queried, all are sorted and neighbours are merged as far as their position in the distribution permits.
Every step is the same as in Redis's library, so that a digest gives the same results after it moves between servers.
"""

from collections.abc import Callable, Iterator
from math import ceil, floor, inf, isclose, log, nan, pi
from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.formats.errors import FormatError
from miniredis.modules.items import MAX_LOADED_COUNT, STEP_ELEMENTS, ItemReader, ItemWriter
from miniredis.modules.values import SteppedValue
from miniredis.native import from_native

LARGEST: Final = float.fromhex("0x1.fffffffffffffp+1023")
#: The limit for COMPRESSION in loaded data; no machine has memory for more centroids.
MAX_COMPRESSION: Final = 1 << 32
FIXED_BYTES: Final = 8
NODE_BYTES: Final = 16
#: The objects of an empty digest; a number; a mean with its places in both lists, which keep room for growing.
DIGEST_MEMORY: Final = 332
NUMBER_MEMORY: Final = 32
NODE_MEMORY: Final = NUMBER_MEMORY + 18
#: The quicksort of Redis takes quadratic time for equal means; it is used only for so many times the same mean.
MAX_EQUAL: Final = 1000


@mypyc_attr(acyclic=True)
class Digest(SteppedValue):
    """A t-digest; the module docstring describes it."""

    TYPE: ClassVar[str] = "TDIS-TYPE"
    ENCODING: ClassVar[int] = 0
    OLDEST_ENCODING: ClassVar[int] = 0

    __slots__ = (
        "capacity",
        "compression",
        "compressions",
        "highest",
        "lowest",
        "means",
        "merged",
        "merged_weight",
        "waiting_weight",
        "weights",
    )

    def __init__(self, compression: int) -> None:
        self.compression = compression
        self.capacity = 6 * compression + 10
        self.reset()

    def reset(self) -> None:
        self.lowest = LARGEST
        self.highest = -LARGEST
        #: The centroids, followed by the buffered values.
        self.means: list[float] = []
        self.weights: list[int] = []
        self.merged = 0
        self.merged_weight = 0
        self.waiting_weight = 0
        self.compressions = 0

    def size(self) -> int:
        """The number of values that were added."""
        return self.merged_weight + self.waiting_weight

    def waiting(self) -> int:
        return len(self.means) - self.merged

    def add(self, value: float, weight: int = 1) -> None:
        if len(self.means) >= self.capacity - 1:
            digest_compress(self)
        self.lowest = min(self.lowest, value)
        self.highest = max(self.highest, value)
        self.means.append(value)
        self.weights.append(weight)
        self.waiting_weight += weight

    def merge(self, other: Digest) -> None:
        """Add the centroids of another digest, which may be this one."""
        digest_compress(self)
        digest_compress(other)
        weights = other.weights[:]
        for place, mean in enumerate(other.means[:]):
            self.add(mean, weights[place])

    def compress(self) -> None:
        """Merge the buffered values into the centroids."""
        if not self.waiting():
            return
        _sort(self.means, self.weights)
        total = float(self.size())
        if total > 1:
            self._merge_neighbours(total)
        self.merged = len(self.means)
        self.merged_weight += self.waiting_weight
        self.waiting_weight = 0
        self.compressions += 1

    def _merge_neighbours(self, total: float) -> None:
        normalizer = self.compression / (2 * pi * total * log(total))
        means = [self.means[0]]
        weights = [self.weights[0]]
        before = 0.0  # the weight of all centroids before the last one
        for mean, weight in zip(self.means[1:], self.weights[1:], strict=True):
            proposed = float(weights[-1]) + weight
            bound = proposed * normalizer
            begin = before / total
            end = (before + proposed) / total
            if bound <= begin * (1 - begin) and bound <= end * (1 - end):
                weights[-1] += weight
                means[-1] += (mean - means[-1]) * weight / weights[-1]
            else:
                before += weights[-1]
                means.append(mean)
                weights.append(weight)
        self.means, self.weights = means, weights

    # -- queries

    def share_below(self, value: float) -> float:
        """The share of values below `value`, counting half of the equal ones; nan if the digest is empty."""
        digest_compress(self)
        means, weights, total = self.means, self.weights, float(self.merged_weight)
        if not means:
            return nan
        if value < self.lowest:
            return 0.0
        if value > self.highest:
            return 1.0
        if len(means) == 1:
            # The range of all values.
            width = self.highest - self.lowest
            return 0.5 if value - self.lowest <= width else (value - self.lowest) / width
        if value < means[0]:
            if value == self.lowest:
                return 0.5 / total
            return (1 + (value - self.lowest) / (means[0] - self.lowest) * (weights[0] / 2 - 1)) / total
        if value > means[-1]:
            if value == self.highest:
                return 1 - 0.5 / total
            return 1 - (1 + (self.highest - value) / (self.highest - means[-1]) * (weights[-1] / 2 - 1)) / total
        return self._share_within(value, total)

    def _share_within(self, value: float, total: float) -> float:
        """The share of samples below `value`, which is between the first and the last centroid."""
        means, weights = self.means, self.weights
        before = 0.0
        for place in range(len(means) - 1):
            mean, weight = means[place], weights[place]
            if mean == value:
                equal = 0.0
                while place < len(means) and means[place] == value:
                    equal += weights[place]
                    place += 1
                return (before + equal / 2) / total
            if mean <= value < means[place + 1]:
                return self._interpolated(place, value, before) / total
            before += weight
        return 1 - 0.5 / total

    def _interpolated(self, place: int, value: float, before: float) -> float:
        """The weight below a value between two centroids.

        A centroid of weight 1 is a single value, whose position is exact.
        """
        weight, following = self.weights[place], self.weights[place + 1]
        gap = self.means[place + 1] - self.means[place]
        both = (weight + following) / 2
        if gap <= 0:
            return before + both
        if weight == 1 and following == 1:
            return before + 1
        left = 0.5 if weight == 1 else 0.0
        right = 0.5 if weight != 1 and following == 1 else 0.0
        return before + weight / 2 + left + (both - left - right) * (value - self.means[place]) / gap

    def quantiles(self, shares: list[float]) -> list[float]:
        """The quantiles for `shares`, which must be in ascending order."""
        digest_compress(self)
        if not self.means:
            return [nan] * len(shares)
        if len(self.means) == 1:
            return [self.means[0]] * len(shares)
        walk = _Walk(self)
        return [walk.value_at(share * float(self.merged_weight)) for share in shares]

    def at_rank(self, share: float) -> float:
        """One quantile; below the second value it is the smallest value."""
        digest_compress(self)
        if len(self.means) > 1 and share * float(self.merged_weight) < 1:
            return self.lowest
        return self.quantiles([share])[0]

    def trimmed_mean(self, low: float, high: float) -> float:
        """The mean of the values between two quantiles."""
        digest_compress(self)
        if not self.means:
            return nan
        if len(self.means) == 1:
            return self.means[0]
        first, last = float(floor(self.merged_weight * low)), float(ceil(self.merged_weight * high))
        done = total = count = 0.0
        for place, mean in enumerate(self.means):
            weight = whole = float(self.weights[place])
            weight -= min(max(0.0, first - done), weight)
            weight = min(max(0.0, last - done), weight)
            done += whole
            total += mean * weight
            count += weight
            if done >= last:
                break
        return total / count if count else nan

    # -- copying and saving

    def memory(self) -> int:
        large_weights = self.merged // 2 if self.merged_weight > 256 * self.merged else 0  # Python shares small ones
        return DIGEST_MEMORY + NODE_MEMORY * len(self.means) + NUMBER_MEMORY * large_weights

    def shown_memory(self) -> int:
        """The size that TDIGEST.INFO shows: Redis allocates all nodes at once."""
        return FIXED_BYTES + NODE_BYTES * self.capacity

    def copy(self) -> Digest:
        twin = Digest(self.compression)
        twin.lowest, twin.highest = self.lowest, self.highest
        twin.means, twin.weights = self.means[:], self.weights[:]
        twin.merged, twin.merged_weight, twin.waiting_weight = self.merged, self.merged_weight, self.waiting_weight
        twin.compressions = self.compressions
        return twin

    def free_effort(self) -> int:
        return 1 + len(self.means) // 64

    def save_in_steps(self, items: ItemWriter) -> Iterator[None]:
        digest_compress(self)
        for number in (float(self.compression), self.lowest, self.highest):
            items.double(number)
        for count in (self.capacity, self.merged, 0, self.compressions):
            items.unsigned(count)  # Redis saves these signed numbers as unsigned items
        items.double(self.merged_weight)
        items.double(0)
        for numbers in (self.means, self.weights):
            for start in range(0, self.merged, STEP_ELEMENTS):
                for number in numbers[start : start + STEP_ELEMENTS]:
                    items.double(number)
                yield

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> Digest:
        compression, lowest, highest = items.double(), items.double(), items.double()
        items.unsigned()
        merged, waiting, compressions = items.unsigned(), items.unsigned(), items.unsigned()
        total, _ = items.double(), items.double()
        if not 1 <= compression <= MAX_COMPRESSION or waiting or merged * 2 != items.left():
            raise FormatError("a t-digest of another size than it says")
        found = cls(int(compression))
        found.lowest, found.highest, found.compressions = lowest, highest, min(compressions, MAX_LOADED_COUNT)
        found.means = [items.double() for _ in range(merged)]
        found.weights = [int(items.double()) for _ in range(merged)]
        found.merged, found.merged_weight = merged, sum(found.weights)
        # Weights are saved as doubles, which round numbers above 2 ** 53.
        if any(weight < 1 for weight in found.weights) or not isclose(found.merged_weight, total, rel_tol=1e-15):
            raise FormatError("a t-digest that counts wrongly")
        return found


class _Walk:
    """One pass over the centroids, for quantiles in ascending order."""

    def __init__(self, digest: Digest) -> None:
        self._digest = digest
        self._place = 0
        self._before = digest.weights[0] / 2

    def value_at(self, index: float) -> float:
        """The estimated value at `index` in the sorted list of all values."""
        digest = self._digest
        means, weights, total = digest.means, digest.weights, digest.merged_weight
        first, last = weights[0], weights[-1]
        if first > 1 and index < first / 2:
            # Of this centroid's values, the smallest is known exactly; with a weight of 2 only that one is below the
            # mean.
            if first == 2:
                return digest.lowest
            return digest.lowest + (index - 1) / (first / 2 - 1) * (means[0] - digest.lowest)
        if index > total - 1:
            return digest.highest
        if last > 1 and total - index <= last / 2:
            if last == 2:
                return digest.highest
            return digest.highest - (total - index - 1) / (last / 2 - 1) * (digest.highest - means[-1])
        while self._place < len(means) - 1:
            place = self._place
            both = (weights[place] + weights[place + 1]) / 2
            if self._before + both > index:
                return self._between(place, both, index)
            self._before += both
            self._place += 1
        behind = index - total - last / 2.0
        return _weighted(means[-1], behind, digest.highest, last / 2 - behind)

    def _between(self, place: int, both: float, index: float) -> float:
        """Interpolate between two centroids; near a centroid of weight 1 return its value."""
        means, weights = self._digest.means, self._digest.weights
        left = right = 0.0
        if weights[place] == 1:
            if index - self._before < 0.5:
                return means[place]
            left = 0.5
        if weights[place + 1] == 1:
            if self._before + both - index <= 0.5:
                return means[place + 1]
            right = 0.5
        behind = index - self._before - left
        ahead = self._before + both - index - right
        return _weighted(means[place], ahead, means[place + 1], behind)


def _weighted(one: float, one_weight: float, other: float, other_weight: float) -> float:
    """The weighted mean, limited to the range between both values."""
    if one > other:
        one, one_weight, other, other_weight = other, other_weight, one, one_weight
    weight = one_weight + other_weight
    mean = (one * one_weight + other * other_weight) / weight if weight else inf
    return max(one, min(mean, other))


def _sort(means: list[float], weights: list[int]) -> None:
    """Sort means and weights by the means.

    If equal means have different weights, their order decides which are merged; then the quicksort of Redis is used to
    get the same order.
    """
    order = sorted(range(len(means)), key=means.__getitem__)
    ordered = [means[place] for place in order]
    if not any(one == other for one, other in zip(ordered, ordered[MAX_EQUAL:], strict=False)):
        for one, other in zip(order, order[1:], strict=False):
            if means[one] == means[other] and weights[one] != weights[other]:
                _quicksort(means, weights)
                return
    means[:] = ordered
    weights[:] = [weights[place] for place in order]


def _quicksort(means: list[float], weights: list[int]) -> None:
    """Quicksort with the middle element as pivot, without recursion."""
    ranges = [(0, len(means) - 1)]
    while ranges:
        start, end = ranges.pop()
        if start >= end:
            continue
        if end - start == 1:
            if means[start] > means[end]:
                _swap(means, weights, start, end)
            continue
        middle = (start + end) // 2
        pivot = means[middle]
        _swap(means, weights, middle, end)
        smaller = start
        for place in range(start, end):
            if means[place] < pivot:
                _swap(means, weights, smaller, place)
                smaller += 1
        _swap(means, weights, smaller, end)
        ranges += [(start, smaller - 1), (smaller + 1, end)]


def _swap(means: list[float], weights: list[int], one: int, other: int) -> None:
    means[one], means[other] = means[other], means[one]
    weights[one], weights[other] = weights[other], weights[one]


digest_compress: Final[Callable[[Digest], None]] = from_native("digests", "digest_compress", Digest.compress)
