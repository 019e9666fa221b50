"""The commands TOPK.* of top-k sketches."""

from __future__ import annotations

from typing import Final

from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.modules.api import NOTIFY_MODULE, CommandGroup, Context
from miniredis.modules.sketches.keys import positive, sketch_to_change, sketch_to_read
from miniredis.modules.sketches.top_k import CELL_BYTES, ENTRY_BYTES, Chance, TopK
from miniredis.resp.errors import ReplyError, error, wrong_number_of_arguments
from miniredis.resp.numbers import parse_double, parse_int64
from miniredis.resp.replies import OK, MapReply, Status

topk = CommandGroup("module")

MISSING: Final = b"TopK: key does not exist"
UINT32_MAX: Final = (1 << 32) - 1
MAX_INCREMENT: Final = 100_000
#: The limit for the size of a table, so that a short request cannot allocate all memory.
MAX_BYTES: Final = 1 << 28
DEFAULT_WIDTH: Final = 8
DEFAULT_DEPTH: Final = 7
DEFAULT_DECAY: Final = 0.9
BAD_INCREMENT: Final = (
    b"TopK: increment must be an integer greater or equal to 0                            and smaller or equal to"
    b" 100,000"
)


@topk.command(
    "TOPK.RESERVE",
    since="2.0.0",
    arity=-3,
    flags="write denyoom",
    keys=CHANGE_KEY,
    summary="Creates an empty top-k sketch.",
    syntax="key topk [width depth decay]",
    acl="only topk write fast",
)
def topk_reserve(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) not in (3, 6):
        raise wrong_number_of_arguments(b"topk.reserve")
    if ctx.db.lookup_write(argv[1]) is not None:
        raise ReplyError(b"TopK: key already exists")
    size = positive(argv[2], UINT32_MAX, b"TopK: invalid k")
    width, depth, decay = DEFAULT_WIDTH, DEFAULT_DEPTH, DEFAULT_DECAY
    if len(argv) == 6:
        width = positive(argv[3], UINT32_MAX, b"TopK: invalid width")
        depth = positive(argv[4], UINT32_MAX, b"TopK: invalid depth")
        asked = parse_double(argv[5])
        if asked is None or not 0 < asked <= 1:
            raise ReplyError(b"TopK: invalid decay value. must be '<= 1' & '> 0'")
        decay = asked
    if width * depth * CELL_BYTES + size * ENTRY_BYTES > MAX_BYTES:
        raise error(b"Insufficient memory to create topk data structure")
    ctx.db.put(argv[1], TopK(size, width, depth, decay))
    ctx.changed(NOTIFY_MODULE, b"topk.reserve", argv[1])
    return OK


def _add(ctx: Context, name: bytes, key: bytes, pairs: list[tuple[bytes, bytes]], seed: int) -> list[object]:
    """Count items; if random numbers were used, the replicated command contains their seed."""
    sketch = sketch_to_change(ctx, key, TopK, MISSING)
    chance = Chance(seed)
    replies: list[object] = []
    words: list[bytes] = []
    for item, text in pairs:
        count = parse_int64(text)
        if count is None or not 0 <= count <= MAX_INCREMENT:
            replies.append(ReplyError(BAD_INCREMENT))
            break
        replies.append(sketch.add(item, count, chance))
        words += [item, text] if name == b"TOPK.INCRBY" else [item]
    if words:
        if chance.is_used:
            kind = b"TOPK._ADD_SEEDED" if name == b"TOPK.ADD" else b"TOPK._INCRBY_SEEDED"
            ctx.replay_as([kind, key, b"%d" % seed, *words])
        else:
            ctx.replay_as([name, key, *words])
        ctx.db.put(key, sketch)
        ctx.changed(NOTIFY_MODULE, name.lower(), key)
    return replies


def _pairs(words: list[bytes], name: bytes) -> list[tuple[bytes, bytes]]:
    if len(words) % 2:
        raise wrong_number_of_arguments(name)
    return list(zip(words[::2], words[1::2], strict=True))


@topk.command(
    "TOPK.ADD",
    since="2.0.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N*K) where N is the number of items and K that of the items that are kept",
    summary="Counts items and returns those they displaced from the most frequent ones.",
    syntax="key item [item ...]",
    acl="only topk write",
)
def topk_add(ctx: Context, argv: list[bytes]) -> object:
    return _add(ctx, b"TOPK.ADD", argv[1], [(item, b"1") for item in argv[2:]], ctx.server.random.getrandbits(63))


@topk.command(
    "TOPK.INCRBY",
    since="2.0.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N*K*C) where N is the number of items, K that of the items that are kept and C the largest increment",
    summary="Increases the counts of items and returns those they displaced from the most frequent ones.",
    syntax="key item increment [item increment ...]",
    acl="only topk write",
)
def topk_incrby(ctx: Context, argv: list[bytes]) -> object:
    pairs = _pairs(argv[2:], b"topk.incrby")
    return _add(ctx, b"TOPK.INCRBY", argv[1], pairs, ctx.server.random.getrandbits(63))


def _seed(text: bytes) -> int:
    seed = parse_int64(text)
    if seed is None or seed < 0:
        raise ReplyError(b"TopK: invalid seed")
    return seed


@topk.command(
    "TOPK._ADD_SEEDED",
    since="8.10.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N*K) where N is the number of items and K that of the items that are kept",
    summary="Replicates TOPK.ADD with its random seed, so that replicas get the same result.",
    syntax="key seed item [item ...]",
    acl="only topk write",
)
def topk_add_seeded(ctx: Context, argv: list[bytes]) -> object:
    return _add(ctx, b"TOPK.ADD", argv[1], [(item, b"1") for item in argv[3:]], _seed(argv[2]))


@topk.command(
    "TOPK._INCRBY_SEEDED",
    since="8.10.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N*K*C) where N is the number of items, K that of the items that are kept and C the largest increment",
    summary="Replicates TOPK.INCRBY with its random seed, so that replicas get the same result.",
    syntax="key seed item increment [item increment ...]",
    acl="only topk write",
)
def topk_incrby_seeded(ctx: Context, argv: list[bytes]) -> object:
    return _add(ctx, b"TOPK.INCRBY", argv[1], _pairs(argv[3:], b"topk._incrby_seeded"), _seed(argv[2]))


@topk.command(
    "TOPK.QUERY",
    since="2.0.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N*K) where N is the number of items and K that of the items that are kept",
    summary="Returns whether items are among the most frequent ones.",
    syntax="key item [item ...]",
    acl="only topk read",
)
def topk_query(ctx: Context, argv: list[bytes]) -> object:
    sketch = sketch_to_read(ctx, argv[1], TopK, MISSING)
    return [sketch.has(item) for item in argv[2:]]


@topk.command(
    "TOPK.COUNT",
    since="2.0.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of items",
    summary="Returns the estimated counts of items in a top-k sketch.",
    syntax="key item [item ...]",
    acl="only topk read",
    deprecated="2.4.0",
)
def topk_count(ctx: Context, argv: list[bytes]) -> object:
    sketch = sketch_to_read(ctx, argv[1], TopK, MISSING)
    return [sketch.count(item) for item in argv[2:]]


@topk.command(
    "TOPK.LIST",
    since="2.0.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(K*log(K)) where K is the number of items that are kept",
    summary="Returns the most frequent items.",
    syntax="key [WITHCOUNT]",
    acl="only topk read",
)
def topk_list(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 3:
        raise wrong_number_of_arguments(b"topk.list")
    if len(argv) == 3 and argv[2].upper() != b"WITHCOUNT":
        raise ReplyError(b"WITHCOUNT keyword expected")
    flat: list[object] = []
    for item, count in sketch_to_read(ctx, argv[1], TopK, MISSING).entries():
        flat.append(item)
        if len(argv) == 3:
            flat.append(count)
    return flat


@topk.command(
    "TOPK.INFO",
    since="2.0.0",
    flags="readonly",
    keys=READ_KEY,
    summary="Describes a top-k sketch.",
    syntax="key",
    acl="only topk read fast",
)
def topk_info(ctx: Context, argv: list[bytes]) -> object:
    sketch = sketch_to_read(ctx, argv[1], TopK, MISSING)
    flat: list[object] = [Status(b"k"), sketch.most, Status(b"width"), sketch.width, Status(b"depth"), sketch.depth]
    return MapReply([*flat, Status(b"decay"), sketch.decay])
