"""The long pending lists that releases from 541c549a on store as pages."""

from collections.abc import Callable
from hashlib import sha256

from released.content import Call

#: Enough for several pages.
COUNT = 10_000
GROUPS = ("audit", "short", "workers")


def write(call: Call, checkpoint: Callable[[Call], None]) -> None:
    """The lists change between checkpoints, so that their pages have patches; the last changes are in the log."""
    for group in GROUPS:
        call("XGROUP", "CREATE", "jobs", group, 0, "MKSTREAM")
    for number in range(1, COUNT + 1):
        call("XADD", "jobs", f"{number * 7}-{number % 3}", "job", f"{number:06d}" * 10)
    checkpoint(call)
    for turn in range(COUNT // 100 - 1):
        call("XREADGROUP", "GROUP", "workers", f"worker-{turn % 7}", "COUNT", 100, "STREAMS", "jobs", ">")
    call("XREADGROUP", "GROUP", "audit", "ann", "STREAMS", "jobs", ">")
    call("XREADGROUP", "GROUP", "short", "bob", "COUNT", 3, "STREAMS", "jobs", ">")
    for turn in range(4):
        checkpoint(call)
        ids = [f"{number * 7}-{number % 3}" for number in range(turn + 1, COUNT - 100, 499)]
        call("XACK", "jobs", "workers", *ids[::2])
        call("XCLAIM", "jobs", "workers", "late", 0, *ids[1::2], "RETRYCOUNT", 1000**turn)
        call("XNACK", "jobs", "audit", "FAIL", "IDS", 1, ids[3])
        call("XDEL", "jobs", ids[5])
        call("XGROUP", "DELCONSUMER", "jobs", "workers", f"worker-{turn + 6}")


def read(call: Call) -> dict[str, object]:
    """Each pending entry counts with its consumer, its time of delivery and its number of deliveries."""
    stream = _fields(call("XINFO", "STREAM", "jobs", "FULL", "COUNT", 0))
    found: dict[str, object] = {"entries": [stream[b"length"], _digest(stream[b"entries"])]}
    for group in map(_fields, stream[b"groups"]):
        consumers = [(each[b"name"], each[b"pending"]) for each in map(_fields, group[b"consumers"])]
        found[group[b"name"].decode()] = [group[b"pel-count"], _digest(group[b"pending"]), _digest(consumers)]
    return found


def _fields(flat: list) -> dict:
    return dict(zip(flat[::2], flat[1::2], strict=True))


def _digest(reply: object) -> str:
    return sha256(repr(reply).encode()).hexdigest()[:16]
