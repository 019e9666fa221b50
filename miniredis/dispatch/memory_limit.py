"""maxmemory: evicts keys before commands that need memory, or refuses these commands.

The limit applies to used_memory, our own count (`MemoryUsage.counted`), not to the memory of the process: the
count falls as soon as a key is deleted.  app/reclaiming/defrag.py keeps the process near the count.

1. With a limit, GATE_MEMORY is set, so admission.py calls `apply` before commands.
2. `make_room` evicts until the count is within the limit.  A large excess, after a lowered limit or one huge write,
   is evicted bit by bit instead, but must not grow: each call evicts all that was added since the last, and some more.
   Nothing is evicted during a busy script, loading, a pause or an import, and by default not on a replica.
3. keyspace/eviction.py chooses each key from samples: by its expiry, by the stamp of its use (keyspace/usage.py), or
   at random.  For the policies that go by the last change, `ModifiedKeys` sets the stamps.
4. `Database.evict` deletes the key and records a DEL and the event `evicted`.  These are delivered at once, so logs,
   replicas and indexes get them before the command.
5. If the policy finds no key, commands with the flag DENYOOM get an OOM error, and the others run.

A server with segments has a `RoomPolicy`, which says what counts.  The data's excess over maxdisk then counts as an
excess over the limit of memory.  Its `Refusals` replace step 5.

app/shrinking.py calls `make_room` in the background too, so that a lowered limit applies without any command.
app/wiring.py passes the directives on.
"""

from typing import Final

from miniredis.commands.context import Client
from miniredis.commands.declaration import DENYOOM, Command
from miniredis.config.config import Config
from miniredis.datatypes.discarded import DISCARDED
from miniredis.dispatch.admission import Admission
from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.delivery import Delivery
from miniredis.dispatch.gates import GATE_BUSY, GATE_LOADING, GATE_MEMORY
from miniredis.dispatch.problems import ProblemKind
from miniredis.dispatch.roles import ServerRole
from miniredis.dispatch.rules import Rule
from miniredis.dispatch.sinks import WriteListener
from miniredis.dispatch.stats.memory_usage import MemoryUsage
from miniredis.dispatch.stats.statistics import ServerStatistics
from miniredis.keyspace.eviction import Candidate, Eviction
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.write_record import ChangeKind, WriteRecord
from miniredis.resp.errors import ReplyError, out_of_memory

#: The maximum of evictions in one call.  A remaining excess is left to later calls, so that no client waits long.
EVICTIONS_AT_ONCE: Final = 8192
#: The number of keys by which each later call reduces the excess.
EVICTIONS_OF_EXCESS: Final = 128
#: A limit that no count of bytes reaches.
ANY_BYTES: Final = 1 << 60
#: A low estimate of the entries that one step of `DISCARDED.free` frees.
ENTRIES_A_STEP: Final = 8
#: It outlasts the short times with room that a full queue has.
DATA_LIMIT: Final = ProblemKind(
    "data_limit", "Delete keys, raise the limit, or choose a maxmemory-policy that can evict them.", expiry_ms=2000
)
#: The same problem with data on disk, where room comes and goes with each checkpoint.
DATA_LIMIT_ON_DISK: Final = ProblemKind(
    DATA_LIMIT.name,
    "Run the workers of your queues, and let them use the reserve: ACL SETUSER <their user> use-reserve, or "
    "db.worker_url for a folder. Or delete keys, or provide more of the room that the cause names.",
    expiry_ms=10_000,
)


class RoomPolicy:
    """Measures a server whose values can be on disk; persistence/checkpoints/policy.py says what counts."""

    def excess(self) -> int:
        """The bytes for which keys are evicted; at most 0 within maxmemory and maxdisk."""
        raise NotImplementedError

    def fit_values(self) -> int:
        """Give the values in memory what the rest leaves of maxmemory, and return `excess` if that is positive."""
        raise NotImplementedError

    def memory_excess(self) -> int:
        """The bytes above maxmemory that cannot leave memory; at most 0 within it."""
        raise NotImplementedError

    def disk_excess(self) -> int:
        """The bytes of data above maxdisk; at most 0 within it."""
        raise NotImplementedError

    def unfit_key(self) -> Candidate | None:
        """A key that passes a limit alone, so that evicting others is of no use."""
        raise NotImplementedError


class Refusals:
    """Decides what a server with segments refuses; see persistence/checkpoints/refusals.py."""

    def check_size(self, session: Session, command: Command, argv: list[bytes]) -> None:
        """Raise an error reply if no eviction could make room for the value that this command writes."""
        raise NotImplementedError

    def check_limits(self, session: Session, command: Command, argv: list[bytes]) -> None:
        """A request has arrived while a limit is exceeded.  May raise an error reply."""
        raise NotImplementedError

    def admit(self, session: Session, command: Command, argv: list[bytes]) -> None:
        """A write, a script or an EXEC is about to run, and waits no more.  May raise an error reply."""
        raise NotImplementedError

    def is_at_limit(self) -> bool:
        """Whether maxmemory or maxdisk stops the running request."""
        raise NotImplementedError

    def denial(self, allows_oom: bool) -> bytes:
        """The error that the running request gets for adding data; empty if it has room."""
        raise NotImplementedError

    def lets_pass(self, command: Command) -> bool:
        """Whether a command with the flag DENYOOM may run without room."""
        raise NotImplementedError

    def refusal(self, error: bytes) -> ReplyError:
        """The reply for a `denial`."""
        raise NotImplementedError

    def note_overdraft(self, script: list[bytes]) -> None:
        """A script without room adds data, since it has written already."""
        raise NotImplementedError

    def report(self) -> bool:
        """Enter the standing problem if a lack of room refuses writes, and return whether it does."""
        raise NotImplementedError


class MemoryLimit(Rule):
    """The memory limit of one server."""

    def __init__(
        self,
        session: Session,
        keyspace: Keyspace,
        config: Config,
        usage: MemoryUsage,
        clients: ClientTable,
        admission: Admission,
        delivery: Delivery,
        role: ServerRole,
        stats: ServerStatistics,
    ) -> None:
        self._keyspace = keyspace
        self._config = config
        self._usage = usage
        self._clients = clients
        self._admission = admission
        self._delivery = delivery
        self._role = role
        self._stats = stats
        #: Evictions are delivered as this session's work, so that no client takes them for its own changes.
        self._session = session
        self.eviction = Eviction(keyspace)
        self._room: RoomPolicy | None = None
        self.refusals: Refusals | None = None
        self.limit: int = 0
        self._disk_limit: int = 0
        #: `limit`, or with only maxdisk a number that the memory does not reach.
        self._bound: int = 0
        #: The count at which eviction last stopped; 0 within the limit, and ANY_BYTES if it has had no chance yet.
        self._ceiling: int = ANY_BYTES
        #: Whether memory was short before the running request.  Scripts go by that, since they must not evict.
        self.was_full = False
        #: Whether this replica lacks keys of its primary by eviction; replication resets it.
        self.has_evicted_as_replica = False
        #: Whether the data is a copy for readers.  It cannot grow, and eviction would only make their answers wrong.
        self.is_passive = False
        self._modifications = ModifiedKeys(keyspace)

    def set_limit(self, limit: int) -> None:
        """Set the limit in bytes; 0 for none."""
        if limit != self.limit:
            self._ceiling = ANY_BYTES
        self.limit = limit
        self._bound = limit or (ANY_BYTES // 2 if self._disk_limit > 0 else 0)
        if self._bound > 0 or self._clients.memory.limit > 0:
            self._admission.gates |= GATE_MEMORY
        else:
            self._admission.gates &= ~GATE_MEMORY
            self.was_full = False

    def set_disk_limit(self, limit: int) -> None:
        if limit != self._disk_limit:
            self._disk_limit, self._ceiling = limit, ANY_BYTES
            self.set_limit(self.limit)

    def use_segments(self, room: RoomPolicy, refusals: Refusals) -> None:
        self._room, self.refusals = room, refusals

    def _fit_values(self) -> int:
        """Let values make way first.  Returns the count that eviction must bring down to `_bound`."""
        room = self._room
        return self._usage.counted() if room is None else self._bound + room.fit_values()

    def is_exceeded(self) -> bool:
        room = self._room
        return self._bound > 0 and (self._usage.counted() > self._bound if room is None else room.excess() > 0)

    def far_exceeded(self, part: int) -> str:
        """The name of a limit that the data passes by more than this part of it; empty if there is none."""
        room = self._room
        if self.limit > 0:
            excess = self._usage.counted() - self.limit if room is None else room.memory_excess()
            if excess > self.limit // part:
                return "maxmemory"
        if self._disk_limit > 0 and room is not None and room.disk_excess() > self._disk_limit // part:
            return "maxdisk"
        return ""

    def note_modifications(self, wanted: bool) -> None:
        """Record modification times if the eviction policy needs them."""
        self._delivery.set_listening(self._modifications, wanted)

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        """Evict keys until memory is below the limit; if that fails, refuse commands that need memory."""
        if session.buffer_bytes > 0:
            session.count_buffers(0)  # its requests run again; what still waits after its turn is counted then
        refusals = self.refusals
        if refusals is not None and command.flags & DENYOOM and not (session.is_replaying or self._delivery.nesting):
            refusals.check_size(session, command, argv)
        self.was_full = not self.make_room()
        if not self.was_full:
            return None
        admission = self._admission
        if refusals is not None:
            refusals.check_limits(session, command, argv)
        elif admission.flags_to_check(session, command, argv) & DENYOOM or (
            command.name == b"exec"
            and any(admission.flags_of(each.command, each.argv) & DENYOOM for each in session.queued)
        ):
            raise ReplyError(self.limit_error())
        return None

    def limit_error(self, text: bytes = b"") -> bytes:
        """The error of a limit that is reached, by default of maxmemory."""
        return (text or out_of_memory().message) + self._config.limit_advice

    def is_at_limit(self) -> bool:
        """Whether maxmemory or maxdisk stops the running request."""
        return self.was_full and (self.refusals is None or self.refusals.is_at_limit())

    def denial(self, allows_oom: bool) -> bytes:
        """The error that the running request gets for adding data; empty if it has room."""
        if self.refusals is not None:
            return self.refusals.denial(allows_oom)
        return self.limit_error() if self.was_full and not allows_oom else b""

    def demand_room(self, command: Command, denial: bytes, begun_script: list[bytes] | None = None) -> None:
        """Raise `denial` if a script or a module adds data with this command.  A script that has written goes on."""
        refusals = self.refusals
        if not denial or not command.flags & DENYOOM or (refusals is not None and refusals.lets_pass(command)):
            return
        if begun_script is None:
            raise ReplyError(denial) if refusals is None else refusals.refusal(denial)
        if refusals is not None:
            refusals.note_overdraft(begun_script)

    def make_room(self) -> bool:
        """Evict keys as the policy allows; return whether commands that need memory may run."""
        counters = self._stats.counters
        if 0 < self._bound < self._fit_values():
            if self._admission.gates & GATE_BUSY:
                return True  # a script is running, and its keys must not vanish
            ceiling, self._ceiling = self._ceiling, ANY_BYTES
            if self._admission.gates & GATE_LOADING:
                return True  # the rest of the append-only file may change any key
            if self.is_passive:
                return True
            if self._keyspace.is_frozen:
                return True  # no evictions during a pause: replicas would have to receive them
            if self._keyspace.imports and not self._role.is_replica:
                return False
            if self._role.is_replica and self._config.flag("replica-ignore-maxmemory"):
                return True  # the primary decides which keys its replicas evict
            has_evicted = self._evict(ceiling)
            if self._ceiling != 0:
                if counters.exceeded_since_ms == 0:
                    counters.exceeded_since_ms = self._keyspace.clock.now_ms
                return has_evicted
        self._ceiling = 0
        if counters.exceeded_since_ms != 0:
            counters.exceeded_ms += self._keyspace.clock.now_ms - counters.exceeded_since_ms
            counters.exceeded_since_ms = 0
        return True

    def _evict(self, ceiling: int) -> bool:
        """Evict down to `ceiling`, if there is one, and then a limited number of keys.  False if no key is left."""
        left = EVICTIONS_AT_ONCE if ceiling == 0 else EVICTIONS_OF_EXCESS
        while True:
            unfreed = DISCARDED.pending
            unfit = None if self._room is None else self._room.unfit_key()
            has_evicted = self.eviction.evict_one() if unfit is None else self.eviction.evict_if_covered(unfit)
            # Indexes shrink only when they hear of it, and caching clients must hear of it before their next reply.
            self._delivery.deliver_background(self._session)
            if not has_evicted:
                return False
            self.has_evicted_as_replica = self._role.is_replica
            if unfreed > 0 and ceiling == 0:  # writes could discard large values faster than the background frees them
                DISCARDED.free((DISCARDED.pending - unfreed) // ENTRIES_A_STEP)
            counted = self._fit_values()
            if ceiling == 0 or counted <= ceiling:
                left -= 1
            if counted <= self._bound or left == 0:
                self._ceiling = 0 if counted <= self._bound else counted
                return True


class ModifiedKeys(WriteListener):
    """Records when commands changed a value in place."""

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace

    def on_write(self, record: WriteRecord, client: Client) -> None:
        restored = [change.key for change in record.changes if change.kind is ChangeKind.RESTORED]
        for change in record.changes:
            database = self._keyspace.databases[change.db_index]
            if database.access is not None and change.key not in restored and database.table.contains(change.key):
                database.access.modified(change.key)
