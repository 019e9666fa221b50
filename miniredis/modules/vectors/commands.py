"""The vector set module, and its commands that change sets: VADD, VREM, VSETATTR.

The commands that read sets are in reading.py, VSIM is in similarity.py.
"""

from typing import Final

from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.modules.api import CommandGroup, Context, Module, write_value
from miniredis.modules.vectors.arguments import MAX_EF, VectorArgument, dimension_mismatch, positive, projected
from miniredis.modules.vectors.elements import BIN, EF_CONSTRUCTION, F32, Q8, projection_matrix
from miniredis.modules.vectors.reading import reading
from miniredis.modules.vectors.similarity import similarity
from miniredis.modules.vectors.value import VectorSet
from miniredis.resp.errors import error, wrong_number_of_arguments

writing = CommandGroup("module", NAMED_KEYS)

DEFAULT_M: Final = 16
MIN_M: Final = 4
MAX_M: Final = 4096
STORAGE_WORDS: Final = {b"NOQUANT": F32, b"Q8": Q8, b"BIN": BIN}


class _Options:
    """The options after the element in VADD."""

    def __init__(self, words: list[bytes]) -> None:
        self.storage = Q8
        self.effort = EF_CONSTRUCTION
        self.m = DEFAULT_M
        self.attributes: bytes | None = None
        at = 0
        while at < len(words):
            word = words[at].upper()
            has_more = at + 1 < len(words)
            if word in STORAGE_WORDS:
                self.storage = STORAGE_WORDS[word]
            elif word == b"EF" and has_more:
                self.effort = positive(words, at, MAX_EF, b"EF")
                at += 1
            elif word == b"M" and has_more:
                self.m = positive(words, at, MAX_M, b"M")
                if self.m < MIN_M:
                    raise error(b"invalid M")
                at += 1
            elif word == b"SETATTR" and has_more:
                self.attributes = words[at + 1]
                at += 1
            elif word != b"CAS":  # CAS has no effect: the search for neighbours needs no thread
                raise error(b"invalid option after element")
            at += 1


def _fitting(value: VectorSet, vector: VectorArgument, options: _Options) -> bytes:
    """The vector in the form that an existing set stores.  Raises `ReplyError` if it does not fit the set."""
    if value.storage != options.storage:
        raise error(b"asked quantization mismatch with existing vector set")
    if value.m != options.m:
        raise error(b"asked M value mismatch with existing vector set")
    if value.dimension != (vector.reduced if value.projection else vector.dimension):
        raise dimension_mismatch(vector.dimension, value)
    if value.projection:
        return projected(vector, value)
    if vector.reduced:
        raise error(b"cannot add projection to existing set without projection")
    return vector.data


@writing.command(
    "VADD",
    arity=-5,
    flags="write denyoom",
    keys=CHANGE_KEY,
    since="8.0.0",
    complexity="O(log(N)) for each element added, where N is the number of elements in the vector set.",
    summary="Adds an element with its vector to a vector set, or replaces the vector.",
    syntax="key [REDUCE dim] <FP32 | VALUES> vector element [CAS] [NOQUANT | BIN | Q8]"
    " [EF build-exploration-factor] [SETATTR attributes] [M numlinks]",
)
def vadd(ctx: Context, argv: list[bytes]) -> object:
    vector = VectorArgument(argv, may_reduce=True)
    if len(argv) <= vector.end:
        raise wrong_number_of_arguments(b"VADD")
    options = _Options(argv[vector.end + 1 :])
    key = argv[1]
    value = write_value(ctx, key, VectorSet)
    if value is not None:
        data = _fitting(value, vector, options)
    elif vector.reduced:
        matrix = projection_matrix(vector.dimension, vector.reduced)
        value = VectorSet(vector.reduced, options.storage, options.m, matrix, vector.dimension)
        data = value.projected(vector.data)
    else:
        value = VectorSet(vector.dimension, options.storage, options.m)
        data = vector.data
    is_new = value.add(argv[vector.end], data, options.attributes, options.effort)
    ctx.db.put(key, value)
    _changed(ctx, key)
    return is_new


def _changed(ctx: Context, key: bytes) -> None:
    """Record the change without a keyspace event: Redis has none for vector sets."""
    ctx.touch(key)
    ctx.dirty(1)


@writing.command(
    "VREM",
    flags="write",
    keys=CHANGE_KEY,
    since="8.0.0",
    complexity="O(log(N)) for each element removed, where N is the number of elements in the vector set.",
    summary="Removes an element from a vector set.",
    syntax="key element",
)
def vrem(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value = write_value(ctx, key, VectorSet)
    if value is None or not value.remove(argv[2]):
        return False
    _changed(ctx, key)
    if value.size() == 0:
        ctx.db.remove(key)
    return True


@writing.command(
    "VSETATTR",
    flags="write fast",
    keys=CHANGE_KEY,
    since="8.0.0",
    complexity="O(1)",
    summary="Sets or removes the JSON attributes of an element.",
    syntax="key element json",
)
def vsetattr(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value = write_value(ctx, key, VectorSet)
    label = None if value is None else value.label_of(argv[2])
    if value is None or label is None:
        return False
    value.set_attributes(label, argv[3] or None)
    _changed(ctx, key)
    return True


for _group in (writing, reading, similarity):
    for _command in _group.commands:
        _command.name_in_errors = _command.name.upper()

module = Module("vectorset", 1, groups=[writing, reading, similarity], types=[VectorSet])
