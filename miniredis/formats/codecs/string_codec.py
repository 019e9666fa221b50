"""The codec for strings: `bytes`, or `bytearray` after a change in place.

It also loads two types of Redis 8.12 that are strings here: compressed bitmaps, and rate limiters, which become the
number that CL.THROTTLE stores.
"""

from typing import Final

from miniredis.datatypes.flat_forms import EDITED_STRING, Opener
from miniredis.formats.codecs.bitmap_loader import BitmapLoader
from miniredis.formats.digest import digest_mix
from miniredis.formats.errors import IncompleteError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.registry import CommandSink, ValueCodec, ValueLoader

TYPE_STRING: Final = 0
TYPE_BITMAP: Final = 33
TYPE_RATE_LIMITER: Final = 36


class StringCodec(ValueCodec):
    def type_name(self) -> bytes:
        return b"string"

    def digest_number(self) -> int:
        return 0

    def codes(self) -> list[int]:
        return [TYPE_STRING, TYPE_BITMAP, TYPE_RATE_LIMITER]

    def code_for(self, value: object) -> int:
        return TYPE_STRING

    def save(self, value: object, sink: RdbSink) -> None:
        sink.write_string(as_bytes(value))

    def flat_openers(self) -> dict[int, Opener]:
        return {EDITED_STRING: _open_flat}

    def load(self, code: int, version: int) -> ValueLoader:
        if code == TYPE_BITMAP:
            return BitmapLoader()
        return _StringLoader() if code == TYPE_STRING else _RateLimiterLoader()

    def digest(self, value: object, digest: int) -> int:
        return digest_mix(digest, as_bytes(value))

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        sink.command([b"SET", key, as_bytes(value)])


def _open_flat(flat: bytes) -> object:
    return bytearray(flat[1:])


class _StringLoader(ValueLoader):
    def advance(self, source: RdbSource, budget: int) -> bool:
        position = source.position
        try:
            self.value = source.read_string()
        except IncompleteError:
            source.position = position
            raise
        return True


class _RateLimiterLoader(ValueLoader):
    """Reads the theoretical arrival time of the next request (GCRA), in microseconds."""

    def advance(self, source: RdbSource, budget: int) -> bool:
        position = source.position
        try:
            self.value = b"%d" % source.read_length()
        except IncompleteError:
            source.position = position
            raise
        return True


def as_bytes(value: object) -> bytes:
    """The value of a string key as `bytes`."""
    if isinstance(value, bytes):
        return value
    assert isinstance(value, bytearray)
    return bytes(value)
