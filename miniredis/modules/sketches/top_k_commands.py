"""The commands TOPK.* of top-k sketches, except those of counting_commands.py."""

from itertools import chain
from typing import Final

from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.modules.api import NOTIFY_MODULE, CommandGroup, Context
from miniredis.modules.sketches.counting_commands import count_in_top_k
from miniredis.modules.sketches.keys import TOP_K_MISSING, positive, sketch_to_read
from miniredis.modules.sketches.top_k import CELL_BYTES, ENTRY_BYTES, TopK, top_k_count
from miniredis.resp.errors import ReplyError, error, wrong_number_of_arguments
from miniredis.resp.numbers import parse_double, parse_int64
from miniredis.resp.replies import OK, MapReply, Status

topk = CommandGroup("module", NAMED_KEYS)

UINT32_MAX: Final = (1 << 32) - 1
#: The limit for the size of a table, so that a short request cannot allocate all memory.
MAX_BYTES: Final = 1 << 28
DEFAULT_WIDTH: Final = 8
DEFAULT_DEPTH: Final = 7
DEFAULT_DECAY: Final = 0.9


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
    return count_in_top_k(ctx, argv[1], argv[3:], _seed(argv[2]), has_counts=False)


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
    if len(argv) % 2 == 0:
        raise wrong_number_of_arguments(b"topk._incrby_seeded")
    return count_in_top_k(ctx, argv[1], argv[3:], _seed(argv[2]), has_counts=True)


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
    sketch = sketch_to_read(ctx, argv[1], TopK, TOP_K_MISSING)
    return [top_k_count(sketch, item) for item in argv[2:]]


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
    entries = sketch_to_read(ctx, argv[1], TopK, TOP_K_MISSING).entries()
    return list(chain.from_iterable(entries)) if len(argv) == 3 else [item for item, _ in entries]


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
    sketch = sketch_to_read(ctx, argv[1], TopK, TOP_K_MISSING)
    flat: list[object] = [Status(b"k"), sketch.most, Status(b"width"), sketch.width, Status(b"depth"), sketch.depth]
    return MapReply([*flat, Status(b"decay"), sketch.decay])
