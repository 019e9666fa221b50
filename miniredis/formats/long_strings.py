"""Write strings of any length as RDB data in short steps, for a snapshot without a fork.

A long string is compressed piece by piece.  LZF has no header and its references only point back, so the pieces in a
row are a valid stream.  Its length comes first, so pieces that do not fit a small cache are compressed twice.
"""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Final

from miniredis.datatypes.records import IS_FLAT
from miniredis.formats import lzf
from miniredis.formats.module_items import MODULE_END, write_module_item
from miniredis.formats.rdb_primitives import RdbSink

#: The bytes that one step encodes.  Python compresses about a hundred times slower than C.
STEP_BYTES: Final = 32 << 10 if IS_FLAT else 2 << 10
CACHE_BYTES: Final = 256 << 10
#: If so many pieces at the start of a string do not become shorter, it is not compressed.
TRIED_PIECES: Final = 4
#: After so many strings in a row did not become shorter, a probe of the next must, unless that has many pieces.
FUTILE_STRINGS: Final = 4
PROBE_BYTES: Final = STEP_BYTES // 8
PROBED_PIECES: Final = 64
LZF_STRING: Final = b"\xc3"


def write_texts(texts: list[bytes], sink: RdbSink) -> Iterator[None]:
    """As `RdbSink.write_strings`."""
    if sum([len(text) for text in texts]) <= STEP_BYTES:
        sink.write_strings(texts)
        return
    for text in texts:
        yield from write_long_string(text, sink)
        if sink.size >= STEP_BYTES:
            yield


class StepSink(RdbSink):
    """Takes what a codec writes at once, and passes it on in steps.  Strings beyond one step are encoded only then."""

    def __init__(self, sink: RdbSink) -> None:
        super().__init__(sink.compress, sink.incompressible)
        self._sink = sink
        #: Each string follows the bytes that were written before it.
        self._later: list[tuple[bytes, bytes]] = []
        self._text_bytes: int = 0

    def write_string(self, text: bytes) -> None:
        self._text_bytes += len(text)
        if self._text_bytes > STEP_BYTES:
            self._later.append((self.take(), text))
        else:
            super().write_string(text)

    def pass_on(self) -> Iterator[None]:
        later, self._later, self._text_bytes = self._later, [], 0
        for before, text in later:
            self._sink.write_bytes(before)
            if self._sink.size >= STEP_BYTES:
                yield
            yield from write_long_string(text, self._sink)
        self._sink.write_bytes(self.take())
        yield
        self.compress = self._sink.compress  # a checkpoint ends a compression that saves little


def write_module_items_in_steps(items: list[tuple[int, object]], sink: RdbSink) -> Iterator[None]:
    """As `write_module_items`."""
    for kind, item in items:
        if isinstance(item, bytes):
            sink.write_length(kind)
            yield from write_long_string(item, sink)
        else:
            write_module_item(kind, item, sink)
        if sink.size >= STEP_BYTES:
            yield
    sink.write_length(MODULE_END)


def write_long_string(text: bytes | bytearray, sink: RdbSink) -> Iterator[None]:
    """As `RdbSink.write_string`."""
    if len(text) <= STEP_BYTES:
        sink.write_string(bytes(text))
    else:
        yield from _write_long(len(text), partial(_piece_at, text), sink)


def _piece_at(text: bytes | bytearray, start: int) -> bytes:
    return bytes(text[start : start + STEP_BYTES])


def write_pieces(pieces: list[bytes], sink: RdbSink) -> Iterator[None]:
    """Write pieces as one string.  Each has STEP_BYTES, except the last, which is shorter."""
    if len(pieces) == 1:
        return write_long_string(pieces[0], sink)
    return _write_long((len(pieces) - 1) * STEP_BYTES + len(pieces[-1]), lambda at: pieces[at // STEP_BYTES], sink)


def _is_worth_trying(size: int, piece_at: Callable[[int], bytes], sink: RdbSink) -> bool:
    """A hash of encoded jobs has thousands of such strings, and its writers may wait while it is saved."""
    history = sink.incompressible
    if history is None or history.long_failures < FUTILE_STRINGS or size > PROBED_PIECES * STEP_BYTES:
        return sink.compress
    return (
        sink.compress and lzf.compress(piece_at((size // STEP_BYTES - 1) // 2 * STEP_BYTES)[-PROBE_BYTES:]) is not None
    )


def _write_long(size: int, piece_at: Callable[[int], bytes], sink: RdbSink) -> Iterator[None]:
    cached: list[bytes] = []
    packed_size = 0 if _is_worth_trying(size, piece_at, sink) else size
    start = 0
    while start < size and packed_size < size:
        packed = _compress_piece(piece_at(start))
        packed_size += len(packed)
        if packed_size <= CACHE_BYTES:
            cached.append(packed)
        start += STEP_BYTES
        if start == TRIED_PIECES * STEP_BYTES and packed_size >= start:
            packed_size = size
        yield
    is_compressed = packed_size < size
    if sink.incompressible is not None:
        sink.incompressible.long_failures = 0 if is_compressed else sink.incompressible.long_failures + 1
    if is_compressed:
        sink.write_bytes(LZF_STRING)
        sink.write_length(packed_size)
    sink.write_length(size)
    for start in range(0, size, STEP_BYTES):
        if not is_compressed:
            sink.write_bytes(piece_at(start))
        elif start // STEP_BYTES < len(cached):
            sink.write_bytes(cached[start // STEP_BYTES])
        else:
            sink.write_bytes(_compress_piece(piece_at(start)))
        yield


def _compress_piece(piece: bytes) -> bytes:
    packed = lzf.compress(piece)
    if packed is not None:
        return packed
    runs = [piece[at : at + lzf.MAX_LITERALS] for at in range(0, len(piece), lzf.MAX_LITERALS)]
    return b"".join([bytes([len(run) - 1]) + run for run in runs])
