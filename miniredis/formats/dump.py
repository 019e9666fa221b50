"""The payloads of DUMP, RESTORE and MIGRATE, and of FUNCTION DUMP.

They contain a type code and a value, or functions as in an RDB file, then the RDB version (2 bytes) and the CRC64 of
everything before it, both little-endian.  The extension of a value follows it directly: Redis and Valkey do not read on
after the value.
"""

from typing import Final

from miniredis.formats.crc64 import crc64
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_file import OPCODE_FUNCTION, OPCODE_FUNCTION_PRE_RELEASE
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_versions import RDB_VERSION, is_known_version, rdb_version_of
from miniredis.formats.registry import WITHOUT_LIMIT, ValueRegistry

FOOTER_SIZE: Final = 10
#: Redis 8 omits the checksum in payloads for other nodes, and accepts payloads without one from any client.
NO_CHECKSUM: Final = bytes(8)
#: The C function encodes a large value in parts of about this many bytes.
PIECE: Final = 1 << 16


def seal_payload(sink: RdbSink, version: int) -> bytes:
    sink.write_bytes(version.to_bytes(2, "little"))
    return sink.take_checked()


def payload_version(payload: bytes, registry: ValueRegistry) -> int:
    """The RDB version of a valid payload; -1 if it is damaged or the version is unknown."""
    size = len(payload)
    if size < FOOTER_SIZE:
        return -1
    version = payload[size - 10] | payload[size - 9] << 8
    if not is_known_version(version, registry.tries_newer):
        return -1
    if registry.skips_checksums or payload.endswith(NO_CHECKSUM):
        return version
    return version if int.from_bytes(payload[size - 8 :], "little") == crc64(payload[: size - 8]) else -1


def dump_value(registry: ValueRegistry, value: object, compress: bool = True, version: int = 0) -> bytes:
    """Encode a value for an RDB version; 0: the lowest that can hold it.  Raises FormatError if the version cannot."""
    codec = registry.codec(value)
    sink = RdbSink(compress)
    if version == 0:
        code = codec.code_for(value)
        sink.write_byte(code)
        codec.save(value, sink)
        sink.write_bytes(codec.extension(value))
        return seal_payload(sink, rdb_version_of(code))
    sink.write_byte(registry.code_in(value, version))
    codec.save_in(value, version, sink)
    sink.write_bytes(codec.extension(value))
    return seal_payload(sink, version)


def restore_value(registry: ValueRegistry, payload: bytes, version: int) -> object:
    """Decode a payload with the version that `payload_version` returned.  Raises FormatError if it is corrupt."""
    source = RdbSource(payload[: len(payload) - FOOTER_SIZE])
    source.finish()
    loader = registry.loader(source.read_byte(), version)
    loader.advance(source, WITHOUT_LIMIT)
    if loader.is_empty():
        raise FormatError("an empty value")
    if not source.at_end():
        return registry.extended(loader.value, source.rest())
    return loader.value


def dump_functions(codes: list[bytes]) -> bytes:
    """Encode the source code of each library for FUNCTION DUMP."""
    sink = RdbSink()
    for code in codes:
        sink.write_byte(OPCODE_FUNCTION)
        sink.write_string(code)
    return seal_payload(sink, RDB_VERSION)


def restore_functions(payload: bytes) -> list[bytes]:
    """Decode a valid payload of FUNCTION DUMP.  Raises FormatError with the error message of Redis."""
    source = RdbSource(payload[: len(payload) - FOOTER_SIZE])
    source.finish()
    found: list[bytes] = []
    while not source.at_end():
        code = source.read_byte()
        if code == OPCODE_FUNCTION_PRE_RELEASE:
            raise FormatError("Pre-GA function format not supported")
        if code != OPCODE_FUNCTION:
            raise FormatError("given type is not a function")
        try:
            found.append(source.read_string())
        except FormatError as problem:
            raise FormatError("Failed loading library payload") from problem
    return found
