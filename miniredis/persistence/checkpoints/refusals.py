"""Refuses the writes for which policy.py finds no room.

Only *workers* may use the reserve: the clients of a user with the rule `use-reserve`, and those of `db.worker_url`.

A request without room may add no data.  It may still move data, as LMOVE does.  As in Redis, a script is stopped only
at its first write, and so can *overdraw*.  Its next call is then refused before it begins.
"""

from typing import Final

from miniredis.commands.declaration import DENYOOM, SCRIPT_RUNNER, WRITE, Command
from miniredis.dispatch.calls import Call, calls_of, has_key_flag, script_id
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.dispatch.memory_limit import ANY_BYTES, DATA_LIMIT_ON_DISK, Refusals
from miniredis.formats import lzf
from miniredis.formats.rdb_file import shown_key
from miniredis.keyspace.segments.key_list import weight_at
from miniredis.keyspace.segments.segment import LOCATION
from miniredis.persistence.checkpoints import policy
from miniredis.persistence.checkpoints.policy import ADMITTED, Limit, Verdict
from miniredis.persistence.checkpoints.reserve import history_note
from miniredis.persistence.checkpoints.room import Room
from miniredis.resp.errors import ReplyError

OVER_MAXDISK: Final = b"OOM command not allowed when the data > 'maxdisk'."
FULL_DISK: Final = b"OOM command not allowed when the disk is full. Deleting keys frees room."
SHORT_DISK: Final = b"OOM command not allowed when the disk is full but for the reserve for consumers."
TOO_LARGE_FOR_DISK: Final = b"OOM command not allowed when the disk is full for a request of this size."
RESERVE_USED_UP: Final = (
    "The reserve is used up too, so workers are refused as well. Results that they keep count as data: let these "
    "expire sooner, or keep none."
)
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
    return command.flags & DENYOOM != 0 and has_key_flag(command, "delete")


class SegmentRefusals(Refusals):
    def __init__(self, engine: Engine, room: Room) -> None:
        self._engine = engine
        self._room = room
        #: The verdict on the running request.  A script or a module asks for it when it writes.
        self._verdict: Verdict = ADMITTED
        #: For each script that has overdrawn, by `script_id`: the least excess at its later calls.
        self._overdrafts: dict[int, int] = {}
        #: The error of the last refusal at a reserve, until `report` enters it as a standing problem.
        self._unreported: bytes = b""

    # -- the running request

    def _is_worker(self, session: Session) -> bool:
        return self._room.is_limited() and (session.is_replaying or session.uses_reserve())

    def _has_reserve(self) -> bool:
        return policy.has_reserve(self._room.figures)

    def disk_error(self) -> bytes:
        if self._room.is_disk_full:
            return FULL_DISK
        failure = self._room.lasting_failure
        return b"MISCONF Errors writing a checkpoint: " + ascii(failure).encode() if failure else b""

    def is_at_limit(self) -> bool:
        return self._engine.memory_limit.was_full and self._verdict.limit is not Limit.NONE

    def denial(self, allows_oom: bool) -> bytes:
        if self.is_at_limit() and not allows_oom:
            return self._error_of(self._verdict.limit)
        return self.disk_error() or (SHORT_DISK if self._verdict.is_disk_short and not allows_oom else b"")

    def lets_pass(self, command: Command) -> bool:
        if command.flags & (DENYOOM | WRITE) == DENYOOM:  # SUBSCRIBE takes memory, but nothing of the disk
            return policy.memory_excess(self._room.figures) <= 0
        return is_move(command) and self._has_reserve()

    def refusal(self, error: bytes) -> ReplyError:
        if error != self.disk_error() and self._has_reserve():  # other refusals have their own reports
            self._unreported = error
        return ReplyError(error)

    def check_limits(self, session: Session, command: Command, argv: list[bytes]) -> None:
        """Refuse a command early, in Redis's order of checks, if `admit` would refuse it in any case."""
        self._verdict = policy.verdict(self._room.figures, self._is_worker(session))
        flags = self._engine.admission.flags_to_check(session, command, argv)
        if flags & DENYOOM and self.is_at_limit() and not self.lets_pass(command):
            raise self.refusal(self._error_of(self._verdict.limit))

    def admit(self, session: Session, command: Command, argv: list[bytes]) -> None:
        engine, room = self._engine, self._room
        if engine.delivery.nesting > 0:
            return
        is_limited = room.is_limited() and not session.is_replaying
        is_short = engine.memory_limit.was_full or room.takes_no_data()
        is_short = is_short or (is_limited and policy.is_in_last_space(room.update_if_changed()))
        if not is_short:
            self._verdict = ADMITTED
            if not is_limited:
                return  # the usual case of a server with checkpoints and no limits
        calls = calls_of(session, command, argv)
        if is_short:
            self._verdict = policy.verdict(room.update_if_changed(), self._is_worker(session))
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
        if (self._has_reserve() and self._room.is_limited()) or self._room.takes_no_data():
            self._overdrafts.setdefault(script_id(script), ANY_BYTES)
            if len(self._overdrafts) > MAX_OVERDRAFTS:
                del self._overdrafts[next(iter(self._overdrafts))]

    def _may_not_overdraw(self, call: Call) -> bool:
        script = script_id(call.argv)
        if script not in self._overdrafts:
            return False
        verdict = self._verdict
        least = self._overdrafts[script] = min(self._overdrafts[script], verdict.excess)
        has_grown = verdict.excess - least > verdict.size // OVERDRAFT_PART
        return not verdict.is_worker or has_grown or _size_of(call.argv[2:]) > OVERDRAFT_BYTES

    def _count(self, calls: list[Call]) -> None:
        size = 0
        for call in calls:
            size += _size_of(call.argv) if call.command.flags & (DENYOOM | SCRIPT_RUNNER) else 0
        if not policy.fits_disk(self._room.figures, size):
            raise ReplyError(TOO_LARGE_FOR_DISK)
        if size > 0:
            self._room.count_request(size)

    # -- values that can never fit

    def check_size(self, session: Session, command: Command, argv: list[bytes]) -> None:
        room = self._room
        if not room.is_limited():
            return
        is_one_value = command.group in STORING_GROUPS
        size = 0
        for word in argv:
            size = size + len(word) if is_one_value else max(size, len(word))
        if 0 < room.maxdisk < size and (
            self._record_bytes(b"".join(argv) if is_one_value else max(argv, key=len)) > room.maxdisk
        ):
            raise ReplyError(b"OOM command not allowed when its value > 'maxdisk'.")
        maxmemory, table = self._engine.memory_limit.limit, session.context.db.table
        if room.hot_memory == 0 or maxmemory == 0:
            return
        if command.has_one_key and command.footprint.reads_value(argv):
            address = table.address(argv[1])
            size += table.memory_of(argv[1]) if address is None else int(weight_at(address, LOCATION))
        if size > maxmemory and not policy.fits_maxmemory(size, maxmemory, self._is_worker(session)):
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
        if room.reserve.space.is_spent:
            room.reserve.report()
            return True
        if engine.admission.gates & GATE_LOADING:
            return False
        now = room.measure()
        if engine.memory_limit.was_full and policy.excess(now) > 0:
            if not policy.has_reserve(now):
                return False
            error = self._error_of(Limit.MAXDISK if policy.disk_excess(now) > 0 else Limit.MAXMEMORY)
        elif not error and policy.is_disk_short(now) and engine.problems.find(DATA_LIMIT_ON_DISK) is not None:
            error = SHORT_DISK  # only a refusal begins this problem: many merges make the disk short briefly
        if error:
            cause = f"Commands that add data are refused: {error.decode()}"
            if error == SHORT_DISK:
                cause += history_note(engine.config)
            elif policy.is_reserve_used_up(now):
                cause += f" {RESERVE_USED_UP}"
            engine.problems.enter(DATA_LIMIT_ON_DISK, "", cause)
        return len(error) > 0

    def _error_of(self, limit: Limit) -> bytes:
        return self._engine.memory_limit.limit_error(OVER_MAXDISK if limit is Limit.MAXDISK else b"")


def _size_of(argv: list[bytes]) -> int:
    size = 0
    for word in argv:
        size += len(word) + FRAME_BYTES
    return size
