"""Tells new jobs from the bookkeeping of workers.

A request *adds a job* if it lengthens a list or a stream that exists, and removes nothing: a new one may be a result.
All other writes may be bookkeeping, on any connection, because workers use several.

The declarations say what a command or a transaction will do.  A script shows that only when it runs.  So it is judged
by its last call with as many arguments, and adds a job if that call has pushed to a list and removed nothing.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from miniredis.commands.declaration import DENYOOM, WRITE, Command
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.table import UnreadableValue
from miniredis.dispatch.calls import Call, has_key_flags, script_id
from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.gates import GATE_MULTI
from miniredis.dispatch.guess.queues import QueueSearch
from miniredis.dispatch.guess.retries import Origin, Retries
from miniredis.dispatch.guess.workers import Workers
from miniredis.dispatch.memory_limit import NO_CLAIM, WHOLE_RESERVE
from miniredis.resp.errors import ReplyError

#: The number of scripts that are remembered; the oldest is forgotten first.
MAX_SCRIPTS: Final = 1024


def _takes(command: Command) -> bool:
    """Whether a command asks a queue for a job.  A group does that without deleting the entry."""
    if command.group == "stream":
        return command.flags & (WRITE | DENYOOM) == WRITE and not has_key_flags(command, "delete")
    return command.group == "list" and has_key_flags(command, "delete", "access")


def _finds_key(call: Call) -> bool:
    return any(call.db.table.contains(key) for key in call.named_keys())


def _removes(call: Call) -> bool:
    return _takes(call.command) or (has_key_flags(call.command, "delete") and _finds_key(call))


class Guess:
    def __init__(self, clients: ClientTable) -> None:
        self._workers = Workers(clients)
        self._retries = Retries()
        self._queues = QueueSearch(clients.keyspace)
        #: The scripts that add a job, by `script_id`.
        self._producers: dict[int, None] = {}
        #: The script of the running request, if room is short and the request has removed nothing yet.
        self._watched: int | None = None

    def share_of(self, session: Session, calls: list[Call], is_short: bool, is_inner: bool) -> int:
        """The eighths of the reserve for a write that is about to run, or NO_CLAIM.

        `is_short`: it needs the reserve.  `is_inner`: it is part of a transaction or a script, which has its share.
        Without calls, the result is the most that the client's next request can get.
        """
        client_id = session.id
        if calls and (is_inner or not session.gates & GATE_MULTI):  # the commands of an EXEC come again when they run
            self._note(client_id, calls[0])
        if is_inner:
            self._watch(calls[0])
            return NO_CLAIM
        if calls:
            self._watched = None
        if not is_short:
            return NO_CLAIM
        scripts = [script_id(call.argv) for call in calls if call.is_script()]
        if scripts:
            self._watched = scripts[0]
        workers = self._workers
        if self._adds_job(client_id, calls, scripts):
            jobs = [call.argv[-1] for call in calls if call.command.footprint.pushes]
            return workers.share_of_job(client_id, self._retries.claim(jobs[0]) if len(jobs) == 1 else Origin.UNKNOWN)
        size = sum([len(word) for call in calls for word in call.argv[2:]])
        if workers.are_active() or (workers.may_register(client_id, size) and self._queues.may_have_queue()):
            return WHOLE_RESERVE
        return NO_CLAIM

    def _note(self, client_id: int, call: Call) -> None:
        command = call.command
        if _takes(command):
            self._workers.note_take(client_id, _finds_key(call))
            self._note_job(call)
        elif command.group in ("list", "stream") or command.footprint.stores_any_type:
            self._queues.note_new_queue()

    def _note_job(self, call: Call) -> None:
        """The gate has read the page of the job that this call will take."""
        first_item = call.command.footprint.first_item
        for key in call.named_keys():
            value = call.db.table.resident(key)
            if first_item is not None and isinstance(value, ListValue):
                with suppress(ReplyError, UnreadableValue):  # the command itself reports these
                    self._retries.note_taken(value.get(first_item(call.argv, key, value) or 0) or b"")
                return

    def _watch(self, call: Call) -> None:
        script, producers = self._watched, self._producers
        if script is not None and _removes(call):
            producers.pop(script, None)
            self._watched = None
        elif script is not None and call.command.footprint.pushes and call.command.group == "list":
            producers[script] = None
            if len(producers) > MAX_SCRIPTS:
                del producers[next(iter(producers))]

    def _adds_job(self, client_id: int, calls: list[Call], scripts: list[int]) -> bool:
        if any(_removes(call) for call in calls):
            return False
        # Finished jobs may keep their room, so a producer must stop even if the workers keep its queue empty.
        of_any_queue = self._workers.is_producer(client_id)
        return any(script in self._producers for script in scripts) or any(
            call.command.footprint.pushes and (of_any_queue or _finds_key(call)) for call in calls
        )
