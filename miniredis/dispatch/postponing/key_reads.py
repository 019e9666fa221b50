"""Sliced reads of one key, such as a long VSIM."""

from mypy_extensions import mypyc_attr

from miniredis.commands.context import Client, Context
from miniredis.dispatch.calls import Call
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.gates import GATE_CLUSTER, GATE_TRACKING
from miniredis.dispatch.postponing.read_locks import ReadLock, SlicedRead, SlicedReads
from miniredis.dispatch.sinks import WriteListener
from miniredis.keyspace.write_record import WriteRecord


class _KeyChanges(WriteListener):
    """Counts the changes of a key."""

    def __init__(self, db_index: int, key: bytes) -> None:
        self._place = (db_index, key)
        self.count: int = 0

    def on_write(self, record: WriteRecord, client: Client) -> None:
        if any((change.db_index, change.key) == self._place for change in record.changes):
            self.count += 1


class KeyLock(ReadLock):
    """The lock of one key.  It exists only while it is in use."""

    def __init__(self, reads: SlicedReads, ctx: Context, key: bytes) -> None:
        super().__init__(reads)
        self._databases = ctx.keyspace.databases
        self.db = ctx.db
        self.key = key
        self._changes = _KeyChanges(ctx.db.index, key)

    def version(self) -> int:
        return self._changes.count + self.db.generation

    def is_changed_by(self, call: Call) -> bool:
        return (self.db, self.key) in call.places(self._databases)

    def set_in_use(self, is_in_use: bool) -> None:
        self._reads.delivery.set_listening(self._changes, is_in_use)


@mypyc_attr(allow_interpreted_subclasses=True)
class KeyRead(SlicedRead):
    """A read of the key in the first argument.  `begin` must look the key up."""

    def __init__(self, ctx: Context, argv: list[bytes]) -> None:
        super().__init__(session_of(ctx))
        self.ctx = ctx
        self.argv = argv

    def finish(self) -> object:
        """Go on after the command has run the first slice itself.  Returns the reply or a Deferred."""
        if not self.ctx.may_block:
            while not self.advance(0):
                pass
            return self.result()
        engine = engine_of(self.ctx)
        engine.reads.budget.count(self.session, engine.timer.mark_ns)
        lock = self._lock()
        self.version = lock.version()
        self.moment_ms = self.ctx.now_ms
        lock.add(self)
        return self.defer()

    def _lock(self) -> KeyLock:
        reads = engine_of(self.ctx).reads
        for lock in reads.locks:
            if isinstance(lock, KeyLock) and lock.db is self.ctx.db and lock.key == self.argv[1]:
                return lock
        return KeyLock(reads, self.ctx, self.argv[1])

    def find_lock(self) -> ReadLock:
        engine, session = engine_of(self.ctx), self.session
        command = session.last_command
        assert command is not None
        if engine.admission.gates & GATE_CLUSTER and not self.ctx.db.table.contains(self.argv[1]):
            engine.admission.slot_rule.apply(session, command, self.argv)  # the key may have moved to another node
        if session.gates & GATE_TRACKING:
            engine.tracking.remember(session, command, self.argv)  # the change has ended its tracking
        return self._lock()
