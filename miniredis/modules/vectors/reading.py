"""The commands that read the elements of a vector set and its graph."""

from array import array
from bisect import bisect_left, bisect_right
from typing import Final

from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.commands.random_replies import drawn_items, is_endless
from miniredis.modules.api import CommandGroup, Context, read_value
from miniredis.modules.vectors.elements import Q8, STORAGE_NAMES
from miniredis.modules.vectors.value import VectorSet
from miniredis.resp.errors import error, wrong_number_of_arguments
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import NULL_ARRAY, MapReply, Status

reading = CommandGroup("module", NAMED_KEYS)

#: If at most 1/5 of the set is requested, elements are drawn one by one; otherwise they are sampled from a list of all.
DRAWN_PART: Final = 5


@reading.command(
    "VCARD",
    flags="readonly fast",
    keys=CHANGE_KEY,
    since="8.0.0",
    summary="Returns the number of elements in a vector set.",
    syntax="key",
)
def vcard(ctx: Context, argv: list[bytes]) -> object:
    value = read_value(ctx, argv[1], VectorSet)
    return 0 if value is None else value.size()


@reading.command(
    "VDIM",
    flags="readonly fast",
    keys=CHANGE_KEY,
    since="8.0.0",
    summary="Returns the dimension of the vectors in a vector set.",
    syntax="key",
)
def vdim(ctx: Context, argv: list[bytes]) -> object:
    value = read_value(ctx, argv[1], VectorSet)
    if value is None:
        raise error(b"key does not exist")
    return value.dimension


@reading.command(
    "VEMB",
    flags="readonly fast",
    keys=CHANGE_KEY,
    since="8.0.0",
    summary="Returns the vector of an element.",
    syntax="key element [RAW]",
    arity=-3,
)
def vemb(ctx: Context, argv: list[bytes]) -> object:
    is_raw = len(argv) > 3
    if any(word.upper() != b"RAW" for word in argv[3:]):
        raise error(b"invalid option")
    value = read_value(ctx, argv[1], VectorSet)
    label = None if value is None else value.label_of(argv[2])
    if value is None or label is None:
        return None
    if not is_raw:
        return array("f", value.index.vector(label) or b"").tolist()
    stored = value.index.stored(label)
    assert stored is not None
    vector, length, largest = stored
    parts: list[object] = [Status(STORAGE_NAMES[value.storage]), vector, length]
    return [*parts, largest] if value.storage == Q8 else parts


@reading.command(
    "VGETATTR",
    flags="readonly fast",
    keys=CHANGE_KEY,
    since="8.0.0",
    summary="Returns the JSON attributes of an element.",
    syntax="key element",
)
def vgetattr(ctx: Context, argv: list[bytes]) -> object:
    value = read_value(ctx, argv[1], VectorSet)
    label = None if value is None else value.label_of(argv[2])
    return None if value is None or label is None else value.attributes.get(label)


@reading.command(
    "VISMEMBER",
    flags="readonly",
    keys=CHANGE_KEY,
    since="8.2.0",
    summary="Returns whether an element is in a vector set.",
    syntax="key element",
)
def vismember(ctx: Context, argv: list[bytes]) -> object:
    value = read_value(ctx, argv[1], VectorSet)
    return value is not None and value.label_of(argv[2]) is not None


@reading.command(
    "VINFO",
    flags="readonly fast",
    keys=CHANGE_KEY,
    since="8.0.0",
    summary="Describes a vector set and its graph.",
    syntax="key",
)
def vinfo(ctx: Context, argv: list[bytes]) -> object:
    value = read_value(ctx, argv[1], VectorSet)
    if value is None:
        return NULL_ARRAY
    flat: list[object] = [
        Status(b"quant-type"), Status(STORAGE_NAMES[value.storage]),
        Status(b"hnsw-m"), value.m,
        Status(b"vector-dim"), value.dimension,
        Status(b"projection-input-dim"), value.input_dimension,
        Status(b"size"), value.size(),
        Status(b"max-level"), value.index.highest_level(),
        Status(b"attributes-count"), len(value.attributes),
        Status(b"vset-uid"), value.uid,
        Status(b"hnsw-max-node-uid"), value.additions,
    ]  # fmt: skip
    return MapReply(flat)


@reading.command(
    "VLINKS",
    arity=-3,
    flags="readonly fast",
    keys=CHANGE_KEY,
    since="8.0.0",
    summary="Returns the neighbours of an element at each level of the graph.",
    syntax="key element [WITHSCORES]",
)
def vlinks(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 4 or (len(argv) == 4 and argv[3].upper() != b"WITHSCORES"):
        raise wrong_number_of_arguments(b"VLINKS")
    value = read_value(ctx, argv[1], VectorSet)
    label = None if value is None else value.label_of(argv[2])
    if value is None or label is None:
        return None
    levels: list[object] = []
    for links in reversed(value.index.links(label)):
        if len(argv) == 3:
            levels.append([value.element_of(other) for other in links])
            continue
        flat: list[object] = []
        for other in links:
            # Rounded to 32 bits, unlike the scores of VSIM.
            score = array("f", [1.0 - value.index.distance(label, other) / 2.0])[0]
            flat += (value.element_of(other), score)
        levels.append(MapReply(flat))
    return levels


@reading.command(
    "VRANDMEMBER",
    flags="readonly",
    keys=CHANGE_KEY,
    since="8.0.0",
    complexity="O(N) where N is the absolute value of the count argument.",
    summary="Returns random elements of a vector set.",
    syntax="key [count]",
)
def vrandmember(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 3:
        raise wrong_number_of_arguments(b"VRANDMEMBER")
    count = 1
    if len(argv) > 2:
        given = parse_int64(argv[2])
        if given is None:
            raise error(b"COUNT value is not an integer")
        count = given
        if count == 0:
            return []
    value = read_value(ctx, argv[1], VectorSet)
    if value is None:
        return None if len(argv) == 2 else []
    random = ctx.keyspace.random
    labels = value.labels()
    if len(argv) == 2:
        return labels.random_key(random)
    if count < 0:
        if is_endless(ctx, -count, value.size()):
            return drawn_items(ctx, labels.keys(), -count)
        return [labels.random_key(random) for _ in range(-count)]
    if count * DRAWN_PART > value.size():
        elements = labels.keys()
        return random.sample(elements, min(count, len(elements)))
    drawn: set[bytes] = set()
    while len(drawn) < count:
        element = labels.random_key(random)
        assert element is not None
        drawn.add(element)
    return list(drawn)


@reading.command(
    "VRANGE",
    arity=-4,
    flags="readonly",
    keys=CHANGE_KEY,
    since="8.4.0",
    complexity="O(log(K)+M) where K is the number of elements in the start prefix, and M is the number of elements"
    " returned.",
    summary="Returns the elements of a vector set in a lexicographical range.",
    syntax="key start end [count]",
)
def vrange(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 5:
        raise wrong_number_of_arguments(b"VRANGE")
    count = -1
    if len(argv) == 5:
        given = parse_int64(argv[4])
        if given is None:
            raise error(b"invalid COUNT value")
        count = given
    for word, name in ((argv[2], b"start"), (argv[3], b"end")):
        if word not in (b"-", b"+") and (word[:1] not in (b"[", b"(") or len(word) < 2):
            raise error(b"invalid " + name + b" range format")
    if argv[2] == b"+" or argv[3] == b"-":
        raise error(b"'-' can only be used as first argument, '+' only as second")
    value = read_value(ctx, argv[1], VectorSet)
    if value is None:
        return []
    elements = value.in_order()
    first, last = 0, len(elements)
    if argv[2] != b"-":
        first = (bisect_left if argv[2][:1] == b"[" else bisect_right)(elements, argv[2][1:])
    if argv[3] != b"+":
        last = (bisect_right if argv[3][:1] == b"[" else bisect_left)(elements, argv[3][1:])
    return elements[first : last if count < 0 else min(last, first + count)]
