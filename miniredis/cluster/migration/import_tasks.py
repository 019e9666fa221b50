"""CLUSTER MIGRATION: the target requests slots from the node that owns them.

    none --> connecting --requested--> wait-rdbchannel --the source connects--> accumulate-buffer --> completed
               ^                                                                      |
               +--------------------- retry after a delay <-- failed <----------------+

The source then starts an ordinary migration (slot_migration.py).  A failed task is retried until it succeeds, is
cancelled, or another import is requested.
"""

from collections.abc import Callable
from enum import Enum
from typing import Final

from twisted.python.failure import Failure

from miniredis.cluster.local_node import LocalNode
from miniredis.cluster.migration.migration import SYNCSLOTS
from miniredis.cluster.migration.moving import Replies, Target, TargetLinks, with_cause
from miniredis.cluster.migration.node_login import ANSWER_S
from miniredis.cluster.migration.redis_fetch import RedisFetch
from miniredis.cluster.migration.slot_import import ImportRequest
from miniredis.cluster.migration.slot_migration import Migrations
from miniredis.cluster.migration.target_format import QUESTIONS, kind_of
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.protocol.ranges import Ranges
from miniredis.dispatch.environment import DelayedCall
from miniredis.dispatch.problems import ProblemKind
from miniredis.resp.errors import ReplyError, error

RETRY_S: Final = 1.0
#: The number of ended tasks that are still shown.
ARCHIVED: Final = 32
IMPORT_FAILING: Final = ProblemKind(
    "slot_import_failing",
    "If this node has refused a key, as for lack of memory, CLUSTER MIGRATION STATUS ALL on the source names the "
    "cause.  It is tried again each second; CLUSTER MIGRATION CANCEL ALL ends it.",
    grace_ms=3000,
    expiry_ms=15_000,
)


class TaskState(Enum):
    """The state of an import task, as CLUSTER MIGRATION STATUS names it."""

    NONE = b"none"
    CONNECTING = b"connecting"
    WAIT_RDBCHANNEL = b"wait-rdbchannel"
    ACCUMULATE_BUFFER = b"accumulate-buffer"
    COMPLETED = b"completed"
    FAILED = b"failed"
    CANCELED = b"canceled"


class ImportTask(ImportRequest):
    """One CLUSTER MIGRATION IMPORT."""

    def __init__(
        self, tasks: ImportTasks, name: bytes, source: ClusterNode, ranges: Ranges, links: TargetLinks
    ) -> None:
        super().__init__(name, source.id, ranges)
        self.cluster = tasks.cluster
        self._tasks = tasks
        self.state = TaskState.NONE
        self.message = b""
        self.retries = 0
        self.is_over = False
        self.created_ms = self._now_ms()
        self.started_ms = -1
        self.ended_ms = -1
        self._links = links
        self._link: Target | None = None
        self._fetch: RedisFetch | None = None
        self._timer: DelayedCall | None = None

    def _now_ms(self) -> int:
        return self.cluster.engine.time.wall_ms()

    def _later(self, delay_s: float, call: Callable[[], None]) -> None:
        """Schedule a call in place of the previous one."""
        self._stop_timer()
        self._timer = self.cluster.engine.time.call_later(delay_s, call)

    def _stop_timer(self) -> None:
        if self._timer is not None and self._timer.active():
            self._timer.cancel()
        self._timer = None

    def begin(self) -> None:
        """Request the slots from their current owner, which may have changed since the last attempt."""
        if self.is_over:
            return
        try:
            source = self._tasks.source_of(self.ranges, self)
        except ReplyError as problem:
            self.cancel(problem.message.removeprefix(b"ERR "))
            return
        if source is self.cluster.view.myself:
            self._end(TaskState.COMPLETED)
            return
        self.source_id = source.id
        self.started_ms = self._now_ms()
        self.state = TaskState.CONNECTING
        port = source.port_by(self.cluster.engine.config.flag("tls-cluster"))
        self._links.connect(source.ip, port, ANSWER_S).addCallbacks(self._ask, self._broken, callbackArgs=(source,))

    def _ask(self, link: Target, source: ClusterNode) -> None:
        if self.is_over:
            link.close()
            return
        self._link = link
        link.ask([*self.cluster.login.commands(source), QUESTIONS[0]], ANSWER_S).addCallbacks(
            self._choose_protocol, self._broken
        )

    def _choose_protocol(self, replies: Replies) -> None:
        """Handle the source's INFO: request the slots in the protocol of that server."""
        link = self._link
        if self.is_over or link is None:
            return
        myself = self.cluster.view.myself.id
        kind, _ = kind_of(replies[-1])
        if kind == b"redis":
            self.cluster.engine.begin_turn()
            self.state = TaskState.WAIT_RDBCHANNEL
            self._link = None
            self._fetch = RedisFetch(self, self._tasks.migrations, link, self._links)
            return
        words = [b"CLUSTER", b"MIGRATESLOTS", b"SLOTSRANGE", *self.bounds(), b"NODE", myself]
        if kind != b"valkey":
            words = [*SYNCSLOTS, b"REQUEST", b"NODE", myself, b"NAME", self.name, b"SLOTSRANGE", *self.bounds()]
        link.ask([words], ANSWER_S).addCallbacks(self._answered, self._broken)

    def _answered(self, replies: Replies) -> None:
        self.cluster.engine.begin_turn()
        self._close()
        if self.is_over or self.state != TaskState.CONNECTING:
            return
        for reply in replies:
            if isinstance(reply, ReplyError):
                self.fail(b"The source refused: " + reply.message)
                return
        self.state = TaskState.WAIT_RDBCHANNEL
        self._later(ANSWER_S, self._expire)

    def _broken(self, failure: Failure) -> None:
        message = with_cause(b"The connection to the source broke", failure)
        self.cluster.engine.begin_turn()
        self._close()
        if self.state == TaskState.CONNECTING:
            self.fail(message)

    def _close(self) -> None:
        if self._link is not None:
            self._link.close()
            self._link = None

    def _expire(self) -> None:
        self.fail(b"The source has not begun to send")

    def established(self) -> None:
        """The source has started to send keys."""
        self._stop_timer()
        self.state = TaskState.ACCUMULATE_BUFFER

    def fail(self, message: bytes) -> None:
        """Retry after a delay."""
        if self.is_over:
            return
        self._stop_fetching()
        self.state = TaskState.FAILED
        self.message = message
        self.retries += 1
        self.cluster.engine.problems.enter(IMPORT_FAILING, "", message.decode(errors="replace"))
        self._later(RETRY_S, self.begin)

    def succeed(self) -> None:
        self._end(TaskState.COMPLETED)

    def cancel(self, reason: bytes) -> None:
        """Cancel the task and delete the imported keys."""
        if not self.is_over:
            self.message = b"Cancelled due to " + reason
            self._end(TaskState.CANCELED)
            self._close()
            for job in self._tasks.migrations.imports():
                if job.task is self:
                    job.fail(b"cancelled")
            self._stop_fetching()

    def _stop_fetching(self) -> None:
        fetch, self._fetch = self._fetch, None
        if fetch is not None:
            fetch.close()

    def _end(self, state: TaskState) -> None:
        self.is_over = True
        self.state = state
        self.ended_ms = self._now_ms()
        self.cluster.engine.problems.remove(IMPORT_FAILING)
        self._stop_timer()


class ImportTasks:
    """All import tasks of this node, the newest first."""

    def __init__(self, cluster: LocalNode, migrations: Migrations) -> None:
        self.cluster = cluster
        self.migrations = migrations
        self.tasks: list[ImportTask] = []
        migrations.find_request = self.awaiting

    def source_of(self, ranges: Ranges, current: ImportTask | None = None) -> ClusterNode:
        """The one node that owns all these slots.  Raises an error reply."""
        view = self.cluster.view
        if view.myself.is_replica:
            raise error(b"slot migration not allowed on replica.")
        if view.importing_from or view.migrating_to:
            raise error(b"all slot states must be STABLE to start a slot migration task.")
        source: ClusterNode | None = None
        for first, last in ranges:
            for task in self.tasks:
                if task is not current and not task.is_over and not task.slots.isdisjoint(range(first, last + 1)):
                    raise error(b"overlapping import exists for slot range: %d-%d" % (first, last))
            for slot in range(first, last + 1):
                owner = view.owners[slot]
                if owner is None:
                    raise error(b"slot has no owner: %d" % slot)
                if source is not None and owner is not source:
                    raise error(b"slots belong to different source nodes")
                source = owner
        assert source is not None
        return source

    def begin(self, ranges: Ranges) -> ImportTask:
        cluster = self.cluster
        source = self.source_of(ranges)
        if source is cluster.view.myself:
            raise error(b"this node is already the owner of the slot range")
        links = cluster.engine.parts.find(TargetLinks)
        if links is None:
            raise error(b"this server cannot connect to others")
        for task in self.tasks:
            if task.state == TaskState.FAILED:
                task.cancel(b"new import requested")
        if any(not task.is_over for task in self.tasks) or self.migrations.exports():
            raise error(b"another ASM task is already in progress")
        task = ImportTask(self, b"%040x" % cluster.world.random.getrandbits(160), source, ranges, links)
        self.tasks.insert(0, task)
        del self.tasks[ARCHIVED + 1 :]
        # Start after this command, which may be part of a transaction.
        cluster.engine.time.call_later(0, task.begin)
        return task

    def find(self, name: bytes) -> ImportTask | None:
        """The unfinished task with this name."""
        for task in self.tasks:
            if task.name == name and not task.is_over:
                return task
        return None

    def awaiting(self, name: bytes, slots: set[int]) -> ImportTask | None:
        """The task that requested these slots.  Raises an error reply if it was cancelled since.

        A Valkey chooses its own name for the migration, and may connect before it replies to the request.
        """
        if any(task.name == name and task.state == TaskState.CANCELED for task in self.tasks):
            raise error(b"The import was cancelled")
        found = self.find(name)
        for task in self.tasks:
            if (
                found is None
                and task.state in (TaskState.CONNECTING, TaskState.WAIT_RDBCHANNEL)
                and task.slots == slots
            ):
                found = task
        return found
