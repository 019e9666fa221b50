"""Tells producers from consumers, so that a server that is short of room can stop the producers first.

A *producer* is a request that lengthens a queue, and removes nothing.  All other writes may be the bookkeeping of a
worker, from any connection: workers register before their first job, and use several.  Workers also add jobs, so
workers.py gives each connection a share of the reserve for that.

A queue is a list or a stream that exists: a new one may be a result.  Or it is a *schedule*, a sorted set of jobs that
each have a key with their name.  Workers keep such sets too, of their running jobs.  But each worker has a connection,
so only a schedule outnumbers the clients.

The declarations say what a command or a transaction will do.  A script shows that only when it runs, and must not be
stopped halfway.  So it is judged by an earlier call of the same *shape*: one call passes, and the next is refused.
persistence/checkpoints/room.py decides when room is short.
"""

from __future__ import annotations

import re
from enum import Enum
from typing import Final

from miniredis.commands.declaration import DENYOOM, WRITE, Command
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.dispatch.calls import Call
from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.registry import CommandTable
from miniredis.dispatch.retries import Origin, Retries
from miniredis.dispatch.workers import VERDICT_MS, Workers
from miniredis.formats.crc64 import crc64

#: The number of shapes that are remembered; the oldest is forgotten first.
MAX_SHAPES: Final = 1024
#: A longer argument of a script is data, and not the name of an operation.
MAX_VERB_BYTES: Final = 24
#: A schedule has so many more members than the server has clients: some workers have ended, or run several jobs.
MIN_SCHEDULE: Final = 16
#: Only so many of the keys that a request creates are searched for a job; a bulk of jobs is known by its last ones.
MAX_NEW_KEYS: Final = 8
#: At a limit, a script that consumes may have arguments of so many bytes.  More would be data that it stores.
MAX_BOOKKEEPING_BYTES: Final = 4096
#: A heartbeat has a name of at most so many bytes, and its set so many more members than there are clients.
MAX_HEARTBEAT_BYTES: Final = 128
MAX_HEARTBEATS: Final = 1024
_QUOTED_WORD: Final = re.compile(rb"[\"'](\w+)[\"']")
QUEUE_GROUPS: Final = ("list", "stream", "sorted_set")


class Role(Enum):
    """What calls of one shape have done."""

    #: Nothing that needs room.
    UNKNOWN = 0
    #: Added data after a first write that needs no room, but to no queue.
    WRITER = 1
    PRODUCER = 2
    #: Removed something, but from no queue.
    REMOVER = 3
    CONSUMER = 4


def _has_key_flag(command: Command, flag: str) -> bool:
    for spec in command.key_specs:  # noqa: SIM110 (each write asks this while the disk is full)
        if flag in spec.flags:
            return True
    return False


def is_move(command: Command) -> bool:
    """Whether a command adds only what it takes from another key, as LMOVE does."""
    return command.flags & DENYOOM != 0 and _has_key_flag(command, "delete")


def _may_remove(command: Command) -> bool:
    """A group takes and acknowledges the entries of a stream without deleting them; that counts too."""
    is_of_group = command.group == "stream" and command.flags & (WRITE | DENYOOM) == WRITE
    return is_of_group or _has_key_flag(command, "delete")


def _removes(call: Call) -> bool:
    return _may_remove(call.command) and any(call.db.table.contains(key) for key in call.named_keys())


def _new_keys(call: Call) -> list[bytes]:
    keys = call.named_keys() if call.command.flags & DENYOOM else []
    return [key for key in keys if not call.db.table.contains(key)]


def _lengthens(call: Call) -> bool:
    return call.command.footprint.pushes and not _new_keys(call)


def _sorted_set_of(call: Call) -> SortedSet | None:
    """The existing sorted set in which a call gives its last argument a score."""
    value = call.db.table.get(call.argv[1]) if call.command.footprint.ranks else None
    return value if isinstance(value, SortedSet) else None


def _shape_of(argv: list[bytes]) -> int:
    """The script, the number of its arguments, and those that may select an operation: words and single characters."""
    shape = crc64(argv[1], len(argv))
    for at in range(3, len(argv)):
        word = argv[at]
        if len(word) == 1 or (len(word) <= MAX_VERB_BYTES and word.replace(b"_", b"").isalpha()):
            shape = crc64(word, shape)
    return shape


class Producers:
    """The roles of the scripts of one server."""

    def __init__(self, clients: ClientTable) -> None:
        self._clients = clients
        self._roles: dict[int, Role] = {}
        #: Whether producers were refused before the running request.  Scripts are watched only then.
        self.is_short = False
        #: The error that its scripts get for adding data, if the disk was full then.
        self.disk_refusal: bytes = b""
        #: The last error that a producer has got, until the standing problem has it.
        self.unreported: bytes = b""
        self.workers = Workers(clients)
        self.retries = Retries()
        #: Set while room is short, and for a while after that: `note_request` then wants all writes.
        self.is_watching = False
        self._watch_until_ms: int = 0
        #: While the limit is reached: the bytes that each shape has added; the last shape, and the excess before it.
        self._growth: dict[int, int] = {}
        self._last_shape: int | None = None
        self._last_excess: int = 0

    def note_shortage(self, is_short: bool) -> None:
        self.is_short = is_short
        if is_short:
            self.is_watching, self._watch_until_ms = True, self._clients.keyspace.now_ms + VERDICT_MS

    def note_request(self, client_id: int, calls: list[Call]) -> None:
        self.is_watching = self._clients.keyspace.now_ms < self._watch_until_ms
        for call in calls:
            takes = call.command.group in QUEUE_GROUPS and _may_remove(call.command)
            if takes or self._role_of(call) is Role.CONSUMER:
                self.workers.note_take(client_id, not takes or _removes(call), by_script=not takes)
                return

    def share_of(self, client_id: int, calls: list[Call], is_first_try: bool) -> int | None:
        """The eighths of the reserve that a request may use; None if it is no producer."""
        workers = self.workers
        # Finished jobs may keep their room, so a producer must stop even if the workers keep its queue empty.
        if not self.is_producer(calls, of_any_queue=workers.is_producer(client_id)):
            return None
        if is_first_try:
            jobs = [call.argv[-1] for call in calls if call.command.footprint.pushes]
            workers.note_push(client_id, self.retries.claim(jobs[0]) if len(jobs) == 1 else Origin.UNKNOWN)
        return workers.share_of(client_id)

    def _role_of(self, call: Call) -> Role:
        return self._roles.get(_shape_of(call.argv), Role.UNKNOWN) if call.is_script() else Role.UNKNOWN

    def is_producer(self, calls: list[Call], of_any_queue: bool) -> bool:
        """Whether these commands lengthen a queue, and remove nothing.  `of_any_queue`: also a new or a short one."""
        if any(_removes(call) or self._role_of(call) in (Role.REMOVER, Role.CONSUMER) for call in calls):
            return False
        if any(_lengthens(call) or self._role_of(call) is Role.PRODUCER for call in calls):
            return True
        if of_any_queue and any(call.command.footprint.pushes for call in calls):
            return True
        keys = [key for call in calls for key in _new_keys(call)]
        return any(self.schedules(call, keys, of_any_queue) for call in calls)

    def schedules(self, call: Call, new_keys: list[bytes], of_any_queue: bool = False) -> bool:
        """Whether a call adds a job to a schedule, and that job has one of these keys."""
        if not call.command.footprint.ranks or not any(call.argv[-1] in key for key in new_keys[-MAX_NEW_KEYS:]):
            return False
        members = _sorted_set_of(call)
        if members is None:
            return of_any_queue
        is_long = members.size() >= len(self._clients.sessions) + MIN_SCHEDULE
        return (is_long or of_any_queue) and members.score(call.argv[-1]) is None

    def has_adding_script(self, calls: list[Call]) -> bool:
        """Redis lets a script add anything after its first write.  That is safe only for a script that consumes."""
        for call in calls:
            role = self._role_of(call)
            is_small = sum([len(word) for word in call.argv[2:]]) <= MAX_BOOKKEEPING_BYTES
            if role is not Role.UNKNOWN and not (role is Role.CONSUMER and is_small):
                return True
        return False

    def keeps_adding(self, calls: list[Call], excess: int, allowance: int) -> bool:
        """Whether a script that seems to consume has added more than its allowance since the limit was reached."""
        growth, last = self._growth, self._last_shape
        if last is not None:
            growth[last] = max(growth.get(last, 0) + excess - self._last_excess, 0)
        shapes = [_shape_of(call.argv) for call in calls if self._role_of(call) is Role.CONSUMER]
        is_spent = any(growth.get(shape, 0) > allowance for shape in shapes)
        self._last_shape, self._last_excess = shapes[0] if shapes and not is_spent else None, excess
        return is_spent

    def note_room(self) -> None:
        """The limit is not reached."""
        if self._last_shape is not None or self._growth:
            self._growth, self._last_shape = {}, None

    def is_heartbeat(self, call: Call, source: bytes, commands: CommandTable) -> bool:
        """Whether a script that can take jobs only notes that its worker is alive, as some do before all else."""
        members = _sorted_set_of(call) if len(call.argv) == 4 and len(call.argv[-1]) <= MAX_HEARTBEAT_BYTES else None
        if members is None or members.size() >= len(self._clients.sessions) + MAX_HEARTBEATS:
            return False
        # rare: a script may begin with a heartbeat
        named = [commands.commands.get(word.lower()) for word in _QUOTED_WORD.findall(source)]
        return any(each is not None and each.group == "list" and _may_remove(each) for each in named)

    def learn(self, shape: int, role: Role) -> None:
        """A shape that has ever consumed stays a consumer, although its next call may find the queue empty."""
        if role.value > self._roles.get(shape, Role.UNKNOWN).value:
            self._roles[shape] = role
            if len(self._roles) > MAX_SHAPES:
                del self._roles[next(iter(self._roles))]


class ScriptWatch:
    """Learns the role of a running script from its writes."""

    def __init__(self, producers: Producers, argv: list[bytes]) -> None:
        self._producers = producers
        self._shape = _shape_of(argv)
        self._is_notable = False
        #: Whether its first write needed no room; None before that write.
        self._began_freely: bool | None = None
        self._new_keys: list[bytes] = []
        self._adds_entry = False
        #: The member whose score it has last changed.
        self._rescored: bytes | None = None
        self._role = Role.WRITER

    def note(self, call: Call) -> None:
        """The script is about to run this write."""
        command = call.command
        if self._began_freely is None:
            self._began_freely = not command.flags & DENYOOM or is_move(command)
        if _removes(call):
            if self._role is Role.WRITER:  # perhaps it acknowledges a job
                self._producers.workers.count_take()
            self._become(Role.CONSUMER if command.group in QUEUE_GROUPS else Role.REMOVER)
        elif command.flags & DENYOOM:
            self._is_notable = self._is_notable or self._began_freely
            self._new_keys = self._new_keys[-MAX_NEW_KEYS:] + _new_keys(call)
            members = _sorted_set_of(call)
            if members is not None:
                self._rescored = None if members.score(call.argv[-1]) is None else call.argv[-1]
                if self._producers.schedules(call, self._new_keys):
                    self._become(Role.PRODUCER)
            elif command.footprint.pushes and call.argv[-1] == self._rescored:
                self._become(Role.CONSUMER)  # a job is due, and goes from its schedule to the workers
            elif _lengthens(call):
                # Workers report their progress to a stream that they keep short.  A new job also needs a key.
                if not command.footprint.trims(call.argv):
                    self._become(Role.PRODUCER)
                self._adds_entry = True
            if self._adds_entry and self._new_keys:
                self._become(Role.PRODUCER)
        # Any other script is stopped at its first write, and may only read next time.
        self._is_notable = self._is_notable or self._role in (Role.PRODUCER, Role.CONSUMER)
        if self._is_notable:
            self._producers.learn(self._shape, self._role)

    def _become(self, role: Role) -> None:
        if role.value > self._role.value:
            self._role = role
