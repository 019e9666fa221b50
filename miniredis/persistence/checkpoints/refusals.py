"""Decides which writes a server with segments refuses for lack of room.  room.py has the figures.

Nothing is refused below a limit.  Beyond it lies a *reserve* for the workers of queues, so that they can work them off:

    maxdisk                      an eighth more
    maxmemory with hot-memory    an eighth more; without hot-memory there is none, as in Redis
    the disk                     the last free space, since nothing lies beyond it

Each request has a *share* of the reserve, in eighths.  A user with the rule `use-reserve` has all eight, and other
users have none.  Only while no user has that rule does dispatch/guess choose the share.

A request whose share is used up may add no data.  It may still move data, as LMOVE does.  As in Redis, a script is
stopped only at its first write, and so can *overdraw*.  Its next call is then refused before it begins.
"""

from __future__ import annotations

from typing import Final

from miniredis.commands.declaration import DENYOOM, SCRIPT_RUNNER, WRITE, Command
from miniredis.dispatch.calls import Call, calls_of, has_key_flags, script_id
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.dispatch.guess.requests import Guess
from miniredis.dispatch.memory_limit import ANY_BYTES, DATA_LIMIT_ON_DISK, NO_CLAIM, WHOLE_RESERVE, Refusals
from miniredis.formats import lzf
from miniredis.formats.rdb_file import shown_key
from miniredis.keyspace.segments.key_list import weight_at
from miniredis.keyspace.segments.segment import LOCATION
from miniredis.keyspace.segments.store import SegmentStore
from miniredis.persistence.checkpoints.reserve import MIN_BYTES
from miniredis.persistence.checkpoints.room import RESERVE_PART, Room
from miniredis.resp.errors import ReplyError, out_of_memory

OVER_MAXDISK: Final = b"OOM command not allowed when the data > 'maxdisk'."
FULL_DISK: Final = b"OOM command not allowed when the disk is full. Deleting keys frees room."
SHORT_DISK: Final = b"OOM command not allowed when the disk is full but for the reserve for consumers."
TOO_LARGE_FOR_DISK: Final = b"OOM command not allowed when the disk is full for a request of this size."
#: A number of eighths that is larger than the share of any request.
BEYOND_RESERVE: Final = WHOLE_RESERVE + 1
#: The most bytes of arguments with which a worker's script may overdraw again.  It may do so because it may be the
#: script that drains the queue.
OVERDRAFT_BYTES: Final = 4096
#: While such a script overdraws again, the data may grow by only 1/OVERDRAFT_PART of the limit.
OVERDRAFT_PART: Final = 32
#: The most scripts that are remembered as having overdrawn.  The oldest is forgotten first.
MAX_OVERDRAFTS: Final = 1024
#: The approximate bytes that the log adds to each argument.
FRAME_BYTES: Final = 8
#: The number of samples that estimate the compressed size of a large value; compressing all of it would block.
PROBES: Final = 16
PROBE_BYTES: Final = 1 << 15
#: The commands of these groups store all their arguments in one value.
STORING_GROUPS: Final = ("list", "hash", "stream")


def is_move(command: Command) -> bool:
    """Whether a command adds only what it takes from another key, as LMOVE does."""
    return command.flags & DENYOOM != 0 and has_key_flags(command, "delete")


class SegmentRefusals(Refusals):
    def __init__(self, engine: Engine, store: SegmentStore, room: Room) -> None:
        self._engine = engine
        self._store = store
        self._room = room
        self._guess = Guess(engine.clients)
        # The next six fields describe the running request.
        #: The eighths that the request needs of the reserve beyond maxmemory or maxdisk.
        self._of_limit: int = 0
        #: The eighths that the request needs of the reserve on the disk.
        self._of_disk: int = 0
        #: The error reply of the limit whose reserve is used most: maxmemory or maxdisk.
        self._limit_error: bytes = b""
        #: That limit in bytes.
        self._limit: int = 0
        #: The bytes beyond that limit.
        self._excess: int = 0
        self._share: int = NO_CLAIM
        #: For each script that has overdrawn, by `script_id`: the least excess at its later calls.
        self._overdrafts: dict[int, int] = {}
        #: The error of the last refusal at a reserve, until `report` enters it as a standing problem.
        self._unreported: bytes = b""

    # -- the running request

    def _share_of(self, session: Session, calls: list[Call], is_short: bool) -> int:
        if self._store.unsaved_limit == 0 or session.is_replaying:
            return NO_CLAIM
        if self._engine.acl.has_workers():
            return WHOLE_RESERVE if session.uses_reserve() else 0
        return self._guess.share_of(session, calls, is_short, is_inner=False)

    def _has_reserve(self) -> bool:
        return self._store.limit > 0 or self._room.memory_excess() <= 0

    def _measure_limits(self) -> None:
        memory, disk = self._room.memory_excess(), self._room.disk_excess() if self._store.disk_limit > 0 else 0
        of_memory = _eighths(memory, self._engine.memory_limit.limit // RESERVE_PART)
        of_disk = _eighths(disk, self._store.disk_limit // RESERVE_PART)
        of_memory = of_memory if self._has_reserve() else BEYOND_RESERVE
        self._of_limit = max(of_memory, of_disk)
        if of_disk >= of_memory and of_disk > 0:
            self._limit_error, self._limit, self._excess = OVER_MAXDISK, self._store.disk_limit, disk
        else:
            self._limit_error, self._limit = out_of_memory().message, self._engine.memory_limit.limit
            self._excess = memory

    def disk_error(self) -> bytes:
        if self._room.is_disk_full:
            return FULL_DISK
        failure = self._room.lasting_failure
        return b"MISCONF Errors writing a checkpoint: " + ascii(failure).encode() if failure else b""

    def is_at_limit(self) -> bool:
        return self._engine.memory_limit.was_full and self._of_limit > max(self._share, 0)

    def denial(self, allows_oom: bool) -> bytes:
        if self.is_at_limit() and not allows_oom:
            return self._limit_error
        is_short = self._of_disk > self._share and self._share != NO_CLAIM and not allows_oom
        return self.disk_error() or (SHORT_DISK if is_short else b"")

    def lets_pass(self, command: Command) -> bool:
        if command.flags & (DENYOOM | WRITE) == DENYOOM:  # SUBSCRIBE takes memory, but nothing of the disk
            return self._room.memory_excess() <= 0
        return is_move(command) and self._has_reserve()

    def refusal(self, error: bytes) -> ReplyError:
        if error != self.disk_error() and self._has_reserve():  # other refusals have their own reports
            self._unreported = error
        return ReplyError(error)

    def check_limits(self, session: Session, command: Command, argv: list[bytes]) -> None:
        """Refuse a command early, in Redis's order of checks, if `admit` would refuse it in any case."""
        self._measure_limits()
        self._share = self._share_of(session, [], is_short=True)
        flags = self._engine.admission.flags_to_check(session, command, argv)
        if flags & DENYOOM and self.is_at_limit() and not self.lets_pass(command):
            raise self.refusal(self._limit_error)

    def admit(self, session: Session, command: Command, argv: list[bytes]) -> None:
        engine, room = self._engine, self._room
        if engine.delivery.nesting > 0:
            if self._store.unsaved_limit > 0 and not engine.acl.has_workers():
                calls = [Call(command, argv, session.context.db)]
                self._guess.share_of(session, calls, is_short=False, is_inner=True)
            return
        is_limited = self._store.unsaved_limit > 0 and not session.is_replaying
        self._of_disk = 0
        if is_limited and not room.is_passive and not engine.role.is_replica:
            self._of_disk = min(_eighths(room.disk_shortage(), room.workers_bytes), WHOLE_RESERVE)
        is_short = engine.memory_limit.was_full or self._of_disk > 0 or room.takes_no_data()
        if not is_short and not is_limited:
            return  # the usual case of a server with checkpoints and no limits
        calls = calls_of(session, command, argv)
        self._share = self._share_of(session, calls, is_short)
        if is_short:
            self._check(calls, is_block=command.name == b"exec")
        elif self._overdrafts:
            self._overdrafts = {}
        if is_limited:
            self._count(calls)

    def _check(self, calls: list[Call], is_block: bool) -> None:
        error = self.denial(allows_oom=False)
        if not error:
            return
        flags_of, keep_script = self._engine.admission.flags_of, self._engine.scripting.keep_script
        for call in calls:  # ioredis sends the text of a script only once on a connection, whatever the reply is
            if keep_script is not None and call.command.name in (b"eval", b"eval_ro"):
                keep_script(call.argv[1])
        for call in calls:
            # A script checks its own writes.  That is too late within a transaction, whose other commands would run.
            flags = flags_of(call.command, call.argv) if is_block else call.command.flags
            if flags & DENYOOM and not self.lets_pass(call.command):
                # rare: a write is refused for lack of room
                raise self.refusal(error)
            is_unchecked = len(calls) > 1 and not self.is_at_limit()  # at a limit, Redis goes by the script's flags
            if call.is_script() and call.may_write() and (is_unchecked or self._may_not_overdraw(call)):
                raise self.refusal(error)

    def note_overdraft(self, script: list[bytes]) -> None:
        if (self._has_reserve() and self._store.unsaved_limit > 0) or self._room.takes_no_data():
            self._overdrafts.setdefault(script_id(script), ANY_BYTES)
            if len(self._overdrafts) > MAX_OVERDRAFTS:
                del self._overdrafts[next(iter(self._overdrafts))]

    def _may_not_overdraw(self, call: Call) -> bool:
        script = script_id(call.argv)
        if script not in self._overdrafts:
            return False
        least = self._overdrafts[script] = min(self._overdrafts[script], self._excess)
        is_small = _size_of(call.argv[2:]) <= OVERDRAFT_BYTES and self._excess - least <= self._limit // OVERDRAFT_PART
        return self._share < WHOLE_RESERVE or not is_small

    def _count(self, calls: list[Call]) -> None:
        size = 0
        for call in calls:
            size += _size_of(call.argv) if call.command.flags & (DENYOOM | SCRIPT_RUNNER) else 0
        # A small request is left to the reserve file.  A large one is written twice: to the log and to a segment.
        if size > MIN_BYTES // 4 and 2 * size > self._room.reserve.room_bytes:
            raise ReplyError(TOO_LARGE_FOR_DISK)
        if size > 0:
            self._room.count_request(size)

    # -- values that can never fit

    def check_size(self, session: Session, command: Command, argv: list[bytes]) -> None:
        store = self._store
        if store.unsaved_limit == 0:
            return
        is_one_value = command.group in STORING_GROUPS
        size = 0
        for word in argv:
            size = size + len(word) if is_one_value else max(size, len(word))
        if 0 < store.disk_limit < size and (
            self._record_bytes(b"".join(argv) if is_one_value else max(argv, key=len)) > store.disk_limit
        ):
            raise ReplyError(b"OOM command not allowed when its value > 'maxdisk'.")
        maxmemory, table = self._engine.memory_limit.limit, session.context.db.table
        if store.limit == 0 or maxmemory == 0:
            return
        if command.has_one_key and command.footprint.reads_value(argv):
            address = table.address(argv[1])
            size += table.memory_of(argv[1]) if address is None else int(weight_at(address, LOCATION))
        share = max(self._share_of(session, [], is_short=True), 0) if size > maxmemory else 0
        if _eighths(size - maxmemory, maxmemory // RESERVE_PART) > share:
            if size > sum([len(word) for word in argv]):
                cause = f"Commands that add to the key {shown_key(argv[1])} are refused: its value > 'maxmemory'."
                self._engine.problems.enter(DATA_LIMIT_ON_DISK, "", cause)
            raise ReplyError(b"OOM command not allowed when its value > 'maxmemory'.")

    def _record_bytes(self, value: bytes) -> int:
        if not self._engine.config.flag("rdbcompression"):
            return len(value)
        pieces = [value[at : at + PROBE_BYTES] for at in range(0, len(value), max(len(value) // PROBES, PROBE_BYTES))]
        return len(value) * sum([len(lzf.compress(each) or each) for each in pieces]) // sum(map(len, pieces))

    # -- the standing problem

    def report(self) -> bool:
        engine, room = self._engine, self._room
        error, self._unreported = self._unreported, b""
        if room.reserve.is_spent:
            room.reserve.report()
            return True
        if engine.admission.gates & GATE_LOADING:
            return False
        if engine.memory_limit.is_exceeded() and engine.memory_limit.was_full:
            if not self._has_reserve():
                return False
            error = OVER_MAXDISK if room.is_over_maxdisk() else out_of_memory().message
        elif not error and room.is_disk_short() and engine.problems.find(DATA_LIMIT_ON_DISK) is not None:
            error = SHORT_DISK  # only a refusal begins this problem: many merges make the disk short briefly
        if error:
            engine.problems.enter(DATA_LIMIT_ON_DISK, "", f"Commands that add data are refused: {error.decode()}")
        return len(error) > 0


def _eighths(used: int, reserve: int) -> int:
    """The share, in eighths, that a request needs when `used` bytes of a reserve are taken."""
    return 0 if used <= 0 else min(-(-used * WHOLE_RESERVE // max(reserve, 1)), BEYOND_RESERVE)


def _size_of(argv: list[bytes]) -> int:
    size = 0
    for word in argv:
        size += len(word) + FRAME_BYTES
    return size
