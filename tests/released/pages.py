"""The large values that releases from 1ebbb7c0 on store as pages, with patches and with records for new expiries."""

from collections.abc import Callable
from hashlib import sha256

from released.content import Call

SETTINGS = ("--appendonly", "yes", "--aof-checkpoints", "yes", "--hot-memory", "2mb")
COUNT = 400
#: The start of the year 2200.
EXPIRY_MS = 7_258_118_400_000
#: For each key, the command that reads all of it; `sorted` for replies without an order.
READS = {
    "list": ("LRANGE list 0 -1", list),
    "stream": ("XRANGE stream - +", list),
    "hash": ("HGETALL hash", sorted),
    "set": ("SMEMBERS set", sorted),
    "ranks": ("ZRANGE ranks 0 -1 WITHSCORES", list),
    "string": ("GET string", bytes),
    "document": ("JSON.GET document", bytes),
    "expires": ("GET expires", bytes),
    "persists": ("GET persists", bytes),
}


def text(number: int) -> str:
    return f"{number:04d}" * 125


def write(call: Call, checkpoint: Callable[[Call], None]) -> None:
    """A value gets pages when it changes after its first checkpoint, and patches from then on."""
    call("XGROUP", "CREATE", "stream", "workers", 0, "MKSTREAM")
    call("JSON.SET", "document", "$", "{}")
    call("SET", "expires", text(1))
    call("SET", "persists", text(2), "PXAT", EXPIRY_MS)
    _add(call, range(COUNT))
    checkpoint(call)
    for number in range(COUNT, COUNT + 3):
        _add(call, range(number, number + 1))
        call("LPOP", "list", 30)
        call("XREADGROUP", "GROUP", "workers", "ann", "COUNT", 5, "STREAMS", "stream", ">")
        call("HDEL", "hash", number - COUNT)
        checkpoint(call)
    for key in ("expires", "hash", "list"):
        call("PEXPIREAT", key, EXPIRY_MS)
    call("PERSIST", "persists")
    checkpoint(call)
    _add(call, range(COUNT + 3, COUNT + 4))  # these stay in the tail of the log


def _add(call: Call, numbers: range) -> None:
    for number in numbers:
        call("RPUSH", "list", text(number), text(-number), text(number))
        call("XADD", "stream", f"{number + 1}-0", "job", text(number) * 3)
        call("HSET", "hash", number, text(number))
        call("SADD", "set", text(number))
        call("ZADD", "ranks", number, text(number))
        call("APPEND", "string", text(number))
        call("JSON.SET", "document", f"$.field{number}", f'"{text(number)}"')


def read(call: Call) -> dict[str, object]:
    found: dict[str, object] = {"keys": call("DBSIZE"), "pending": call("XPENDING", "stream", "workers")[0]}
    for key, (command, order) in READS.items():
        digest = sha256(repr(order(call(*command.split()))).encode()).hexdigest()[:16]
        found[key] = [digest, call("PEXPIRETIME", key)]
    return found
