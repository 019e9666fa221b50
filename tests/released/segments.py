"""The data that releases from d5e0b395 on store in segments, with replaced and deleted records, a swap and a tail."""

from collections.abc import Callable

from released import folders
from released.content import Call

SETTINGS = (
    "--appendonly",
    "yes",
    "--aof-checkpoints",
    "yes",
    "--hot-memory",
    "1mb",
    "--maxmemory-policy",
    "allkeys-lru",
)
NAMES = ("kept", "replaced", "deleted", "appended", "deleted-in-tail")


def write(call: Call, checkpoint: Callable[[Call], None]) -> None:
    folders.write_mapped(call)
    folders.write_indexed(call)
    call("SELECT", 8)
    for name in NAMES:
        call("SET", name, "first")
    checkpoint(call)
    call("SET", "replaced", "second")
    call("DEL", "deleted")
    call("SWAPDB", 8, 9)
    checkpoint(call)
    call("SELECT", 9)
    call("APPEND", "appended", " and more")
    call("DEL", "deleted-in-tail")
    call("SELECT", 0)


def read(call: Call) -> dict[str, str]:
    call("SELECT", 9)
    assert call("MGET", *NAMES) == [b"first", b"second", None, b"first and more", None]
    call("SELECT", 0)
    found = folders.read_mapped(call) | folders.read_indexed(call)
    return {name: value for name, value in found.items() if not name.startswith("note:")}
