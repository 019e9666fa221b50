"""Replays the commands of miniredis 0.1 that create filters.

Its log has only the items that were new to a filter.  With another hash function the other items would be missing, so
the filters are those of filters.py.
"""

from typing import Final

from miniredis.formats.errors import FormatError
from miniredis.modules.api import NOTIFY_MODULE, Context, ModuleValue
from miniredis.modules.bloom.commands import bf_loadchunk
from miniredis.modules.bloom.cuckoo_commands import cf_loadchunk
from miniredis.modules.bloom.cuckoo_filter import DEFAULT_BUCKET, DEFAULT_ITERATIONS
from miniredis.modules.bloom.filters import WITHOUT_LIMIT, item_exists
from miniredis.modules.old_formats.filters import OldBloomFilter, OldCuckooFilter
from miniredis.resp.errors import error
from miniredis.resp.replies import OK


def _store(ctx: Context, argv: list[bytes], value: ModuleValue) -> object:
    ctx.db.put(argv[1], value)
    ctx.changed(NOTIFY_MODULE, argv[0].lower(), argv[1])
    return OK


def _options(ctx: Context, argv: list[bytes], first: int) -> dict[bytes, int]:
    """The options of a command that creates a key; the last of a name counts."""
    if ctx.db.lookup_write(argv[1]) is not None:
        raise item_exists()
    return {name.upper(): int(text) for name, text in zip(argv[first::2], argv[first + 1 :: 2], strict=True)}


def _bf_reserve(ctx: Context, argv: list[bytes]) -> object:
    growth = _options(ctx, argv, 4).get(b"EXPANSION", 2)
    value = OldBloomFilter(int(argv[3]), float(argv[2]), growth, is_fixed=growth == 0)
    value.error = float(argv[2])
    return _store(ctx, argv, value)


def _cf_reserve(ctx: Context, argv: list[bytes]) -> object:
    options = _options(ctx, argv, 3)
    bucket_size = options.get(b"BUCKETSIZE", DEFAULT_BUCKET)
    iterations = options.get(b"MAXITERATIONS", DEFAULT_ITERATIONS)
    return _store(ctx, argv, OldCuckooFilter(int(argv[2]), bucket_size, iterations, options.get(b"EXPANSION", 1)))


def _loadchunk(ctx: Context, argv: list[bytes]) -> object:
    """The first chunk replaces an existing filter."""
    is_bloom = argv[0].upper() == b"BF.LOADCHUNK"
    if int(argv[2]) != 1:
        return bf_loadchunk(ctx, argv) if is_bloom else cf_loadchunk(ctx, argv)
    try:
        return _store(ctx, argv, (OldBloomFilter if is_bloom else OldCuckooFilter).from_head(argv[3], WITHOUT_LIMIT))
    except FormatError:
        raise error(b"received bad data") from None


COMMANDS: Final = {
    b"bf.reserve": _bf_reserve,
    b"cf.reserve": _cf_reserve,
    b"bf.loadchunk": _loadchunk,
    b"cf.loadchunk": _loadchunk,
}
