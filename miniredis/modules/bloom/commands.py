"""The commands BF.* of Bloom filters, except those of item_commands.py."""

from typing import Final

from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.formats.errors import FormatError
from miniredis.modules.api import NOTIFY_MODULE, CommandGroup, Context, read_value, write_value
from miniredis.modules.bloom.bloom_filter import BloomFilter
from miniredis.modules.bloom.filters import (
    chunk_at,
    integer,
    item_exists,
    most_bytes,
    not_found,
    plain_error,
    put_chunk,
)
from miniredis.modules.bloom.item_commands import add_to_bloom
from miniredis.modules.bloom.settings import DEFAULT_GROWTH, BloomSettings
from miniredis.modules.bloom_directives import MAX_CAPACITY, MAX_EXPANSION
from miniredis.modules.old_formats.filters import OldBloomFilter
from miniredis.resp.errors import error, wrong_number_of_arguments
from miniredis.resp.numbers import parse_double, parse_int64
from miniredis.resp.replies import OK, MapReply, Status

bf = CommandGroup("module", NAMED_KEYS)

#: The words that select one field of BF.INFO, in the order of the fields.
INFO_OPTIONS: Final = (b"CAPACITY", b"SIZE", b"FILTERS", b"ITEMS", b"EXPANSION")


@bf.command(
    "BF.RESERVE",
    flags="write denyoom",
    keys=CHANGE_KEY,
    summary="Creates an empty Bloom filter.",
    syntax="key error_rate capacity [EXPANSION expansion] [NONSCALING]",
    acl="only bloom write fast",
)
def bf_reserve(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 7:
        raise wrong_number_of_arguments(b"bf.reserve")
    settings = BloomSettings(ctx)
    rate = parse_double(argv[2])
    if rate is None:
        raise error(b"bad error rate")
    if not 0 < rate < 1:
        raise error(b"error rate must be in the range (0.000000, 1.000000)")
    settings.rate = rate
    settings.capacity = integer(argv[3], b"ERR bad capacity")
    words = [word.upper() for word in argv[4:]]
    # A larger capacity is accepted if bf.max-filter-bytes has room for it.
    if settings.capacity <= 0 or (settings.capacity > MAX_CAPACITY and not settings.fits(ctx)):
        raise error(b"capacity must be in the range [1, %d]" % MAX_CAPACITY)
    if b"NONSCALING" in words:
        settings.is_fixed = True
        if ctx.client.is_replaying:
            settings.growth = DEFAULT_GROWTH  # a filter with another one is logged as a RESTORE
    if b"EXPANSION" in words:
        at = words.index(b"EXPANSION") + 5
        if at == len(argv):
            raise error(b"no expansion")
        settings.growth = integer(argv[at], b"ERR bad expansion")
        if settings.growth and (b"NONSCALING" in words or (settings.is_fixed and not ctx.client.is_replaying)):
            raise plain_error(b"Nonscaling filters cannot expand")
        if settings.growth < 0:
            raise error(b"expansion must be in the range [0, %d]" % MAX_EXPANSION)
        settings.is_fixed = settings.growth == 0
    if write_value(ctx, argv[1], BloomFilter) is not None:
        raise item_exists()
    settings.make(ctx, argv[1])
    ctx.changed(NOTIFY_MODULE, b"bf.reserve", argv[1])
    return OK


def _insert_options(settings: BloomSettings, argv: list[bytes]) -> list[bytes]:
    """Parse the options of BF.INSERT into `settings`; return the items after them."""
    at = 2
    while at < len(argv):
        word = argv[at].upper()
        at += 1
        if word == b"ITEMS":
            return argv[at:]
        if word == b"NOCREATE":
            settings.may_create = False
        elif word == b"NONSCALING":
            settings.is_fixed = True
        elif word not in (b"CAPACITY", b"ERROR", b"EXPANSION"):
            raise plain_error(b"Unknown argument received")
        elif at == len(argv):
            break
        else:
            _take_number(settings, word, argv[at])
            at += 1
    return []


def _take_number(settings: BloomSettings, word: bytes, text: bytes) -> None:
    if word == b"CAPACITY":
        settings.capacity = integer(text, b"Bad capacity")
        if settings.capacity < 1:
            raise plain_error(b"Bad capacity")
    elif word == b"EXPANSION":
        settings.growth = integer(text, b"Bad expansion")
        if settings.growth < 0:
            raise plain_error(b"Bad expansion")
    else:
        rate = parse_double(text)
        if rate is None or not 0 < rate < 1:
            raise plain_error(b"Bad error rate")
        settings.rate = rate


@bf.command(
    "BF.INSERT",
    arity=-4,
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(K*N) where K is the number of hash functions and N the number of items",
    summary="Adds items to a Bloom filter; creates the filter if it does not exist.",
    syntax="key [CAPACITY capacity] [ERROR error] [EXPANSION expansion] [NOCREATE] [NONSCALING] ITEMS item [item ...]",
    acl="only bloom write",
)
def bf_insert(ctx: Context, argv: list[bytes]) -> object:
    settings = BloomSettings(ctx)
    items = _insert_options(settings, argv)
    if not items:
        raise wrong_number_of_arguments(b"bf.insert")
    settings.is_fixed = settings.is_fixed or settings.growth == 0
    found = ctx.db.lookup_write(argv[1])
    if found is None and settings.capacity > MAX_CAPACITY and not settings.fits(ctx):
        raise plain_error(b"Bad capacity")
    return add_to_bloom(ctx, argv[1], found, items, settings)


@bf.command(
    "BF.CARD",
    flags="readonly fast",
    keys=READ_KEY,
    summary="Returns the number of distinct items added to a Bloom filter.",
    syntax="key",
    acl="only bloom read fast",
)
def bf_card(ctx: Context, argv: list[bytes]) -> object:
    found = read_value(ctx, argv[1], BloomFilter)
    return 0 if found is None else found.count()


def _existing(ctx: Context, key: bytes) -> BloomFilter:
    found = read_value(ctx, key, BloomFilter)
    if found is None:
        raise not_found()
    return found


@bf.command(
    "BF.INFO",
    flags="readonly fast",
    keys=READ_KEY,
    summary="Describes a Bloom filter.",
    syntax="key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]",
    acl="only bloom read fast",
)
def bf_info(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 3:
        raise wrong_number_of_arguments(b"bf.info")
    found = _existing(ctx, argv[1])
    flat: list[object] = [
        Status(b"Capacity"), found.capacity(),
        Status(b"Size"), found.shown_memory(),
        Status(b"Number of filters"), len(found.links),
        Status(b"Number of items inserted"), found.count(),
        Status(b"Expansion rate"), None if found.is_fixed() else found.growth,
    ]  # fmt: skip
    if len(argv) == 2:
        return MapReply(flat)
    if argv[2].upper() not in INFO_OPTIONS:
        raise plain_error(b"Invalid information value")
    at = 2 * INFO_OPTIONS.index(argv[2].upper())
    return MapReply(flat[at : at + 2]) if ctx.resp == 3 else [flat[at + 1]]


@bf.command(
    "BF.DEBUG",
    flags="readonly fast",
    keys=READ_KEY,
    complexity="O(N) where N is the number of links",
    summary="Describes each sub-filter of a Bloom filter.",
    syntax="key",
    acl="only bloom read",
)
def bf_debug(ctx: Context, argv: list[bytes]) -> object:
    return list(_existing(ctx, argv[1]).describe())


@bf.command(
    "BF.SCANDUMP",
    flags="readonly fast",
    keys=READ_KEY,
    complexity="O(N) where N is the size of a chunk",
    summary="Returns a Bloom filter chunk by chunk.",
    syntax="key iterator",
    acl="only bloom read",
)
def bf_scandump(ctx: Context, argv: list[bytes]) -> object:
    found = _existing(ctx, argv[1])
    iterator = integer(argv[2], b"Second argument must be numeric")
    if iterator == 0:
        return [1, found.head()]
    # The iterator is the position plus one.
    data = chunk_at([link.bits for link in found.links], iterator - 1) if iterator > 0 else b""
    return [iterator + len(data) if data else 0, data]


@bf.command(
    "BF.LOADCHUNK",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the size of the chunk",
    summary="Restores a Bloom filter from the chunks that BF.SCANDUMP returned.",
    syntax="key iterator data",
    acl="only bloom write",
)
def bf_loadchunk(ctx: Context, argv: list[bytes]) -> object:
    # The iterator was returned together with the chunk, so it is the position after it.
    iterator = parse_int64(argv[2])
    if iterator is None:
        raise error(b"Second argument must be numeric")
    found = write_value(ctx, argv[1], BloomFilter)
    try:
        if found is None and iterator == 1:
            found = _from_head(argv[3], most_bytes(ctx))
        elif found is None:
            raise not_found()
        else:
            position = iterator - len(argv[3])
            if position < 0 or iterator <= 0:
                raise error(b"received bad data")
            put_chunk([link.bits for link in found.links], position - 1, argv[3])
    except FormatError:
        if found is None:
            raise error(b"received bad data") from None
        has_link = 0 < iterator - len(argv[3]) <= sum([len(link.bits) for link in found.links])
        text = b"invalid chunk - Too big for current filter" if has_link else b"invalid offset - no link found"
        raise error(text) from None
    ctx.db.put(argv[1], found)
    ctx.changed(NOTIFY_MODULE, b"bf.loadchunk", argv[1])
    return OK


def _from_head(data: bytes, limit: int) -> BloomFilter:
    try:
        return BloomFilter.from_head(data, limit)
    except FormatError:
        return OldBloomFilter.from_head(data, limit)
