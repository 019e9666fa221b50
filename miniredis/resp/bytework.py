"""Byte operations in Python, each replaced by its C version from native/resp/bytework.c where that was built.

The tests compare both versions.  `split_requests` exists in C only: without it, RequestDecoder reads requests one by
one.
"""

from binascii import crc_hqx
from collections.abc import Callable
from typing import Any, Final

from miniredis.native import from_native, native_module
from miniredis.resp.numbers import format_double_in_python
from miniredis.resp.replies import MapReply, SetReply, Status

#: Replies that are nested deeper are encoded by encoder.py.
MAX_DEPTH: Final = 32
#: For `encode_plain`.  Not typed as a triple, which compiled code would build anew for each call.
REPLY_CLASSES: Final[tuple[type, ...]] = (Status, MapReply, SetReply)

#: (data, position, most, max_bulk, out) -> position after the parsed requests, which are added to `out`.  It parses
#: complete requests in canonical spelling and stops at any other.
type SplitRequests = Callable[[bytes, int, int, int, list[list[bytes]]], int]


def share_name_in_python(name: bytes) -> bytes:
    """An equal name: in C the object that `split_requests` returns for this command, which a dict finds by identity."""
    return name


def release_requests_in_python(requests: list[list[bytes]]) -> None:
    """Empty the list.  In C, `split_requests` reuses the lists and arguments that nothing else refers to."""
    requests.clear()


def free_spare_requests_in_python() -> None:
    """In C, free the objects that `release_requests` and `take_joined` have kept."""


def make_room_in_python(size: int) -> bytes | bytearray:
    """Allocate the buffer for an argument: in C, bytes that nothing else sees until they are filled."""
    return bytearray(size)


def fill_in_python(target: bytes | bytearray, at: int, data: bytes, start: int, count: int) -> None:
    """Copy `count` bytes of `data` from `start` to `target` at `at`."""
    if not 0 <= at <= len(target) - count or not 0 <= start <= len(data) - count:
        raise ValueError("there is no such place")
    memoryview(target)[at : at + count] = data[start : start + count]


def encode_plain_in_python(reply: object, resp: int, classes: tuple[type, ...] | None = None) -> bytes | None:
    """Encode a reply of bytes, numbers, Booleans, None and lists of these; None if it holds anything else.

    It may also hold simple strings of one line, maps and sets if `REPLY_CLASSES` are given, which C cannot import.
    """
    parts: list[bytes] = []
    return b"".join(parts) if _append_plain(parts, reply, resp, classes is not None, 0) else None


def _append_plain(parts: list[bytes], reply: object, resp: int, has_classes: bool, depth: int) -> bool:
    if isinstance(reply, bytes):
        parts.append(encode_bulk_in_python(reply))
    elif reply is None:
        parts.append(b"_\r\n" if resp == 3 else b"$-1\r\n")
    elif isinstance(reply, bool):
        parts.append((b"#t\r\n" if reply else b"#f\r\n") if resp == 3 else b":%d\r\n" % reply)
    elif isinstance(reply, int):
        if not -(1 << 63) <= reply < 1 << 63:
            return False
        parts.append(b":%d\r\n" % reply)
    elif isinstance(reply, float):
        digits = format_double_in_python(reply)
        parts.append(b"," + digits + b"\r\n" if resp == 3 else encode_bulk_in_python(digits))
    elif isinstance(reply, list):
        return _append_items(parts, b"*", reply, resp, has_classes, depth)
    elif has_classes and isinstance(reply, MapReply):
        return _append_items(parts, b"%" if resp == 3 else b"*", reply.flat, resp, has_classes, depth)
    elif has_classes and isinstance(reply, SetReply):
        return _append_items(parts, b"~" if resp == 3 else b"*", reply.members, resp, has_classes, depth)
    elif has_classes and isinstance(reply, Status) and not any(letter in reply.text for letter in b"\r\n\0"):
        parts.append(b"+" + reply.text + b"\r\n")
    else:
        return False
    return True


def _append_items(
    parts: list[bytes], kind: bytes, items: list[object], resp: int, has_classes: bool, depth: int
) -> bool:
    parts.append(b"%b%d\r\n" % (kind, len(items) // 2 if kind == b"%" else len(items)))
    return depth < MAX_DEPTH and all(_append_plain(parts, item, resp, has_classes, depth + 1) for item in items)


def take_joined_in_python(chunks: list[bytes], most: int) -> bytes | None:
    """Join the chunks and empty the list; None if they have over `most` bytes.  In C, later replies reuse them."""
    if sum(map(len, chunks)) > most:
        return None
    joined = b"".join(chunks)
    chunks.clear()
    return joined


def encode_bulk_in_python(value: bytes) -> bytes:
    return b"$" + str(len(value)).encode() + b"\r\n" + value + b"\r\n"


def _request(argv: list[bytes]) -> bytes:
    return b"*%d\r\n" % len(argv) + b"".join([encode_bulk_in_python(argument) for argument in argv])


def put_request_in_python(block: Any, position: int, argv: list[bytes]) -> int:
    """Write a request at a position of a memory map; return its size, or 0 if it does not fit and was not written."""
    data = _request(argv)
    if not 0 <= position <= len(block) - len(data):
        return 0
    block[position : position + len(data)] = data
    return len(data)


def add_request_in_python(buffer: bytearray, argv: list[bytes], most: int) -> int:
    """Append a request as clients send it; return its size, or 0 if it is larger than `most` and was not added."""
    data = _request(argv)
    if len(data) > most:
        return 0
    buffer += data
    return len(data)


def key_slot_in_python(key: bytes) -> int:
    """The cluster slot of a key: CRC16 (XMODEM) of its name or of its hash tag."""
    start = key.find(b"{") + 1
    if start > 0:
        end = key.find(b"}", start)
        if end > start:
            return crc_hqx(key[start:end], 0) & 16383
    return crc_hqx(key, 0) & 16383


def mark_of_key_in_python(marks: bytearray, key: bytes) -> int:
    """The byte of `marks`, which has one for each slot, for the slot of `key`."""
    return marks[key_slot_in_python(key)]


#: Whether the C versions are in use.
IS_NATIVE: Final = native_module("bytework") is not None
split_requests: Final[SplitRequests | None] = from_native("bytework", "split_requests", None)
share_name: Final[Callable[[bytes], bytes]] = from_native("bytework", "share_name", share_name_in_python)
release_requests: Final[Callable[[list[list[bytes]]], object]] = from_native(
    "bytework", "release_requests", release_requests_in_python
)
free_spare_requests: Final[Callable[[], object]] = from_native(
    "bytework", "free_spare_requests", free_spare_requests_in_python
)
make_room: Final[Callable[[int], bytes | bytearray]] = from_native("bytework", "make_room", make_room_in_python)
fill: Final[Callable[[bytes | bytearray, int, bytes, int, int], None]] = from_native("bytework", "fill", fill_in_python)
encode_plain: Final[Callable[..., bytes | None]] = from_native("bytework", "encode_plain", encode_plain_in_python)
encode_bulk: Final[Callable[[bytes], bytes]] = from_native("bytework", "encode_bulk", encode_bulk_in_python)
take_joined: Final[Callable[[list[bytes], int], bytes | None]] = from_native(
    "bytework", "take_joined", take_joined_in_python
)
put_request: Final[Callable[[Any, int, list[bytes]], int]] = from_native(
    "bytework", "put_request", put_request_in_python
)
add_request: Final[Callable[[bytearray, list[bytes], int], int]] = from_native(
    "bytework", "add_request", add_request_in_python
)
key_slot: Final[Callable[[bytes], int]] = from_native("bytework", "key_slot", key_slot_in_python)
mark_of_key: Final[Callable[[bytearray, bytes], int]] = from_native("bytework", "mark_of_key", mark_of_key_in_python)
