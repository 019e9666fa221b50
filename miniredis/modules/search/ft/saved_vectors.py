"""The options of a vector field in RDB files, in the format of RediSearch."""

from collections.abc import Sequence
from typing import Final

from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.search.base.schema import COMPRESSIONS, SQ8, VAMANA, VectorOptions
from miniredis.modules.search.index.definition import BLOCK, MAX_COUNT, check_vector

# The format versions that changed the items.
WITH_VECTOR_BYTES: Final = 20
WITH_SEVERAL_VECTORS: Final = 21
WITH_EPSILON: Final = 25
WITH_RERANK: Final = 27
WITH_SQ8: Final = 28

DATA_TYPES: Final = (b"FLOAT32", b"FLOAT64", b"BFLOAT16", b"FLOAT16", b"INT8", b"UINT8")
METRICS: Final = (b"L2", b"IP", b"COSINE")
FLAT: Final = 0
HNSW: Final = 1
TIERED: Final = 2
SVS: Final = 3
USUAL_CAPACITY: Final = 1024
#: The codes of RediSearch for COMPRESSIONS.  Before the version WITH_EPSILON, miniredis saves their positions.
COMPRESSION_BITS: Final = (0, 0x1, 0x4, 0x8, 0x404, 0x804, 0x10804, 0x10808)
#: The version that is written has no place for SQ8.  So miniredis sets this bit in the flags of the field, of which
#: RediSearch keeps only the low ones; the bits above it are the training threshold.
SQ8_BIT: Final = 32


def vector_marks(options: VectorOptions) -> int:
    """What a vector field adds to its flags."""
    return (options.training_threshold << 1 | 1) << SQ8_BIT if options.compression == SQ8 else 0


def save_vector(items: ItemWriter, options: VectorOptions, has_several: bool) -> None:
    """Write the items of version 23."""
    items.unsigned(options.vector_bytes())
    is_flat = options.algorithm == b"FLAT"
    is_vamana = options.algorithm == VAMANA
    if is_flat:
        items.unsigned(FLAT)
    else:
        items.unsigned_many([TIERED, SVS, options.training_threshold] if is_vamana else [TIERED, HNSW, 0])
    items.unsigned(DATA_TYPES.index(options.data_type))
    items.unsigned(options.dimension)
    items.unsigned(METRICS.index(options.metric))
    items.unsigned(int(has_several))
    items.unsigned(USUAL_CAPACITY)
    if is_flat:
        items.unsigned(USUAL_CAPACITY)
    elif is_vamana:
        items.unsigned_many([COMPRESSIONS.index(options.compression), 2 * options.m, options.ef_construction])
        items.unsigned_many([options.reduced_dimension, options.ef_runtime])
    else:
        items.unsigned_many([options.m, options.ef_construction, options.ef_runtime])


def listed(names: Sequence[bytes], number: int, what: str) -> bytes:
    """The name that a number in a file stands for."""
    if number >= len(names):
        raise FormatError(f"there is no {what} with the number {number}")
    return names[number]


def load_vector(items: ItemReader, encoding: int, marks: int) -> VectorOptions:
    """Read the items of any version; `marks` are the flags of the field.  Raises FormatError or an error reply."""
    if encoding >= WITH_VECTOR_BYTES:
        items.unsigned()
    algorithm = items.unsigned()
    threshold = 0
    if algorithm == TIERED:
        algorithm, threshold = items.unsigned_many(2)
    if algorithm not in (FLAT, HNSW, SVS):
        raise FormatError("a vector field has an unknown algorithm")
    options = VectorOptions({FLAT: b"FLAT", HNSW: b"HNSW", SVS: VAMANA}[algorithm])
    options.data_type = listed(DATA_TYPES, items.unsigned(), "type of vectors")
    options.dimension = items.unsigned()
    options.metric = listed(METRICS, items.unsigned(), "distance metric")
    if encoding >= WITH_SEVERAL_VECTORS:
        items.unsigned()
    if encoding < WITH_EPSILON:
        items.unsigned_many(2 if algorithm == FLAT else 1)  # the initial capacity, and the size of blocks
    if algorithm == SVS:
        options.training_threshold = threshold
        compression, degree, options.ef_construction = items.unsigned_many(3)
        options.reduced_dimension, options.ef_runtime = items.unsigned_many(2)
        if encoding >= WITH_EPSILON:
            if compression not in COMPRESSION_BITS:
                raise FormatError("a vector field has an unknown compression")
            compression = COMPRESSION_BITS.index(compression)
        options.compression = listed(COMPRESSIONS, compression, "compression")
        options.m = (degree + 1) // 2
    elif algorithm == HNSW:
        options.m, options.ef_construction, options.ef_runtime = items.unsigned_many(3)
    if algorithm != FLAT and encoding >= WITH_EPSILON:
        options.epsilon = items.double() or options.epsilon
    if algorithm == HNSW:
        compression, options.training_threshold = (
            items.unsigned_many(2) if encoding >= WITH_SQ8 else [marks >> SQ8_BIT & 1, marks >> SQ8_BIT + 1]
        )
        options.compression = listed((b"", SQ8), compression, "compression")
    if algorithm == HNSW and encoding >= WITH_RERANK:
        items.unsigned()
    _normalize(options)
    check_vector(options)
    return options


def _normalize(options: VectorOptions) -> None:
    """Make the options ones that FT.CREATE accepts: a log of commands and other nodes receive them in that form."""
    usual = VectorOptions(options.algorithm)
    # For RediSearch, 0 means the default.
    options.m = max(min(options.m or usual.m, MAX_COUNT // 4), 1 if options.algorithm == VAMANA else 2)
    options.ef_construction = min(options.ef_construction or usual.ef_construction, MAX_COUNT - 1)
    options.ef_runtime = options.ef_runtime or usual.ef_runtime
    if options.compression == b"Scalar":
        options.compression = b"LVQ8"
    # RediSearch also saves values that have no effect.
    if options.compression != SQ8:
        options.training_threshold = max(options.training_threshold, BLOCK) if options.compression else 0
    if not options.compression.startswith(b"LeanVec"):
        options.reduced_dimension = 0
