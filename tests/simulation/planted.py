"""Bugs that `--plant` puts into the interpreted server, to show that each check of the simulation can fail."""

from functools import partialmethod
from pkgutil import resolve_name


def _nothing(self, method, *arguments) -> None:
    return None


def _without_pops(self, method, db_index, argv, raw) -> None:
    if b"POP" not in argv[0] and argv[0] != b"XACK":
        method(self, db_index, argv, raw)


def _many_times(self, method, *arguments):
    return [method(self, *arguments) for _ in range(40)][0]


def _stale_index(self, method, effects, client_id) -> None:
    if client_id != 3:
        method(self, effects, client_id)


def _padded(self, method) -> bytes:
    data = method(self)
    return data and data + b"*1\r\n$4\r\nPING\r\n" * 1000


#: For each bug: the methods, and what takes the place of each.  That gets the object, the method and its arguments.
BUGS = {
    "no-sync": {"data_folder.disk:Disk.sync": _nothing},
    "unlogged-pops": {"dispatch.log_buffer:LogBuffer.append": _without_pops},
    "unreplicated-pops": {"replication.backlog:Backlog.append": _without_pops},
    "unconfirmed-replies": {"dispatch.clients.reply_barrier:ReplyBarrier.take": _nothing},
    "lost-wake-up": {"dispatch.postponing.queues:WaitQueue.wake": _nothing},
    "greedy-eviction": {"keyspace.eviction:Eviction.evict_one": _many_times},
    "no-eviction": {"dispatch.memory_limit:MemoryLimit.is_exceeded": _nothing},
    "padded-log": {"dispatch.log_buffer:LogBuffer.take": _padded},
    "stale-index": {"modules.search.ft.indexing.key_listener:KeyListener.on_effects": _stale_index},
    "unlocked-searches": {
        "dispatch.postponing.read_locks:ReadLock.queue_for": _nothing,
        "modules.search.ft.indexing.indexer:IndexLock.version": lambda self, method: 0,
    },
}


def plant(bug: str) -> None:
    for path, substitute in BUGS[bug].items():
        owner, _, name = f"miniredis.{path}".rpartition(".")
        setattr(resolve_name(owner), name, partialmethod(substitute, resolve_name(f"miniredis.{path}")))
