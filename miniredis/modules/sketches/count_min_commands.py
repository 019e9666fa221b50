"""The commands CMS.* of count-min sketches, except those of counting_commands.py."""

from math import ceil, log10
from struct import pack, unpack

from miniredis.commands.footprint import NAMED_KEYS, READS_OTHER_KEYS
from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.modules.api import NOTIFY_MODULE, CommandGroup, Context, demand_read_access
from miniredis.modules.sketches.count_min import COUNTER_BYTES, MAX_BYTES, TYPE_CODES, CountMinSketch, SizedSketch
from miniredis.modules.sketches.keys import COUNT_MIN_MISSING, positive, sketch_to_change, sketch_to_read
from miniredis.resp.errors import ReplyError, wrong_number_of_arguments
from miniredis.resp.numbers import INT64_MAX, parse_double, parse_int64
from miniredis.resp.replies import OK, MapReply, Status

cms = CommandGroup("module", NAMED_KEYS)


def _create(ctx: Context, key: bytes, width: int, depth: int, options: list[bytes]) -> object:
    if width * depth > INT64_MAX:
        raise ReplyError(b"CMS: invalid init arguments")
    counter_bytes = COUNTER_BYTES
    if options:
        if options[0].upper() != b"CELL_SIZE":
            raise ReplyError(b"CMS: unknown argument")
        counter_bytes = parse_int64(options[1]) or 0
        if counter_bytes not in TYPE_CODES:
            raise ReplyError(b"CMS: CELL_SIZE must be 1, 2, 4 or 8")
    if width * depth * counter_bytes > MAX_BYTES:
        raise ReplyError(b"CMS: Insufficient memory to create the key")
    kind = CountMinSketch if counter_bytes == COUNTER_BYTES else SizedSketch
    ctx.db.put(key, kind(width, depth, counter_bytes))
    ctx.changed(NOTIFY_MODULE, b"cms.init", key)
    return OK


def _demand_new(ctx: Context, argv: list[bytes]) -> None:
    if len(argv) == 5:
        raise wrong_number_of_arguments(argv[0].lower())
    if ctx.db.lookup_write(argv[1]) is not None:
        raise ReplyError(b"CMS: key already exists")


@cms.command(
    "CMS.INITBYDIM",
    since="2.0.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the number of counters",
    summary="Creates a count-min sketch with a given width and depth.",
    syntax="key width depth [CELL_SIZE cell_size]",
    acl="only cms write fast",
)
def cms_initbydim(ctx: Context, argv: list[bytes]) -> object:
    _demand_new(ctx, argv)
    width = positive(argv[2], INT64_MAX, b"CMS: invalid width")
    return _create(ctx, argv[1], width, positive(argv[3], INT64_MAX, b"CMS: invalid depth"), argv[4:])


def _single(value: float) -> float:
    """Round to a 32-bit float, which Redis uses to compute the depth."""
    return float(unpack("f", pack("f", value))[0])


def _share(text: bytes, refusal: bytes) -> float:
    share = parse_double(text)
    if share is None or not 0 < share < 1:
        raise ReplyError(refusal)
    return share


@cms.command(
    "CMS.INITBYPROB",
    since="2.0.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the number of counters",
    summary="Creates a count-min sketch for a given error rate and probability.",
    syntax="key error probability [CELL_SIZE cell_size]",
    acl="only cms write fast",
)
def cms_initbyprob(ctx: Context, argv: list[bytes]) -> object:
    _demand_new(ctx, argv)
    excess = _share(argv[2], b"CMS: invalid overestimation value")
    probability = _share(argv[3], b"CMS: invalid prob value")
    depth = ceil(_single(_single(log10(probability)) / _single(log10(0.5))))
    return _create(ctx, argv[1], ceil(min(2 / excess, 2.0**64)), depth, argv[4:])


def _weights(words: list[bytes], count: int) -> list[int]:
    """Parse the arguments after numKeys: the keys, and optionally WEIGHTS with a number for each."""
    if count <= 0:
        raise ReplyError(b"CMS: Number of keys must be positive")
    upper = [word.upper() for word in words]
    if len(words) == count or (len(words) == 1 + count * 2 and upper[count] == b"WEIGHTS"):
        upper[:count] = [b""] * count  # a key may be spelt like the option
    if b"WEIGHTS" not in upper:
        if count != len(words):
            raise ReplyError(b"CMS: wrong number of keys")
        return [1] * count
    if upper.index(b"WEIGHTS") != count or len(words) != 1 + count * 2:
        raise ReplyError(b"CMS: wrong number of keys/weights")
    found: list[int] = []
    for text in words[count + 1 :]:
        weight = parse_int64(text)
        if weight is None:
            raise ReplyError(b"CMS: invalid weight value")
        found.append(weight)
    return found


@cms.command(
    "CMS.MERGE",
    since="2.0.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the number of counters of all sketches",
    summary="Sets a count-min sketch to the weighted sum of others.",
    syntax="key numKeys source [source ...] [WEIGHTS weight [weight ...]]",
    acl="only cms write",
    footprint=READS_OTHER_KEYS,
)
def cms_merge(ctx: Context, argv: list[bytes]) -> object:
    target = sketch_to_change(ctx, argv[1], CountMinSketch, COUNT_MIN_MISSING)
    count = parse_int64(argv[2])
    if count is None:
        raise ReplyError(b"CMS: invalid numkeys")
    weights = _weights(argv[3:], count)
    # As in Redis, only the destination is declared as a key, so the sources may be in other slots.
    demand_read_access(ctx, argv, argv[3 : 3 + count])
    sources: list[CountMinSketch] = []
    for key in argv[3 : 3 + count]:
        source = sketch_to_read(ctx, key, CountMinSketch, COUNT_MIN_MISSING)
        if (source.width, source.depth) != (target.width, target.depth):
            raise ReplyError(b"CMS: width/depth is not equal")
        if source.counters.itemsize != target.counters.itemsize:
            raise ReplyError(b"CMS: cell size is not equal")
        sources.append(source)
    if not target.merge(sources, weights):
        raise ReplyError(b"CMS: MERGE overflow")
    ctx.changed(NOTIFY_MODULE, b"cms.merge", argv[1])
    return OK


@cms.command(
    "CMS.INFO",
    since="2.0.0",
    flags="readonly",
    keys=READ_KEY,
    summary="Describes a count-min sketch.",
    syntax="key",
    acl="only cms read fast",
)
def cms_info(ctx: Context, argv: list[bytes]) -> object:
    sketch = sketch_to_read(ctx, argv[1], CountMinSketch, COUNT_MIN_MISSING)
    fields = [Status(b"width"), sketch.width, Status(b"depth"), sketch.depth, Status(b"count"), sketch.shown_total()]
    # Clients for Redis before 8.12 refuse a field that they do not know, and create no sketch with CELL_SIZE.
    if sketch.counters.itemsize != COUNTER_BYTES:
        fields += [Status(b"cell_size"), sketch.counters.itemsize]
    return MapReply(fields)
