"""The RDB version that another server can load, for MIGRATE: from its INFO, or from HELLO if INFO is not permitted."""

from typing import Final

from miniredis.formats.rdb_versions import (
    FIELD_EXPIRY_RDB_VERSION,
    NEWEST_REDIS_RDB_VERSION,
    RDB_VERSION,
    REDIS_7_2_RDB_VERSION,
    VALKEY_RDB_VERSION,
)

#: The commands that find it out, sent before the first key whose format depends on it.
QUESTIONS: Final = ([b"INFO", b"server"], [b"HELLO"])
#: The first Redis version that can load each RDB version, newest first.
REDIS_VERSIONS: Final = (
    ((8, 12), NEWEST_REDIS_RDB_VERSION),
    ((8, 10), 15),
    ((8, 8), 14),
    ((8, 6), 13),
    ((7, 4), FIELD_EXPIRY_RDB_VERSION),
    ((7, 2), REDIS_7_2_RDB_VERSION),
)


def kind_of(reply: object) -> tuple[bytes, tuple[int, int]]:
    """The kind of a server and its version from INFO server: b"miniredis", b"valkey", b"redis" or b"" if unknown."""
    fields = _info(reply)
    for kind in (b"miniredis", b"valkey", b"redis"):
        if kind + b"_version" in fields:
            return kind, _numbers(fields[kind + b"_version"])
    return b"", (0, 0)


def format_of(replies: list[object]) -> int:
    """The RDB version from the replies to `QUESTIONS`; 0, the lowest that can store a value, if it is unknown."""
    fields = _info(replies[0]) or _hello(replies[1])
    if b"miniredis_version" in fields:
        return 0  # it can load all that we write
    if b"valkey_version" in fields:
        return VALKEY_RDB_VERSION if _numbers(fields[b"valkey_version"]) >= (9, 0) else REDIS_7_2_RDB_VERSION
    version = _numbers(fields.get(b"redis_version", b""))
    if version == (0, 0):
        return 0
    for first, known in REDIS_VERSIONS:
        if version >= first:
            return known
    return RDB_VERSION


def modules_of(reply: object) -> set[bytes]:
    """The names of a server's modules from its reply to HELLO."""
    fields = _pairs(reply)
    listed = fields.get(b"modules")
    found = [_pairs(each).get(b"name") for each in listed] if isinstance(listed, list) else []
    return {name for name in found if isinstance(name, bytes)}


def _pairs(reply: object) -> dict[object, object]:
    """In RESP2, names and values alternate."""
    return dict(zip(reply[::2], reply[1::2], strict=False)) if isinstance(reply, list) else {}


def _info(reply: object) -> dict[bytes, bytes]:
    found: dict[bytes, bytes] = {}
    if isinstance(reply, bytes):
        for line in reply.split(b"\r\n"):
            name, _, value = line.partition(b":")
            found[name] = value
    return found


def _hello(reply: object) -> dict[bytes, bytes]:
    fields = _pairs(reply)
    server, version = fields.get(b"server"), fields.get(b"version")
    return {server + b"_version": version} if isinstance(server, bytes) and isinstance(version, bytes) else {}


def _numbers(text: bytes) -> tuple[int, int]:
    parts = [int(part) if part.isdigit() else 0 for part in text.split(b".")]
    return (parts[0], parts[1]) if len(parts) > 1 else (0, 0)
