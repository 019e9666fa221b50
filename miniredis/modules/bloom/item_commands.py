"""The commands that add, find and remove the items of filters.  They are the most frequent.

Those of old_formats/filters.py have other hash functions, and use their own methods instead of the functions in C.
"""

from collections.abc import Callable
from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.keyspace.effects import NOTIFY_MODULE
from miniredis.modules.bloom.bloom_filter import BloomFilter, FilterFull
from miniredis.modules.bloom.cuckoo_filter import CuckooFilter, cuckoo_remove_mark
from miniredis.modules.bloom.filters import most_bytes, too_large
from miniredis.modules.bloom.settings import BloomSettings, CuckooSettings
from miniredis.modules.bloom_directives import CUCKOO_EXPANSIONS
from miniredis.modules.old_formats.filters import OldCuckooFilter
from miniredis.modules.values import write_value
from miniredis.native import from_native
from miniredis.resp.errors import ReplyError, error, wrong_type

item_commands = CommandGroup("module", NAMED_KEYS)

EXPANSIONS_DIRECTIVE: Final = CUCKOO_EXPANSIONS.name

bloom_has: Final[Callable[[BloomFilter, bytes], bool]] = from_native("membership", "bloom_has", BloomFilter.has)
bloom_add_if_room: Final[Callable[[BloomFilter, bytes], bool | None]] = from_native(
    "membership", "bloom_add_if_room", BloomFilter.add_if_room
)
cuckoo_count: Final[Callable[[CuckooFilter, bytes], int]] = from_native(
    "membership", "cuckoo_count", CuckooFilter.count
)
cuckoo_add_if_room: Final[Callable[[CuckooFilter, bytes], bool]] = from_native(
    "membership", "cuckoo_add_if_room", CuckooFilter.add_if_room
)


def add_to_bloom(
    ctx: Context, key: bytes, found: object, items: list[bytes], settings: BloomSettings | None
) -> list[object]:
    """Add items to what was found at `key`, and return whether each is new.

    The first that does not fit ends the list with an error.
    """
    is_new = found is None
    if found is None:
        found = (settings or BloomSettings(ctx)).make(ctx, key)
    if not isinstance(found, BloomFilter):
        raise wrong_type()
    replies: list[object] = []
    added: list[bytes] = []
    for item in items:
        is_added = bloom_add_if_room(found, item) if type(found) is BloomFilter else None
        if is_added is None:
            try:
                is_added = found.add(item, most_bytes(ctx))
            except FilterFull as full:
                replies.append(too_large() if full.at_bound else error(b"non scaling filter is full"))
                break
        replies.append(is_added)
        if is_added:
            added.append(item)
    # Replicate only the added items: with another size limit, a replica might accept those refused here.
    if added and ctx.effects.replaying:
        ctx.replay_as([b"BF.MADD", key, *added])
    if is_new or added:
        ctx.changed(NOTIFY_MODULE, b"bf.add", key)
    return replies


def _is_in_bloom(found: object, item: bytes) -> bool:
    if not isinstance(found, BloomFilter):
        return False
    return bloom_has(found, item) if type(found) is BloomFilter else found.has(item)


@item_commands.command(
    "BF.ADD",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(K) where K is the number of hash functions",
    summary="Adds an item to a Bloom filter.",
    syntax="key item",
    acl="only bloom write",
)
def bf_add(ctx: Context, argv: list[bytes]) -> object:
    found = ctx.db.lookup_write(argv[1])
    is_added = bloom_add_if_room(found, argv[2]) if type(found) is BloomFilter else None
    if is_added is None:
        reply = add_to_bloom(ctx, argv[1], found, [argv[2]], None)[0]
        if isinstance(reply, ReplyError):
            raise reply
        return reply
    if is_added:
        if ctx.effects.replaying:
            ctx.replay_as([b"BF.MADD", argv[1], argv[2]])
        ctx.changed(NOTIFY_MODULE, b"bf.add", argv[1])
    return is_added


@item_commands.command(
    "BF.MADD",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(K*N) where K is the number of hash functions and N the number of items",
    summary="Adds items to a Bloom filter.",
    syntax="key item [item ...]",
    acl="only bloom write",
)
def bf_madd(ctx: Context, argv: list[bytes]) -> object:
    return add_to_bloom(ctx, argv[1], ctx.db.lookup_write(argv[1]), argv[2:], None)


@item_commands.command(
    "BF.EXISTS",
    flags="readonly fast",
    keys=READ_KEY,
    complexity="O(K) where K is the number of hash functions",
    summary="Returns whether an item may be in a Bloom filter.",
    syntax="key item",
    acl="only bloom read",
)
def bf_exists(ctx: Context, argv: list[bytes]) -> object:
    return _is_in_bloom(ctx.db.lookup(argv[1]), argv[2])


@item_commands.command(
    "BF.MEXISTS",
    flags="readonly fast",
    keys=READ_KEY,
    complexity="O(K*N) where K is the number of hash functions and N the number of items",
    summary="Returns which items may be in a Bloom filter.",
    syntax="key item [item ...]",
    acl="only bloom read",
)
def bf_mexists(ctx: Context, argv: list[bytes]) -> object:
    found = ctx.db.lookup(argv[1])
    return [_is_in_bloom(found, item) for item in argv[2:]]


# -- cuckoo filters


def add_to_cuckoo(
    ctx: Context, key: bytes, items: list[bytes], settings: CuckooSettings | None, *, only_new: bool
) -> list[int]:
    """Add items and return a number for each: 1 for added, 0 for already present, -1 for no room."""
    found = write_value(ctx, key, CuckooFilter)
    is_new = found is None
    if found is None:
        found = (settings or CuckooSettings(ctx)).make(ctx, key)
    elif len(found.layers) >= ctx.server.config.int(EXPANSIONS_DIRECTIVE) and not ctx.client.is_replaying:
        raise ReplyError(b"Maximum expansions reached")
    replies: list[int] = []
    added: list[bytes] = []
    for item in items:
        if only_new and _count_in_cuckoo(found, item) > 0:
            replies.append(0)
            continue
        is_added = (type(found) is CuckooFilter and cuckoo_add_if_room(found, item)) or found.add(item, most_bytes(ctx))
        if not is_added and isinstance(found, OldCuckooFilter) and ctx.client.is_replaying:
            found.add_in_new_layer(item)
            is_added = True
        replies.append(1 if is_added else -1)
        if is_added:
            added.append(item)
    if added and ctx.effects.replaying:
        ctx.replay_as([b"CF.INSERT", key, b"ITEMS", *added])
    if is_new or added:
        ctx.changed(NOTIFY_MODULE, b"cf.add", key)
    return replies


def _add_one(ctx: Context, argv: list[bytes], *, only_new: bool) -> bool:
    outcome = add_to_cuckoo(ctx, argv[1], [argv[2]], None, only_new=only_new)[0]
    if outcome < 0:
        raise ReplyError(b"Filter is full")
    return outcome > 0


def _count_in_cuckoo(found: object, item: bytes) -> int:
    if not isinstance(found, CuckooFilter):
        return 0
    return cuckoo_count(found, item) if type(found) is CuckooFilter else found.count(item)


@item_commands.command(
    "CF.ADD",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(K) where K is the number of layers",
    summary="Adds an item to a cuckoo filter, even if the filter has it already.",
    syntax="key item",
    acl="only cuckoo write",
)
def cf_add(ctx: Context, argv: list[bytes]) -> object:
    return _add_one(ctx, argv, only_new=False)


@item_commands.command(
    "CF.ADDNX",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(K) where K is the number of layers",
    summary="Adds an item to a cuckoo filter unless the filter may have it already.",
    syntax="key item",
    acl="only cuckoo write",
)
def cf_addnx(ctx: Context, argv: list[bytes]) -> object:
    return _add_one(ctx, argv, only_new=True)


@item_commands.command(
    "CF.EXISTS",
    flags="readonly fast",
    keys=READ_KEY,
    complexity="O(K) where K is the number of layers",
    summary="Returns whether an item may be in a cuckoo filter.",
    syntax="key item",
    acl="only cuckoo read",
)
def cf_exists(ctx: Context, argv: list[bytes]) -> object:
    return _count_in_cuckoo(ctx.db.lookup(argv[1]), argv[2]) > 0


@item_commands.command(
    "CF.MEXISTS",
    flags="readonly fast",
    keys=READ_KEY,
    complexity="O(N * K) where N is the number of items and K the number of layers",
    summary="Returns which items may be in a cuckoo filter.",
    syntax="key item [item ...]",
    acl="only cuckoo read",
)
def cf_mexists(ctx: Context, argv: list[bytes]) -> object:
    found = ctx.db.lookup(argv[1])
    return [_count_in_cuckoo(found, item) > 0 for item in argv[2:]]


@item_commands.command(
    "CF.COUNT",
    flags="readonly fast",
    keys=READ_KEY,
    complexity="O(K) where K is the number of layers",
    summary="Estimates how many times an item is in a cuckoo filter.",
    syntax="key item",
    acl="only cuckoo read",
)
def cf_count(ctx: Context, argv: list[bytes]) -> object:
    return _count_in_cuckoo(ctx.db.lookup(argv[1]), argv[2])


@item_commands.command(
    "CF.DEL",
    flags="write fast",
    keys=CHANGE_KEY,
    complexity="O(K) where K is the number of layers",
    summary="Removes one copy of an item from a cuckoo filter.",
    syntax="key item",
    acl="only cuckoo write",
)
def cf_del(ctx: Context, argv: list[bytes]) -> object:
    found = ctx.db.lookup_write(argv[1])
    if not isinstance(found, CuckooFilter):
        raise ReplyError(b"Not found")
    is_single = type(found) is CuckooFilter and len(found.layers) == 1  # so it is not compacted
    removed = cuckoo_remove_mark(found, argv[2]) if is_single else found.remove(argv[2])
    if removed:
        ctx.changed(NOTIFY_MODULE, b"cf.del", argv[1])
    return removed
