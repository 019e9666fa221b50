"""The basic items of RDB values and files: lengths, strings, doubles, times.

`RdbSource` reads them from input that may arrive in chunks; `RdbSink` writes them.  A length has 6 bits (first bits
00), 14 bits (01), 32 bits (after byte 128) or 64 bits (after byte 129), big-endian.  Instead of a length, a first byte
of 192 to 195 marks a string that is stored as an integer of 1, 2 or 4 bytes or compressed with LZF.  Doubles and times
are little-endian.
"""

import struct
from math import inf, isnan, nan
from typing import Final

from mypy_extensions import i64

from miniredis.formats import lzf
from miniredis.formats.crc64 import crc64
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.rdb_items import decode_strings, encode_strings
from miniredis.resp.numbers import parse_double, parse_int64

#: From read_length_or_encoding, for a compressed string; -1, -2 and -3 stand for integers of 1, 2 and 4 bytes.
ENCODED_LZF: Final = -4

#: The maximum length in bytes: adding a larger one to a position could overflow 64 bits.
MAX_BYTES: Final = 1 << 48
INTEGER_TEXT_LIMIT: Final = 11  # length of "-2147483648"
COMPRESS_FROM: Final = 21
#: Parts of at least this average size are checked and copied one by one; shorter ones are joined first.
LARGE_PART: Final = 4096
#: Strings with a length in this range may be embeddings; see `Incompressible`.
VECTOR_FROM: Final = 256
VECTOR_TO: Final = 1 << 15
#: After so many strings of one length in a row were not compressible, only one in so many is tried.
FUTILE_TRIES: Final = 32
#: Longer lists of strings are encoded in one call, which tries to compress each.
FEW_STRINGS: Final = 32
_BYTES: Final = [bytes([value]) for value in range(256)]
_DOUBLE: Final = struct.Struct("<d")
_FLOAT: Final = struct.Struct("<f")


def parse_score(text: bytes) -> float:
    """Parse a score of a packed sorted set.  Raises FormatError for other text and for NaN."""
    found = parse_double(text)
    if found is None:
        raise FormatError("not a score")
    return found


class RdbSource:
    """Reads RDB items from bytes.

    A read that needs more input than was fed raises IncompleteError; the caller can then reset `position` and try
    again.  After `finish()` it raises FormatError.  If `total_size` is given, an impossible length is detected at once.
    With `checksum`, `drop()` adds all bytes it removes to the checksum.
    """

    def __init__(self, data: bytes = b"", total_size: int = -1, checksum: bool = False) -> None:
        self._data: bytes = data
        self.position: i64 = 0
        self._end: i64 = len(data)
        self._needed: int = 0  # length of the buffer at which another attempt can succeed
        self._waiting: list[bytes] = []
        self._waiting_size: int = 0
        self._dropped: int = 0
        self._total_size: int = total_size
        self._finished: bool = False
        self._checksum: bool = checksum
        self._crc: int = 0
        #: Field names that a file contains once for many hashes, by the number that the hashes refer to.
        self.templates: dict[int, list[bytes]] = {}

    def feed(self, chunk: bytes) -> None:
        """Add input."""
        self._waiting.append(chunk)
        self._waiting_size += len(chunk)

    def finish(self) -> None:
        """Mark the end of the input."""
        self._finished = True
        self.refill()

    def is_finished(self) -> bool:
        return self._finished

    def refill(self) -> bool:
        """Append the fed input to the buffer if it may complete the last item; otherwise return False."""
        if self._end + self._waiting_size < self._needed and not self._finished:
            return False
        if self._waiting:
            self.drop()
            self._waiting.insert(0, self._data)
            self._data = b"".join(self._waiting)
            self._end = len(self._data)
            self._waiting = []
            self._waiting_size = 0
        return True

    def drop(self) -> None:
        """Remove everything that was read from the buffer."""
        position = self.position
        if position > 0:
            if self._checksum:
                self._crc = crc64(memoryview(self._data)[:position], self._crc)
            self._data = self._data[position:]
            self._end -= position
            self._dropped += position
            self._needed -= position
            self.position = 0

    def offset(self) -> int:
        """The offset in the whole input of the next byte to read."""
        return self._dropped + self.position

    def crc(self) -> int:
        """The CRC64 of everything that was read."""
        self.drop()
        return self._crc

    def rest(self) -> bytes:
        """All input that was not read."""
        return self._data[self.position :] + b"".join(self._waiting)

    def buffer(self) -> bytes:
        """The buffer that `position` refers to."""
        return self._data

    def at_end(self) -> bool:
        return self.position >= self._end

    def _too_short(self, needed: int) -> Exception:
        """The error for a read that needs `needed` bytes in the buffer: FormatError if they cannot arrive any more."""
        if self._finished or (0 <= self._total_size < self._dropped + needed):
            return FormatError("unexpected end")
        self._needed = needed
        return IncompleteError()

    def read_byte(self) -> int:
        position = self.position
        if position >= self._end:
            raise self._too_short(position + 1)
        self.position = position + 1
        return self._data[position]

    def read_bytes(self, count: int) -> bytes:
        if count > MAX_BYTES:
            raise FormatError("impossible length")
        position = self.position
        end = position + count
        if end > self._end:
            raise self._too_short(end)
        self.position = end
        return self._data[position:end]

    def read_length_or_encoding(self) -> int:
        """Read a length, or the negative number of an encoding (see ENCODED_LZF)."""
        position = self.position
        if position >= self._end:
            raise self._too_short(position + 1)
        first = self._data[position]
        if first < 0x40:
            self.position = position + 1
            return first
        if first < 0x80:
            if position + 2 > self._end:
                raise self._too_short(position + 2)
            self.position = position + 2
            return (first & 0x3F) << 8 | self._data[position + 1]
        self.position = position + 1
        if first == 0x80:
            return int.from_bytes(self.read_bytes(4), "big")
        if first == 0x81:
            return int.from_bytes(self.read_bytes(8), "big")
        if 0xC0 <= first <= 0xC3:
            return 0xBF - first
        raise FormatError("unknown length encoding")

    def read_length(self) -> int:
        length = self.read_length_or_encoding()
        if length < 0:
            raise FormatError("a string instead of a length")
        return length

    def read_string(self) -> bytes:
        """Read a string in any encoding; integers are returned as decimal text."""
        place: i64 = self.position
        if place < self._end:
            # Fast path: nearly all strings are short and completely in the buffer.
            first: i64 = self._data[place]  # later the length, then the end of the string
            if first < 0x40:
                place += 1
                first += place
            elif first < 0x80 and place + 1 < self._end:
                first = (first & 0x3F) << 8 | self._data[place + 1]
                place += 2
                first += place
            else:
                first = self._end + 1
            if first <= self._end:
                self.position = first
                return self._data[place:first]
        return self._read_other_string()

    def read_entries(self, most: int, width: int) -> list[bytes]:
        """Read at least one and at most `most` entries of `width` strings each."""
        if decode_strings is not None:
            strings, position = decode_strings(self._data, self.position, most, width)
            if strings:
                self.position = position
                return strings
        return [self.read_string() for _ in range(width)]

    def _read_other_string(self) -> bytes:
        length = self.read_length_or_encoding()
        if length >= 0:
            return self.read_bytes(length)
        if length == ENCODED_LZF:
            packed_size = self.read_length()
            plain_size = self.read_length()
            return lzf.decompress(self.read_bytes(packed_size), plain_size)
        return b"%d" % int.from_bytes(self.read_bytes(1 << (-1 - length)), "little", signed=True)

    def read_double(self) -> float:
        """Read a double of 8 bytes."""
        found: float = _DOUBLE.unpack(self.read_bytes(8))[0]
        return found

    def read_float(self) -> float:
        """Read a float of 4 bytes."""
        found: float = _FLOAT.unpack(self.read_bytes(4))[0]
        return found

    def read_text_double(self) -> float:
        """Read a double stored as text after a byte of length; the lengths 253, 254 and 255 mean nan, inf and -inf."""
        length = self.read_byte()
        if length >= 253:
            return nan if length == 253 else inf if length == 254 else -inf
        return parse_score(self.read_bytes(length))

    def read_score(self, text: bool) -> float:
        """Read a double in binary or text format.  Raises FormatError for NaN."""
        score = self.read_text_double() if text else self.read_double()
        if isnan(score):
            raise FormatError("a score that is not a number")
        return score

    def read_milliseconds(self) -> int:
        """Read a time as a signed number of 8 bytes."""
        return int.from_bytes(self.read_bytes(8), "little", signed=True)

    def read_unsigned(self, size: int) -> int:
        return int.from_bytes(self.read_bytes(size), "little")


class Incompressible:
    """The lengths of strings that LZF has failed to shorten.

    Embeddings all have one length and are never compressible, and trying takes longer than all else in saving them.
    """

    def __init__(self) -> None:
        #: By length: the strings since the last that became shorter.
        self._failures: dict[int, int] = {}
        #: The long strings (long_strings.py) of any length since the last that became shorter.
        self.long_failures: int = 0

    def compress(self, text: bytes) -> bytes | None:
        """As `lzf.compress`, but mostly None for a length with many failures."""
        length = len(text)
        if not VECTOR_FROM <= length <= VECTOR_TO:
            return lzf.compress(text)
        failures = self._failures.get(length, 0)
        packed = lzf.compress(text) if failures < FUTILE_TRIES or failures % FUTILE_TRIES == 0 else None
        self._failures[length] = failures + 1 if packed is None else 0
        return packed

    def may_skip(self, texts: list[bytes]) -> bool:
        """Whether these strings should be written one by one, so that `compress` sees them."""
        if len(texts) <= FEW_STRINGS:
            for text in texts:
                if VECTOR_FROM <= len(text) <= VECTOR_TO:
                    return True
        return False


class RdbSink:
    """Writes RDB items; `take` returns the encoded bytes.  Without `incompressible` it compresses as Redis does."""

    def __init__(self, compress: bool = True, incompressible: Incompressible | None = None) -> None:
        self._parts: list[bytes] = []
        self.incompressible = incompressible
        self.compress: bool = compress
        self.size: int = 0  # approximate number of bytes not taken yet

    def take(self) -> bytes:
        """Return everything written since the last call."""
        taken = b"".join(self._parts)
        self._parts = []
        self.size = 0
        return taken

    def take_checked(self) -> bytes:
        """As `take`, followed by the CRC64 of these bytes.  Large parts are copied only once."""
        if self.size < LARGE_PART * len(self._parts):
            self._parts = [b"".join(self._parts)]
        checksum = 0
        for part in self._parts:
            checksum = crc64(part, checksum)
        self.write_bytes(checksum.to_bytes(8, "little"))
        return self.take()

    def write_byte(self, value: int) -> None:
        self._parts.append(_BYTES[value])
        self.size += 1

    def write_bytes(self, data: bytes) -> None:
        self._parts.append(data)
        self.size += len(data)

    def write_length(self, length: int) -> None:
        """Write a length from 0 to 2**64 - 1."""
        if length < 0x40:
            self._parts.append(_BYTES[length])
        elif length < 0x4000:
            self._parts.append(_BYTES[length >> 8 | 0x40])
            self._parts.append(_BYTES[length & 0xFF])
        elif length <= 0xFFFFFFFF:
            self._parts.append(b"\x80" + length.to_bytes(4, "big"))
        else:
            self._parts.append(b"\x81" + length.to_bytes(8, "big"))
        self.size += 5

    def write_string(self, text: bytes) -> None:
        """Write a string: as an integer if it is one of 32 bits, compressed if that is shorter, else as plain text."""
        length = len(text)
        if length <= INTEGER_TEXT_LIMIT:
            number = parse_int64(text)
            if number is not None and self._write_integer(number):
                return
        elif length >= COMPRESS_FROM and self.compress:
            packed = lzf.compress(text) if self.incompressible is None else self.incompressible.compress(text)
            if packed is not None:
                self._parts.append(b"\xc3")
                self.write_length(len(packed))
                self.write_length(length)
                self.write_bytes(packed)
                return
        self.write_length(length)
        self._parts.append(text)
        self.size += length

    def write_strings(self, texts: list[bytes]) -> None:
        """Write several strings."""
        may_skip = self.compress and self.incompressible is not None and self.incompressible.may_skip(texts)
        if encode_strings is not None and not may_skip:
            self.write_bytes(encode_strings(texts, self.compress))
            return
        for text in texts:
            self.write_string(text)

    def _write_integer(self, number: int) -> bool:
        if -128 <= number <= 127:
            self.write_bytes(b"\xc0" + _BYTES[number & 0xFF])
        elif -32768 <= number <= 32767:
            self.write_bytes(b"\xc1" + number.to_bytes(2, "little", signed=True))
        elif -2147483648 <= number <= 2147483647:
            self.write_bytes(b"\xc2" + number.to_bytes(4, "little", signed=True))
        else:
            return False
        return True

    def write_double(self, number: float) -> None:
        self.write_bytes(_DOUBLE.pack(number))

    def write_float(self, number: float) -> None:
        self.write_bytes(_FLOAT.pack(number))

    def write_milliseconds(self, time_ms: int) -> None:
        self.write_bytes(time_ms.to_bytes(8, "little", signed=True))
