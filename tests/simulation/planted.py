"""Bugs that `--plant` puts into the interpreted server, to show that each check of the simulation can fail."""

from dataclasses import replace
from functools import partialmethod
from pkgutil import resolve_name


def _nothing(self, method, *arguments) -> None:
    return None


def _without_pops(self, method, db_index, argv, raw) -> None:
    if b"POP" not in argv[0] and argv[0] != b"XACK":
        method(self, db_index, argv, raw)


def _many_times(self, method, *arguments):
    return [method(self, *arguments) for _ in range(40)][0]


def _stale_index(self, method, record, client) -> None:
    if client.id % 4 != 3:
        method(self, record, client)


def _padded(self, method) -> bytes:
    """The padding is one long command.  Many short ones would make a start too slow before the bytes are counted."""
    data = method(self)
    return data and data + b"*2\r\n$4\r\nPING\r\n$14000\r\n" + b"x" * 14000 + b"\r\n"


def _timed_from_arrival(self, method, end_ns) -> bool:
    now_ns = self.engine.time.monotonic_ns()
    if self.is_timed and now_ns > vars(self).setdefault("arrival_ns", now_ns) + self.timeout_ns:
        self.time_out()
    return method(self, end_ns)


def _noting_rows(self, method, hits) -> bool:
    self.reads_rows = True
    return method(self, hits)


def _reads_rows(read) -> bool:
    return hasattr(getattr(read, "query", None), "reads_rows")


def _open_after_ranking(self, method, *arguments):
    return None if self._readers and _reads_rows(self._readers[0]) else method(self, *arguments)


def _without_groups(self, method, call) -> None:
    if call.argv[0] not in (b"XACK", b"XCLAIM", b"XREADGROUP") and call.argv[:2] != [b"XGROUP", b"SETID"]:
        method(self, call)


def _as_waste(self, method, record, slots, owner):
    return replace(record.stable(slots), copies=record.copies | slots)


def _as_failure(self, method, problem) -> None:
    if self._is_cancelled:
        self.checkpoints.failure = "it was cancelled"
    method(self, problem)


def _keeping_failure(self, method) -> str:
    failure, problem = self.failure, method(self)
    self.failure = failure
    return problem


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
    "stale-index": {"modules.search.ft.indexing.key_listener:KeyListener.on_write": _stale_index},
    "unlocked-searches": {
        "dispatch.postponing.read_locks:ReadLock.queue_for": _nothing,
        "modules.search.ft.indexing.indexer:IndexLock.version": lambda self, method: 0,
    },
    "waiting-times-out": {"modules.search.ft.scheduler:RunningQuery.advance": _timed_from_arrival},
    "unlocked-rows": {
        "modules.search.ft.searching:Search._show_some": _noting_rows,
        "dispatch.postponing.read_locks:ReadLock.queue_for": _open_after_ranking,
        "dispatch.postponing.read_locks:ReadLock._is_valid": (
            lambda self, method, read, end_ns: _reads_rows(read) or method(self, read, end_ns)
        ),
    },
    "unmoved-acks": {"cluster.migration.slot_stream:SlotStream._send": _without_groups},
    "orphaned-slots": {"cluster.ownership.orphans:Orphans.tick": _nothing},
    "deleted-only-copies": {"cluster.ownership.ownership:Ownership._keeping": _as_waste},
    "forgotten-documents": {"modules.search.ft.indexing.deadlines:Deadlines.note_unread": _nothing},
    "failed-by-cancel": {
        "persistence.rewriting:Rewriter._ended": _as_failure,
        "persistence.checkpoints.checkpoints:Checkpoints.load_all": _keeping_failure,
    },
}


def plant(bug: str) -> None:
    for path, substitute in BUGS[bug].items():
        owner, _, name = f"miniredis.{path}".rpartition(".")
        setattr(resolve_name(owner), name, partialmethod(substitute, resolve_name(f"miniredis.{path}")))
