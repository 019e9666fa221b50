"""The settings of new filters, and how they are created."""

from typing import Final

from miniredis.commands.keys.serialization import replay_as_restore
from miniredis.modules.api import Context
from miniredis.modules.bloom.bloom_filter import TIGHTENING, BloomFilter, bytes_needed
from miniredis.modules.bloom.cuckoo_filter import CuckooFilter
from miniredis.modules.bloom.filters import most_bytes, not_found, plain_error, too_large
from miniredis.modules.bloom_directives import (
    CUCKOO_BUCKET_SIZE,
    CUCKOO_CAPACITY,
    CUCKOO_EXPANSION,
    CUCKOO_ITERATIONS,
    ERROR_RATE,
    EXPANSION,
    INITIAL_CAPACITY,
    MAX_CAPACITY,
)
from miniredis.resp.errors import error

DEFAULT_GROWTH: Final = 2
#: A higher error rate is lowered to this one, as in Redis 8.
HIGHEST_RATE: Final = 0.25


class BloomSettings:
    """The settings of a new filter; the defaults are those of the configuration."""

    def __init__(self, ctx: Context) -> None:
        config = ctx.server.config
        self.rate = float(config.text(ERROR_RATE.name))
        self.capacity = config.int(INITIAL_CAPACITY.name)
        self.growth = config.int(EXPANSION.name)
        self.is_fixed = not self.growth
        self.may_create = True

    def _rate_for(self, ctx: Context) -> float:
        return self.rate if ctx.client.follows_earlier_rules() else min(self.rate, HIGHEST_RATE)

    def fits(self, ctx: Context) -> bool:
        """Whether the filter stays within the limit of its size."""
        rate = self._rate_for(ctx) * (1 if self.is_fixed else TIGHTENING)
        return rate > 0 and bytes_needed(self.capacity, rate) <= most_bytes(ctx)

    def make(self, ctx: Context, key: bytes) -> BloomFilter:
        """Create a filter at `key`, replicated as a BF.RESERVE with all its settings."""
        if not self.may_create:
            raise not_found()
        if not self.fits(ctx):
            raise too_large()
        self.rate = self._rate_for(ctx)
        found = BloomFilter(self.capacity, self.rate, self.growth, self.is_fixed)
        ctx.db.put(key, found)
        if not ctx.effects.replaying:
            return found
        if self.is_fixed and self.growth != DEFAULT_GROWTH:
            replay_as_restore(ctx, ctx.db, key, found)  # it is saved, but BF.RESERVE refuses it beside NONSCALING
            return found
        words = [b"BF.RESERVE", key, repr(self.rate).encode(), b"%d" % self.capacity]
        ctx.replay_as([*words, b"NONSCALING"] if self.is_fixed else [*words, b"EXPANSION", b"%d" % self.growth])
        return found


class CuckooSettings:
    """The settings of a new filter; the defaults are those of the configuration."""

    def __init__(self, ctx: Context) -> None:
        config = ctx.server.config
        self.capacity = config.int(CUCKOO_CAPACITY.name)
        self.bucket_size = config.int(CUCKOO_BUCKET_SIZE.name)
        self.iterations = config.int(CUCKOO_ITERATIONS.name)
        self.expansion = config.int(CUCKOO_EXPANSION.name)
        self.may_create = True
        self._is_replaying = ctx.client.is_replaying

    def make(self, ctx: Context, key: bytes) -> CuckooFilter:
        """Create a filter at `key`, replicated as a CF.RESERVE with all its settings."""
        if not self.may_create:
            raise not_found()
        if self._is_too_small():
            raise error(b"Could not create filter")
        if not self._fits(ctx):
            raise too_large()
        found = CuckooFilter(self.capacity, self.bucket_size, self.iterations, self.expansion)
        ctx.db.put(key, found)
        if ctx.effects.replaying:
            words = [b"CF.RESERVE", key, b"%d" % self.capacity, b"BUCKETSIZE", b"%d" % self.bucket_size]
            words += [b"MAXITERATIONS", b"%d" % self.iterations, b"EXPANSION", b"%d" % self.expansion]
            ctx.replay_as(words)
        return found

    def _is_too_small(self) -> bool:
        return self.bucket_size * 2 > self.capacity and not (self._is_replaying and self.capacity > 0)

    def _fits(self, ctx: Context) -> bool:
        return CuckooFilter.buckets_for(self.capacity, self.bucket_size) * self.bucket_size <= most_bytes(ctx)

    def demand_capacity(self, ctx: Context, least: bytes) -> None:
        """`least` names the lower bound in the error.  Beyond the upper one, bf.max-filter-bytes decides."""
        if self._is_too_small() or (self.capacity > MAX_CAPACITY and not self._fits(ctx)):
            raise plain_error(b"Capacity must be in the range [%b, %d]" % (least, MAX_CAPACITY))
