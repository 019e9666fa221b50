"""The commands CF.* of cuckoo filters, except those of item_commands.py."""

from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.dispatch.contexts import engine_of
from miniredis.formats.errors import FormatError
from miniredis.modules.api import NOTIFY_MODULE, CommandGroup, Context, read_value, write_value
from miniredis.modules.bloom.cuckoo_filter import HEAD, CuckooFilter
from miniredis.modules.bloom.filters import (
    chunk_at,
    integer,
    item_exists,
    most_bytes,
    not_found,
    plain_error,
    put_chunk,
)
from miniredis.modules.bloom.item_commands import add_to_cuckoo
from miniredis.modules.bloom.settings import CuckooSettings
from miniredis.modules.bloom_directives import (
    MAX_BUCKET_SIZE,
    MAX_EXPANSION,
    MAX_ITERATIONS,
)
from miniredis.modules.old_formats.filters import OldCuckooFilter
from miniredis.resp.errors import wrong_number_of_arguments
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import OK, MapReply, Status

cf = CommandGroup("module", NAMED_KEYS)


def _option(words: list[bytes], argv: list[bytes], name: bytes, least: int, most: int, default: int) -> int:
    if name not in words:
        return default
    number = parse_int64(argv[words.index(name) + 4])
    if number is None:
        raise plain_error(b"Couldn't parse " + name)
    if not least <= number <= most:
        raise plain_error(b"%s: value must be in the range [%d, %d]" % (name, least, most))
    return number


@cf.command(
    "CF.RESERVE",
    flags="write denyoom",
    keys=CHANGE_KEY,
    summary="Creates an empty cuckoo filter.",
    syntax="key capacity [BUCKETSIZE bucketsize] [MAXITERATIONS maxiterations] [EXPANSION expansion]",
    acl="only cuckoo write fast",
)
def cf_reserve(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) % 2 == 0:
        raise wrong_number_of_arguments(b"cf.reserve")
    settings = CuckooSettings(ctx)
    settings.capacity = integer(argv[2], b"Bad capacity")
    words = [word.upper() for word in argv[3:-1]]  # the key may be spelt like an option
    settings.iterations = _option(words, argv, b"MAXITERATIONS", 1, MAX_ITERATIONS, settings.iterations)
    settings.bucket_size = _option(words, argv, b"BUCKETSIZE", 1, MAX_BUCKET_SIZE, settings.bucket_size)
    settings.expansion = _option(words, argv, b"EXPANSION", 0, MAX_EXPANSION, settings.expansion)
    settings.demand_capacity(ctx, b"2 * BUCKETSIZE")
    if write_value(ctx, argv[1], CuckooFilter) is not None:
        raise item_exists()
    settings.make(ctx, argv[1])
    ctx.changed(NOTIFY_MODULE, b"cf.reserve", argv[1])
    return OK


def _insert_with_options(ctx: Context, argv: list[bytes], only_new: bool) -> object:
    settings = CuckooSettings(ctx)
    items: list[bytes] = []
    at = 2
    while at < len(argv):
        word = argv[at].upper()
        at += 1
        if word == b"ITEMS":
            items = argv[at:]
            break
        if word == b"NOCREATE":
            settings.may_create = False
        elif word != b"CAPACITY":
            raise plain_error(b"Unknown argument received")
        elif at < len(argv):
            settings.capacity = integer(argv[at], b"Bad capacity")
            settings.demand_capacity(ctx, b"cf-bucket-size * 2")
            at += 1
    if not items:
        raise wrong_number_of_arguments(argv[0].lower())
    replies = add_to_cuckoo(ctx, argv[1], items, settings, only_new=only_new)
    # INSERTNX has three different results, so it replies numbers in RESP3 too.
    if only_new or ctx.resp == 2:
        return list(replies)
    return [reply > 0 for reply in replies]


@cf.command(
    "CF.INSERT",
    arity=-4,
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N * K) where N is the number of items and K the number of layers",
    summary="Adds items to a cuckoo filter; creates the filter if it does not exist.",
    syntax="key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...]",
    acl="only cuckoo write",
)
def cf_insert(ctx: Context, argv: list[bytes]) -> object:
    return _insert_with_options(ctx, argv, only_new=False)


@cf.command(
    "CF.INSERTNX",
    arity=-4,
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N * K) where N is the number of items and K the number of layers",
    summary="Adds items that a cuckoo filter does not have yet; creates the filter if it does not exist.",
    syntax="key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...]",
    acl="only cuckoo write",
)
def cf_insertnx(ctx: Context, argv: list[bytes]) -> object:
    return _insert_with_options(ctx, argv, only_new=True)


@cf.command(
    "CF.COMPACT",
    arity=-1,
    # Redis declares it as readonly, although it changes the layers of the filter.
    flags="readonly fast",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the size of the filter",
    summary="Moves the items of a cuckoo filter into its first sub-filters and deletes the empty ones.",
    acl="only cuckoo read",
)
def cf_compact(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) != 2:
        raise wrong_number_of_arguments(b"cf.compact")
    found = ctx.db.lookup(argv[1])
    if not isinstance(found, CuckooFilter):
        raise plain_error(b"Cuckoo filter was not found")
    # Later items find room, or none, by the layers.  So these change only where a write may run.
    if ctx.client.is_replaying or not (engine_of(ctx).role.is_replica or ctx.keyspace.is_frozen):
        compacted = found.copy()  # a running snapshot does not expect a read to change the value
        compacted.compact(goes_on=True)
        ctx.db.put(argv[1], compacted)
        ctx.changed_quietly(argv[1], 1)
    return OK


def _existing(ctx: Context, key: bytes) -> CuckooFilter:
    found = read_value(ctx, key, CuckooFilter)
    if found is None:
        raise not_found()
    return found


@cf.command(
    "CF.INFO",
    flags="readonly fast",
    keys=READ_KEY,
    summary="Describes a cuckoo filter.",
    syntax="key",
    acl="only cuckoo read fast",
)
def cf_info(ctx: Context, argv: list[bytes]) -> object:
    found = _existing(ctx, argv[1])
    flat: list[object] = [
        Status(b"Size"), found.shown_memory(),
        Status(b"Number of buckets"), found.buckets,
        Status(b"Number of filters"), len(found.layers),
        Status(b"Number of items inserted"), found.items,
        Status(b"Number of items deleted"), found.deleted,
        Status(b"Bucket size"), found.bucket_size,
        Status(b"Expansion rate"), found.expansion,
        Status(b"Max iterations"), found.max_iterations,
    ]  # fmt: skip
    return MapReply(flat)


@cf.command(
    "CF.DEBUG",
    flags="readonly fast",
    keys=READ_KEY,
    summary="Describes a cuckoo filter in one line.",
    syntax="key",
    acl="only cuckoo read",
)
def cf_debug(ctx: Context, argv: list[bytes]) -> object:
    return _existing(ctx, argv[1]).describe()


@cf.command(
    "CF.SCANDUMP",
    flags="readonly fast",
    keys=READ_KEY,
    complexity="O(N) where N is the size of a chunk",
    summary="Returns a cuckoo filter chunk by chunk.",
    syntax="key iterator",
    acl="only cuckoo read",
)
def cf_scandump(ctx: Context, argv: list[bytes]) -> object:
    iterator = parse_int64(argv[2])
    if iterator is None or iterator < 0:
        raise plain_error(b"Invalid position")
    found = _existing(ctx, argv[1])
    if not found.items:
        return [0, None]
    if iterator == 0:
        return [1, found.head()]
    data = chunk_at(found.layers, iterator - 1)
    return [iterator + len(data), data] if data else [0, None]


@cf.command(
    "CF.LOADCHUNK",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the size of the chunk",
    summary="Restores a cuckoo filter from the chunks that CF.SCANDUMP returned.",
    syntax="key iterator data",
    acl="only cuckoo write",
)
def cf_loadchunk(ctx: Context, argv: list[bytes]) -> object:
    iterator = parse_int64(argv[2])
    if not iterator:
        raise plain_error(b"Invalid position")
    found = write_value(ctx, argv[1], CuckooFilter)
    try:
        if iterator == 1:
            if found is not None:
                raise item_exists()
            found = _from_head(argv[3], most_bytes(ctx))
        elif found is None:
            raise not_found()
        else:
            put_chunk(found.layers, iterator - 1 - len(argv[3]), argv[3])
    except FormatError:
        of_head = b"Couldn't create filter!" if len(argv[3]) == HEAD.size else b"Invalid header"
        raise plain_error(of_head if iterator == 1 else b"Couldn't load chunk!") from None
    ctx.db.put(argv[1], found)
    ctx.changed(NOTIFY_MODULE, b"cf.loadchunk", argv[1])
    return OK


def _from_head(data: bytes, limit: int) -> CuckooFilter:
    try:
        return CuckooFilter.from_head(data, limit)
    except FormatError:
        return OldCuckooFilter.from_head(data, limit)
