"""Import slots from a node of Redis 8.4 or later, in its protocol.

One connection sends every key once, the other the changes, which are queued here until all keys are received.  Redis
then pauses writes and reports the end of the changes (STREAM-EOF); from that moment this node owns the slots.
"""

from collections import deque
from collections.abc import Callable
from typing import Final

from twisted.python.failure import Failure

from miniredis.cluster.migration.migration import SYNCSLOTS
from miniredis.cluster.migration.moving import Listener, Replies, Target, TargetLinks, with_cause
from miniredis.cluster.migration.node_login import ANSWER_S
from miniredis.cluster.migration.slot_import import Import, ImportRequest
from miniredis.cluster.migration.slot_migration import Migrations
from miniredis.dispatch.acl.acl import NODE
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.environment import DelayedCall
from miniredis.resp.encoder import command_size
from miniredis.resp.errors import ReplyError

ACK_S: Final = 0.02
#: When the queued changes take this much memory, further ones wait at the source, within its limit for replicas.
MAX_QUEUED_BYTES = 64 << 20
#: About the memory of an argument beside its bytes.
ARGUMENT_BYTES: Final = 64


class Channel(Listener):
    """One of the two connections."""

    def __init__(self, link: Target, take: Callable[[list[bytes]], None], end: Callable[[bytes], None]) -> None:
        self.link = link
        self.is_closed = False
        self._take = take
        self._end = end

    def receive(self, word: object) -> None:
        if self.is_closed:
            return
        if isinstance(word, list) and word and all(isinstance(each, bytes) for each in word):
            self._take(word)
        elif isinstance(word, ReplyError):
            self._end(b"The source refused: " + word.message)

    def lost(self) -> None:
        if not self.is_closed:
            self._end(b"The connection to the source broke")

    def close(self) -> None:
        if not self.is_closed:
            self.is_closed = True
            self.link.close()


class RedisFetch:
    """`link`: a connection to the node that owns the slots of `task`."""

    def __init__(self, task: ImportRequest, migrations: Migrations, link: Target, links: TargetLinks) -> None:
        self.task = task
        self.cluster = migrations.cluster
        self.engine = migrations.cluster.engine
        self._migrations = migrations
        self._links = links
        self._main = link
        self._changes: Channel | None = None
        self._keys: Channel | None = None
        self._job: Import | None = None
        self._has_keys = False
        self._waiting: deque[list[bytes]] = deque()
        self._queued_bytes = 0
        self._catching_up = self.engine.scheduler.job("applying the changes of imported slots")
        self._applied = 0
        self._timer: DelayedCall | None = None
        self._is_over = False
        self._session = session = self.engine.own_session(ClientConnection())
        session.is_primary = True  # no limit or pause delays it
        session.context.may_block = False
        introduction = [*SYNCSLOTS, b"CONF", b"NODE-ID", self.cluster.view.myself.id]
        asked = link.ask([self._password(), introduction], ANSWER_S)
        asked.addCallbacks(self._start_stream, self._broken, callbackArgs=(link, [b"SYNC", task.name, *task.bounds()]))

    def _password(self) -> list[bytes]:
        return [b"AUTH", NODE, self.cluster.view.internal_secret]

    def _start_stream(self, replies: Replies, link: Target, words: list[bytes]) -> None:
        """Send the subcommand that starts the stream of this connection.

        It is sent after the other replies have come, since its own reply would overtake them.
        """
        self.engine.begin_turn()
        if self._is_refused(replies):
            link.close()
            return
        accepted = self._accepted if link is self._main else self._receive_keys
        link.ask([[*SYNCSLOTS, *words]], ANSWER_S).addCallbacks(accepted, self._broken, callbackArgs=(link,))

    def _broken(self, failure: Failure) -> None:
        self.engine.begin_turn()
        self.fail(with_cause(b"The connection to the source broke", failure))

    def _is_refused(self, replies: Replies) -> bool:
        for reply in replies:
            if isinstance(reply, ReplyError):
                self.fail(b"The source refused: " + reply.message)
                return True
        return self._is_over

    def _accepted(self, replies: Replies, link: Target) -> None:
        self.engine.begin_turn()
        if self._is_refused(replies):
            link.close()
            return
        task = self.task
        try:
            self._job = self._migrations.establish(self._session, task.source_id, task.name, task.slots)
        except ReplyError as problem:
            self.fail(problem.message)
            link.close()
            return
        self._changes = Channel(link, self._take_change, self.fail)
        link.listen(self._changes)
        source = self.cluster.view.find(task.source_id)
        assert source is not None  # establish() has checked it
        port = source.port_by(self.engine.config.flag("tls-cluster"))
        self._links.connect(source.ip, port, ANSWER_S).addCallbacks(self._request_keys, self._broken)

    def _request_keys(self, link: Target) -> None:
        if self._is_over:
            link.close()
            return
        asked = link.ask([self._password()], ANSWER_S)
        asked.addCallbacks(self._start_stream, self._broken, callbackArgs=(link, [b"RDBCHANNEL", self.task.name]))

    def _receive_keys(self, replies: Replies, link: Target) -> None:
        self.engine.begin_turn()
        if self._is_refused(replies):
            link.close()
            return
        self._keys = Channel(link, self._take_key, self.fail)
        link.listen(self._keys)

    # -- received commands

    def _take_key(self, argv: list[bytes]) -> None:
        if argv != [*SYNCSLOTS, b"SNAPSHOT-EOF"]:
            self._run(argv)
            return
        assert self._keys is not None
        self._keys.close()
        self._has_keys = True
        # Both streams start in database 0.
        self._session.context.db = self.engine.keyspace.databases[0]
        self._catching_up.start(self._catch_up, is_urgent=True)

    def _catch_up(self, end_ns: int) -> float | None:
        while self._waiting and not self._is_over:
            self._apply_change(self._waiting.popleft())
            if self.engine.time.monotonic_ns() >= end_ns:
                return 0.0
        if self._queued_bytes > MAX_QUEUED_BYTES:
            self._main.set_reading(True)
        self._acknowledge()
        return None

    def _take_change(self, argv: list[bytes]) -> None:
        self._waiting.append(argv)
        if self._has_keys:  # one for each that arrives, so that the queue cannot grow
            self._apply_change(self._waiting.popleft())
        elif self._queued_bytes <= MAX_QUEUED_BYTES:
            self._queued_bytes += command_size(argv) + ARGUMENT_BYTES * len(argv)
            if self._queued_bytes > MAX_QUEUED_BYTES:
                self._main.set_reading(False)

    def _apply_change(self, argv: list[bytes]) -> None:
        if argv == [*SYNCSLOTS, b"STREAM-EOF"]:
            assert self._job is not None
            self._count_bytes()
            self._job.finish()
            self.close()
        else:
            self._run(argv)
            self._applied += command_size(argv)

    def _run(self, argv: list[bytes]) -> None:
        if argv[:2] == list(SYNCSLOTS) or self._is_over:
            return  # information such as the sizes of slots
        self.engine.begin_turn()
        reply = self.engine.execute(self._session, argv)
        self.engine.keyspace.show_expired(shown=False)
        for each in reply if isinstance(reply, list) else [reply]:
            if isinstance(each, ReplyError):
                self.fail(b"A command of the source fails here: " + argv[0] + b": " + each.message)

    def _acknowledge(self) -> None:
        if self._changes is not None and not self._is_over:
            self._count_bytes()
            self._changes.link.send([[*SYNCSLOTS, b"ACK", b"wait-stream-eof", b"%d" % self._applied]])
            self._timer = self.engine.time.call_later(ACK_S, self._acknowledge)

    def _count_bytes(self) -> None:
        keys = self._keys.link.heard_bytes if self._keys is not None else 0
        self._session.bytes_in = self._main.heard_bytes + keys

    # -- end

    def fail(self, message: bytes) -> None:
        if self._is_over:
            return
        self._is_over = True
        if self._job is not None:
            self._job.fail(message)
        else:
            self.task.fail(message)
        self.close()

    def close(self) -> None:
        self._is_over = True
        if self._timer is not None and self._timer.active():
            self._timer.cancel()
        for channel in (self._changes, self._keys):
            if channel is not None:
                channel.close()
