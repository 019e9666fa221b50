"""Functions on vectors outside of an index.  Those of native/vectors/vector_bytes.h replace them if it was built."""

from array import array
from collections.abc import Callable
from typing import Any, Final

from miniredis.datatypes.murmur import hash64_in_python
from miniredis.native import from_native

#: No label.
NOBODY: Final = 0xFFFFFFFF

#: A vector to add: bytes, or a view that begins in the first 64 kB of bytes.
type Blob = bytes | memoryview


def vector_digest_in_python(vector: Blob) -> int:
    """A hash of a vector's bytes, with 60 bits; never 0."""
    return hash64_in_python(bytes(vector), 0) >> 4 | 1


def offset_of_part_in_python(whole: bytes, part: Blob) -> int:
    """Where a part first occurs.  Raises ValueError.  `index` first spends a nanosecond on each byte of the part."""
    return whole.index(part)


def packed_floats_in_python(numbers: list[Any]) -> bytes | None:
    """Floats and integers as 32-bit floats; None if there is another item, or an integer too large for a double."""
    try:
        return array("f", numbers).tobytes() if set(map(type, numbers)) <= {float, int} else None
    except OverflowError:
        return None


def match_digests_in_python(saved: Blob, present: array[int]) -> tuple[bytes, int, list[int]]:
    """Pair the saved labels of a graph with present ones; both have digests of 64 bits, and 0 for an unused label.

    Returns the present label for each saved one, with 32 bits; the number of saved vectors that are gone, which get the
    labels from `len(present)` on; and the present labels that are left.  Raises ValueError for a partial digest.
    """
    by_digest: dict[int, list[int]] = {}
    for label, digest in enumerate(present):
        if digest:
            by_digest.setdefault(digest, []).append(label)
    labels = array("I")
    gone = 0
    for digest in array("Q", bytes(saved)):
        if by_digest.get(digest):
            labels.append(by_digest[digest].pop())
        elif digest:
            labels.append(len(present) + gone)
            gone += 1
        else:
            labels.append(NOBODY)
    return labels.tobytes(), gone, sorted([label for left in by_digest.values() for label in left])


vector_digest: Final[Callable[[Blob], int]] = from_native("vectors", "vector_digest", vector_digest_in_python)
offset_of_part: Final[Callable[[bytes, Blob], int]] = from_native("vectors", "offset_of_part", offset_of_part_in_python)
packed_floats: Final[Callable[[list[Any]], bytes | None]] = from_native(
    "vectors", "packed_floats", packed_floats_in_python
)
match_digests: Final[Callable[[Blob, array[int]], tuple[bytes, int, list[int]]]] = from_native(
    "vectors", "match_digests", match_digests_in_python
)
