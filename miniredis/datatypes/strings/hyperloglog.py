"""HyperLogLog inside a string value, byte-compatible with Redis.

A value has a header of 16 bytes ("HYLL", the encoding, 3 unused bytes, the cached cardinality as a little-endian 64-bit
number whose highest bit means "stale") and 16,384 registers of 6 bits, in one of two forms:

- dense (0): 12,288 bytes, register after register from the lowest bit up;
- sparse (1): runs of registers. ``00xxxxxx``: x+1 registers are 0. ``01xxxxxx yyyyyyyy``: xy+1 registers are 0.
  ``1vvvvvxx``: x+1 registers are v+1.

The format was described by Salvatore Sanfilippo ("Redis new data structure: the HyperLogLog", 2014) and observed on a
live server; the estimator is Otmar Ertl's ("New cardinality estimation algorithms for HyperLogLog sketches", 2017,
arXiv:1702.01284, algorithm 6); the hash is Austin Appleby's MurmurHash64A.

For calculations the registers are unpacked to 16,384 bytes, and to one large integer with 8 bits per register, so that
a shift or a maximum of all registers takes a few C operations.  The functions named `..._in_python` are used where the
faster ones of native/datatypes/bits.c were not built.
"""

import math
from collections.abc import Callable
from typing import Final

from mypy_extensions import i64

from miniredis.datatypes.murmur import MASK_64, hash64
from miniredis.native import from_native

HEADER_SIZE: Final = 16
REGISTERS: Final = 16384
DENSE_SIZE: Final = HEADER_SIZE + REGISTERS * 6 // 8

DENSE: Final = 0
SPARSE: Final = 1

_INDEX_BITS: Final = 14
_HASH_BITS: Final = 64 - _INDEX_BITS
_SEED: Final = 0xADC83B19
_ALPHA_INFINITE: Final = 0.721347520444481703680

_ZERO_RUN_MAX: Final = 64
_VALUE_RUN_MAX: Final = 4
_SPARSE_VALUE_MAX: Final = 32
# Number of runs near a changed register that are checked for merging, as in Redis.
_MERGE_SCAN: Final = 5
# The outcomes of `set_sparse`, by their numbers in C.
_KEPT: Final = 0
_RAISED: Final = 1
_NEEDS_DENSE: Final = 2
_CORRUPT: Final = 3
#: Registers are scanned in groups of this size, so that one comparison skips the zeros of a sparse HyperLogLog.
_GROUP: Final = 128
_EMPTY_GROUP: Final = bytes(_GROUP)

_BYTES: Final[list[bytes]] = [bytes([byte]) for byte in range(256)]
_LANE_ONES: Final = int.from_bytes(b"\x01" * REGISTERS, "little")
_LANE_TOPS: Final = _LANE_ONES << 7


class CorruptHyperLogLog(ValueError):
    """Raised if the runs of a sparse value do not add up to 16,384 registers."""


def hash_element(element: bytes) -> int:
    """MurmurHash64A of the element, with the seed of Redis."""
    return hash64(element, _SEED)


def register_of_in_python(element: bytes) -> int:
    """The count that an element gives its register, times REGISTERS, plus the index of that register."""
    hashed = hash_element(element)
    rest = (hashed >> _INDEX_BITS) | (1 << _HASH_BITS)
    return (rest & -rest).bit_length() << _INDEX_BITS | hashed & (REGISTERS - 1)


_register_of: Final[Callable[[bytes], int]] = from_native("bits", "register_of", register_of_in_python)


def is_hyperloglog(value: bytes | bytearray) -> bool:
    """Whether the header is valid, and for a dense value the length; the runs of a sparse value are not checked."""
    if len(value) < HEADER_SIZE or value[0] != 72 or value[1] != 89 or value[2] != 76 or value[3] != 76:  # "HYLL"
        return False
    encoding = value[4]
    return encoding == SPARSE or (encoding == DENSE and len(value) == DENSE_SIZE)


def new_sparse() -> bytearray:
    """An empty value.  Its cached cardinality is marked as stale, as in Redis."""
    blob = bytearray(b"HYLL\x01" + bytes(10) + b"\x80")
    blob += _zero_run(REGISTERS)
    return blob


def encoding_of(blob: bytes | bytearray) -> int:
    return blob[4]


def cached_cardinality(blob: bytes | bytearray) -> int:
    """The cardinality cached in the header, or -1 if it is stale."""
    cached = int.from_bytes(blob[8:16], "little")
    return -1 if cached >> 63 else cached


def cache_cardinality(blob: bytearray, cardinality: int) -> None:
    blob[8:16] = (cardinality & MASK_64).to_bytes(8, "little")


def mark_stale(blob: bytearray) -> None:
    blob[15] |= 0x80


def add(blob: bytearray, element: bytes, sparse_max_bytes: int) -> bool:
    """Add an element in place; True if a register grew, which makes the cached cardinality stale.

    A sparse value that would exceed `sparse_max_bytes` becomes dense.  Raises CorruptHyperLogLog.
    """
    found = _register_of(element)
    return set_register(blob, found & (REGISTERS - 1), found >> _INDEX_BITS, sparse_max_bytes)


def set_register(blob: bytearray, index: int, count: int, sparse_max_bytes: int) -> bool:
    """Raise a register to `count`; True if it was lower.  Otherwise like `add`."""
    if blob[4] == SPARSE:
        outcome = set_sparse(blob, index, count, sparse_max_bytes)
        if outcome == _CORRUPT:
            raise CorruptHyperLogLog
        if outcome != _NEEDS_DENSE:
            return outcome == _RAISED
        make_dense(blob)
    bit = index * 6
    at = HEADER_SIZE + (bit >> 3)
    shift = bit & 7
    pair = blob[at] | blob[at + 1] << 8 if shift > 2 else blob[at]
    if (pair >> shift) & 63 >= count:
        return False
    pair = (pair & ~(63 << shift)) | (count << shift)
    blob[at] = pair & 255
    if shift > 2:
        blob[at + 1] = pair >> 8
    mark_stale(blob)
    return True


def _zero_run(length: int) -> bytes:
    if length <= _ZERO_RUN_MAX:
        return _BYTES[length - 1]
    return _BYTES[0x40 | ((length - 1) >> 8)] + _BYTES[(length - 1) & 255]


def _value_run(count: int, length: int) -> int:
    return 0x80 | ((count - 1) << 2) | (length - 1)


def _run_length(blob: bytes, at: int) -> int:
    """The number of registers in the run at `at`.  A long zero run that is cut off reads as if a zero byte followed."""
    opcode = blob[at]
    if opcode & 0x80:
        return (opcode & 3) + 1
    if opcode & 0x40:
        low = blob[at + 1] if at + 1 < len(blob) else 0
        return (((opcode & 63) << 8) | low) + 1
    return opcode + 1


def _find_run(blob: bytearray, index: int) -> tuple[int, int, int, int]:
    """The offset of the run that has a register, that of the run before it or -1, its first register and its length.

    The offset is beyond the value if no run has the register.
    """
    runs = bytes(blob)
    at, before, first, run = HEADER_SIZE, -1, 0, 0
    while at < len(runs):
        run = _run_length(runs, at)
        if index < first + run:
            break
        before = at
        first += run
        at += 2 if runs[at] & 0xC0 == 0x40 else 1
    return at, before, first, run


def set_sparse_in_python(blob: bytearray, index: int, count: int, sparse_max_bytes: int) -> int:
    """Raise a register of a sparse value, and return the outcome; the value has changed only with `_RAISED`."""
    if count > _SPARSE_VALUE_MAX:
        return _NEEDS_DENSE
    length = len(blob)
    at, before, first, run = _find_run(blob, index)
    if at >= length:
        return _CORRUPT
    opcode = blob[at]
    is_value = opcode >= 0x80
    if is_value and ((opcode >> 2) & 31) + 1 >= count:
        return _KEPT
    if run == 1 and opcode & 0xC0 != 0x40:
        blob[at] = _value_run(count, 1)
    else:
        # Split the run into up to three: registers before the changed one, that register, and registers after it.
        left = index - first
        right = first + run - 1 - index
        split = _BYTES[_value_run(count, 1)]
        if left:
            split = (_BYTES[(opcode & 0xFC) | (left - 1)] if is_value else _zero_run(left)) + split
        if right:
            split += _BYTES[(opcode & 0xFC) | (right - 1)] if is_value else _zero_run(right)
        old_size = 2 if opcode & 0xC0 == 0x40 else 1
        growth = len(split) - old_size
        if growth > 0 and length + growth > sparse_max_bytes:
            return _NEEDS_DENSE
        blob[at : at + old_size] = split
        # Only a corrupt value with an incomplete last run is now longer than it would be in Redis.
        if len(blob) > length + growth:
            del blob[length + growth :]
    _merge_value_runs(blob, before if before >= 0 else HEADER_SIZE)
    mark_stale(blob)
    return _RAISED


set_sparse: Final[Callable[[bytearray, int, int, int], int]] = from_native("bits", "set_sparse", set_sparse_in_python)


def _merge_value_runs(blob: bytearray, at: int) -> None:
    """Merge neighbouring runs with the same value, checking the `_MERGE_SCAN` runs from `at` on."""
    for _ in range(_MERGE_SCAN):
        if at >= len(blob):
            return
        opcode = blob[at]
        if opcode & 0xC0 == 0x40:
            at += 2
            continue
        if opcode & 0x80 and at + 1 < len(blob):
            following = blob[at + 1]
            joined = (opcode & 3) + (following & 3) + 2
            if following & 0xFC == opcode & 0xFC and joined <= _VALUE_RUN_MAX:
                blob[at + 1] = (opcode & 0xFC) | (joined - 1)
                del blob[at]
                # The merged run may equal the next one too: compare again.
                continue
        at += 1


def make_dense(blob: bytearray) -> bool:
    """Convert a sparse value to a dense one in place; False if it is dense already.  Raises CorruptHyperLogLog."""
    if blob[4] == DENSE:
        return False
    blob[HEADER_SIZE:] = _packed(registers(blob))
    blob[4] = DENSE
    return True


def registers(blob: bytes | bytearray) -> bytes:
    """Unpack all registers to one byte each.  Raises CorruptHyperLogLog."""
    if blob[4] == DENSE:
        return _unpacked(blob[HEADER_SIZE:])
    unpacked = _unpack_runs(blob)
    if unpacked is None:
        raise CorruptHyperLogLog
    return unpacked


def unpack_runs_in_python(blob: bytes | bytearray) -> bytes | None:
    """The registers of a sparse value, one byte each; None if its runs do not add up to REGISTERS."""
    encoded = bytes(blob)
    runs: list[bytes] = []
    total = 0
    at = HEADER_SIZE
    while at < len(encoded):
        opcode = encoded[at]
        run = _run_length(encoded, at)
        total += run
        if total > REGISTERS:
            return None
        runs.append(bytes([((opcode >> 2) & 31) + 1]) * run if opcode & 0x80 else bytes(run))
        at += 2 if opcode & 0xC0 == 0x40 else 1
    return b"".join(runs) if total == REGISTERS else None


_unpack_runs: Final[Callable[[bytes | bytearray], bytes | None]] = from_native(
    "bits", "unpack_runs", unpack_runs_in_python
)


def _spread_masks() -> list[int]:
    """Bit masks for `unpack_registers_in_python`, one for each step, from large groups of registers to small ones."""
    masks: list[int] = []
    for level in range(_INDEX_BITS - 1, -1, -1):
        # In this step, groups of 2**(level+1) registers with 6 bits each start at multiples of 8 bits per register.
        group = 2 << level
        half = (1 << (6 * (group >> 1))) - 1
        row = half.to_bytes(group, "little") * (REGISTERS // group)
        masks.append(int.from_bytes(row, "little"))
    return masks


_MASKS: Final = _spread_masks()


def unpack_registers_in_python(packed: bytes | bytearray) -> bytes:
    """Unpack 6-bit registers to one byte each: each step moves the upper half of every group to its final position."""
    lanes = int.from_bytes(packed, "little")
    for step in range(_INDEX_BITS):
        mask = _MASKS[step]
        half_group = 1 << (_INDEX_BITS - 1 - step)
        upper = (lanes >> (6 * half_group)) & mask
        lanes = (lanes & mask) | (upper << (8 * half_group))
    return lanes.to_bytes(REGISTERS, "little")


def pack_registers_in_python(unpacked: bytes) -> bytes:
    """The reverse of `unpack_registers_in_python`."""
    lanes = int.from_bytes(unpacked, "little")
    for step in range(_INDEX_BITS - 1, -1, -1):
        mask = _MASKS[step]
        half_group = 1 << (_INDEX_BITS - 1 - step)
        upper = (lanes >> (8 * half_group)) & mask
        lanes = (lanes & mask) | (upper << (6 * half_group))
    return lanes.to_bytes(DENSE_SIZE - HEADER_SIZE, "little")


def greatest_registers_in_python(all_registers: list[bytes]) -> bytes:
    """The maximum of each register over at least one set of registers, one byte each."""
    result = int.from_bytes(all_registers[0], "little")
    for other_registers in all_registers[1:]:
        other = int.from_bytes(other_registers, "little")
        # The top bit of a byte stays set where result >= other; it is turned into a mask for the whole byte.
        larger = (((result | _LANE_TOPS) - other) & _LANE_TOPS) >> 7
        keep = (larger << 8) - larger
        result = (result & keep) | (other & ~keep)
    return result.to_bytes(REGISTERS, "little")


def raise_registers_in_python(value: bytearray, other: bytes | bytearray) -> None:
    """Raise the registers of a dense value to those of another dense value."""
    value[HEADER_SIZE:] = pack_registers_in_python(
        greatest_registers_in_python(
            [unpack_registers_in_python(value[HEADER_SIZE:]), unpack_registers_in_python(other[HEADER_SIZE:])]
        )
    )


def count_registers_in_python(unpacked: bytes) -> list[int]:
    """For each of the 64 values, the number of registers that have it."""
    counts = [0] * 64
    left = REGISTERS
    value = 0
    while left:
        counts[value] = unpacked.count(value)
        left -= counts[value]
        value += 1
    return counts


_counted: Final[Callable[[bytes], list[int]]] = from_native("bits", "count_registers", count_registers_in_python)
_unpacked: Final[Callable[[bytes | bytearray], bytes]] = from_native(
    "bits", "unpack_registers", unpack_registers_in_python
)
_packed: Final[Callable[[bytes], bytes]] = from_native("bits", "pack_registers", pack_registers_in_python)
raise_registers: Final[Callable[[bytearray, bytes | bytearray], None]] = from_native(
    "bits", "raise_registers", raise_registers_in_python
)
merged: Final[Callable[[list[bytes]], bytes]] = from_native("bits", "greatest_registers", greatest_registers_in_python)


def merge_into(blob: bytearray, all_registers: list[bytes], dense: bool, sparse_max_bytes: int) -> None:
    """Raise the registers of `blob` to those of the others; it becomes dense if `dense` is true or it grows too large.

    Raises CorruptHyperLogLog.  The cached cardinality is stale afterwards.
    """
    mark_stale(blob)
    if not all_registers:
        return
    if dense:
        make_dense(blob)
    together = merged(all_registers)
    if blob[4] == DENSE:
        blob[HEADER_SIZE:] = _packed(merged([registers(blob), together]))
    else:
        # Registers are raised one by one, so that the runs are the same as in Redis.
        for start in range(0, REGISTERS, _GROUP):
            if together[start : start + _GROUP] != _EMPTY_GROUP:
                for index in range(i64(start), i64(start + _GROUP)):
                    if together[index]:
                        set_register(blob, int(index), together[index], sparse_max_bytes)


def estimate(unpacked: bytes) -> int:
    """Estimate the cardinality from the registers (one byte each)."""
    counts = _counted(unpacked)
    z = REGISTERS * _tau((REGISTERS - counts[_HASH_BITS + 1]) / REGISTERS)
    for value in range(_HASH_BITS, 0, -1):
        z += counts[value]
        z *= 0.5
    z += REGISTERS * _sigma(counts[0] / REGISTERS)
    # Above 63 bits (impossible with real data) C's llround returns the lowest integer, and so does Redis.
    cardinality = _ALPHA_INFINITE * REGISTERS * REGISTERS / z if z else math.inf
    return math.floor(cardinality + 0.5) if cardinality < 2.0**63 else -(1 << 63)


def _tau(x: float) -> float:
    if x == 0.0 or x == 1.0:
        return 0.0
    y = 1.0
    z = 1 - x
    while True:
        x = math.sqrt(x)
        previous = z
        y *= 0.5
        z -= (1 - x) * (1 - x) * y
        if previous == z:
            return z / 3


def _sigma(x: float) -> float:
    if x == 1.0:
        return math.inf
    y = 1.0
    z = x
    while True:
        x *= x
        previous = z
        z += x * y
        y += y
        if previous == z:
            return z


def describe_runs(blob: bytes | bytearray) -> bytes:
    """The runs of a sparse value as PFDEBUG DECODE prints them; corrupt runs are printed as they are read."""
    encoded = bytes(blob)
    words: list[bytes] = []
    at = HEADER_SIZE
    while at < len(encoded):
        opcode = encoded[at]
        run = _run_length(encoded, at)
        if opcode & 0x80:
            words.append(b"v:%d,%d" % (((opcode >> 2) & 31) + 1, run))
        else:
            words.append(b"%s:%d" % (b"Z" if opcode & 0x40 else b"z", run))
        at += 2 if opcode & 0xC0 == 0x40 else 1
    return b" ".join(words)


def self_test(elements: int, sparse_max_bytes: int) -> bool:
    """Add elements and check that both forms agree in each register and that the estimate is accurate.

    The tolerated error is six times the standard error of 16,384 registers.
    """
    sparse = new_sparse()
    dense = new_sparse()
    make_dense(dense)
    ramp = bytes(range(64)) * (REGISTERS // 64)
    sound = _unpacked(_packed(ramp)) == ramp
    for number in range(1, elements + 1):
        element = b"%d" % number
        sound = sound and add(sparse, element, sparse_max_bytes) == add(dense, element, sparse_max_bytes)
        if number & (number - 1) == 0 or number == elements:
            unpacked = registers(sparse)
            sound = sound and unpacked == registers(dense)
            sound = sound and abs(estimate(unpacked) - number) <= max(6 * 1.04 / 128 * number, 1.0)
    return sound
