"""Sends the stream of an export (slot_stream.py) in the protocols of miniredis, Valkey 9 and Redis 8.4.

A miniredis replies to each command, and takes the slots on FINISH.  The others send no replies, and both decide when
they are ready:

    Valkey: we connect.          ESTABLISH | keys | SNAPSHOT-EOF | (REQUEST-PAUSE) changes, writes pause | PAUSED
                                 | (REQUEST-FAILOVER) FAILOVER-GRANTED
    Redis:  it connects, twice.  (SYNC) +RDBCHANNELSYNCSLOTS | (RDBCHANNEL) +SLOTSSNAPSHOT, keys, SNAPSHOT-EOF
                                 | changes (ACK), writes pause | STREAM-EOF

Then the other node takes over the slots, and announces it on the bus.
"""

from typing import Final

from miniredis.cluster.migration.migration import SYNCSLOTS, MigrationState
from miniredis.cluster.migration.moving import Listener, Replies, Target
from miniredis.cluster.migration.node_login import ANSWER_S
from miniredis.cluster.migration.slot_export import Delivery, Export
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.environment import DelayedCall
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ReplyError

#: The delay before the next step if there was nothing to send or the send buffer was full.
IDLE_S: Final = 0.002
ACK_MS: Final = 1000
#: The maximum of unsent output for a node that connected to us.
MAX_UNSENT: Final = 1 << 20
#: The limits of what is sent at once.
REQUEST_BYTES: Final = 1 << 20
REQUEST_COMMANDS: Final = 2000
#: Writes are paused for this many last bytes, unless slot-migration-max-failover-repl-bytes says otherwise.
LAST_BYTES: Final = 64 << 10
#: A target that indexes documents can take long for few bytes.  After a request that took longer than this, the
#: changes since then are sent without a pause, up to so many times.
SLOW_REQUEST_MS: Final = 20
MAX_CATCH_UPS: Final = 5
#: The snapshot gets so many slices of 1 ms for a request: the longer it takes, the more writes must run on both nodes.
SLICES: Final = 4


class SlotSender(Delivery):
    """Sends one export; `proceed` is called repeatedly until it ends."""

    def __init__(self, export: Export) -> None:
        self.export = export
        self.engine = export.engine
        self.stream = export.stream
        self._next: DelayedCall | None = None

    def begin(self) -> None:
        self.stream.begin()
        self.export.enter(MigrationState.SNAPSHOTTING)
        self.proceed()

    def proceed(self) -> None:
        """Run the next step, and schedule the one after it."""
        self._next = None
        export = self.export
        self.engine.begin_turn()
        for _ in range(SLICES):
            if export.is_running() and export.offer is None:
                self.stream.prepare(REQUEST_BYTES)
        delay_s = self.step() if export.is_running() else None
        if export.is_running() and delay_s is not None:
            self._next = self.engine.time.call_later(delay_s, self.proceed)

    def step(self) -> float | None:
        """Return the delay before the next step in seconds, or None if a reply starts it."""
        raise NotImplementedError

    def take(self) -> tuple[bytes, int]:
        data, count = self.stream.take(REQUEST_BYTES, REQUEST_COMMANDS)
        self.engine.stats.counters.slot_export_bytes += len(data)
        return data, count

    def is_nearly_done(self) -> bool:
        """Whether so little is left to send that writes can be paused until it has arrived."""
        most = self.engine.config.int("slot-migration-max-failover-repl-bytes")
        return self.stream.has_all_keys if most < 0 else self.stream.has_at_most(most or LAST_BYTES)

    def close(self) -> None:
        if self._next is not None and self._next.active():
            self._next.cancel()
        self._next = None


class MiniredisSender(SlotSender):
    """Has several requests on their way during the snapshot, and then one at a time, so that the pause is short."""

    def __init__(self, export: Export, link: Target) -> None:
        super().__init__(export)
        self.link = link
        self._unanswered = 0
        self._asked_ms = 0
        self._was_slow = False
        self._catch_ups = 0

    def step(self) -> float | None:
        export = self.export
        if self._unanswered > 0:
            return self._send_next() if self._has_room() else None
        if libraries := export.new_libraries():
            self.link.ask(libraries, ANSWER_S).addCallbacks(self._loaded, export.broken)
            return None
        if self._must_catch_up():
            self._catch_ups += 1
            return self._send_next()
        if self.is_nearly_done() and (export.paused_ms < 0 or not self.engine.pause.is_on()):
            export.pause()
        if self.stream.has_at_most(0):
            export.grant(export.send_finish)
            return None
        return self._send_next()

    def _must_catch_up(self) -> bool:
        is_due = self._was_slow and self._catch_ups < MAX_CATCH_UPS and self.export.paused_ms < 0
        return is_due and self.is_nearly_done() and not self.stream.has_at_most(0)

    def _has_room(self) -> bool:
        return self._unanswered < self.link.max_requests and not self.stream.has_all_keys

    def _send_next(self) -> float | None:
        data, count = self.take()
        if count == 0:
            return IDLE_S
        self._unanswered += 1
        self._asked_ms = self.export.cluster.world.now_ms()
        self.link.ask_encoded(data, count, ANSWER_S).addCallbacks(self._answered, self.export.broken)
        return 0 if self._has_room() else None

    def _loaded(self, replies: Replies) -> None:
        self.export.warn_of_libraries(replies)
        self.proceed()

    def _answered(self, replies: Replies) -> None:
        self._unanswered -= 1
        self._was_slow = self.export.cluster.world.now_ms() - self._asked_ms > SLOW_REQUEST_MS
        if self.export.is_accepted(replies) and self._next is None:
            self.proceed()


class ForeignSender(SlotSender):
    """What the protocols of Valkey and Redis have in common."""

    def __init__(self, export: Export) -> None:
        super().__init__(export)
        self.is_ready = False  # the target has received the snapshot, and waits for the pause of writes
        self.has_announced_end = False  # the target knows that writes are paused and all changes are sent
        self._is_snapshot_sent = False
        self._progress_ms = export.cluster.world.now_ms()
        self._announced_epoch = -1

    def step(self) -> float | None:
        export, stream = self.export, self.stream
        now_ms = export.cluster.world.now_ms()
        if export.has_lost_slots() and export.is_granted:
            export.succeed()
            return None
        if problem := self._problem(now_ms):
            export.fail(problem)
            return None
        self.keep_alive(now_ms)
        if export.offer is not None or self.is_full():
            return IDLE_S
        self._progress_ms = now_ms
        is_nearly_done = self.is_nearly_done()
        if export.paused_ms < 0 and self._knows_our_epoch() and self.is_ready and is_nearly_done:
            export.pause()
        data = b"".join([*map(encode_command, export.new_libraries()), self.take()[0]])
        if not export.is_running():
            return None
        if data:
            self.send(data)
        if not self._is_snapshot_sent and is_nearly_done:
            self._is_snapshot_sent = True
            self.snapshot_sent()
        if export.paused_ms >= 0 and stream.has_at_most(0):
            self.all_sent()
            self.has_announced_end = True
        return 0 if data else IDLE_S

    def _problem(self, now_ms: int) -> bytes:
        export = self.export
        if export.has_lost_slots():
            return b"The slots are another node's"
        if export.paused_ms >= 0 and now_ms - export.paused_ms >= export.longest_pause_ms():
            return b"The target has not taken the slots in time"
        if (now_ms - export.heard_ms) // 1000 > self.engine.config.int("repl-timeout"):
            return b"The target has not answered for too long"
        if export.offer is None and self.stream.is_behind() and now_ms - self._progress_ms > ANSWER_S * 1000:
            return b"Writes have waited too long for the target"
        return b""

    def _knows_our_epoch(self) -> bool:
        """Whether the target will claim the slots with a higher epoch than ours.  Otherwise its claim would lose.

        Nodes that have just met change their epochs until all differ.
        """
        node, cluster = self.export.node, self.export.cluster
        epoch = cluster.view.myself.config_epoch
        if node.ping_sent_ms:
            return False
        if epoch == self._announced_epoch and epoch != node.config_epoch:
            return True
        self._announced_epoch = epoch
        cluster.participant.ping(node)
        return False

    def hung_up(self) -> None:
        """Handle a connection that the target has closed: it has the slots, or an error occurred."""
        export = self.export
        if export.is_over:
            return
        if export.is_granted:
            # Its reply to a ping shows that it owns the slots; its next own ping may come later, and writes are paused.
            export.cluster.participant.ping(export.node)
        else:
            export.fail(b"The target has closed the connection; its log may say why")

    # -- in the protocol of the target

    def is_full(self) -> bool:
        raise NotImplementedError

    def send(self, data: bytes) -> None:
        raise NotImplementedError

    def keep_alive(self, now_ms: int) -> None:
        """Send a keepalive message if it is due."""

    def snapshot_sent(self) -> None:
        """Every key has been sent once."""
        raise NotImplementedError

    def all_sent(self) -> None:
        """Writes are paused, and every change has been sent."""
        raise NotImplementedError


class ValkeySender(ForeignSender, Listener):
    """`link`: the connection on which ESTABLISH was accepted."""

    def __init__(self, export: Export, link: Target) -> None:
        super().__init__(export)
        self.link = link
        self._sent_ms = 0
        self._wants_slots = False

    def begin(self) -> None:
        self.link.listen(self)
        super().begin()

    def _send(self, word: bytes) -> None:
        self.link.send([[*SYNCSLOTS, word]])

    def is_full(self) -> bool:
        return self.link.is_full

    def send(self, data: bytes) -> None:
        self.link.send_encoded(data)

    def keep_alive(self, now_ms: int) -> None:
        if now_ms - self._sent_ms >= ACK_MS:
            self._sent_ms = now_ms
            self._send(b"ACK")

    def snapshot_sent(self) -> None:
        self._send(b"SNAPSHOT-EOF")

    def all_sent(self) -> None:
        if not self.has_announced_end:
            self._send(b"PAUSED")
        elif self._wants_slots:
            self.export.grant(lambda: self._send(b"FAILOVER-GRANTED"))

    def receive(self, word: object) -> None:
        export = self.export
        if export.is_over:
            return
        self.engine.begin_turn()
        export.acknowledged()
        if isinstance(word, ReplyError):
            export.fail(b"The target refused: " + word.message)
        request = word[-1] if isinstance(word, list) and len(word) == len(SYNCSLOTS) + 1 else b""
        if request == b"REQUEST-PAUSE":
            self.is_ready = True
        elif request == b"REQUEST-FAILOVER":
            self._wants_slots = True

    def lost(self) -> None:
        self.engine.begin_turn()
        self.hung_up()

    def close(self) -> None:
        super().close()
        self.link.close()


class RedisSender(ForeignSender):
    """`main`: the connection that requested the slots; the one for the keys follows."""

    def __init__(self, export: Export, main: Session) -> None:
        super().__init__(export)
        self.main = main
        self.session = main  # the connection that receives commands now
        self._sent_bytes = 0  # on `main`
        self._sessions = [main]
        main.gives_slots = True
        main.on_closed.append(self._lost)

    def send_keys_to(self, session: Session) -> None:
        """The target has opened the second connection."""
        self.session = session
        self._sessions.append(session)
        session.gives_slots = True
        session.on_closed.append(self._lost)
        # After the reply, which is not yet written.
        self.engine.time.call_later(0, self.export.choose_format)

    def is_full(self) -> bool:
        return bool(self.session.out) or self.session.connection.unsent_bytes() > MAX_UNSENT

    def send(self, data: bytes) -> None:
        if self.session is self.main:
            self._sent_bytes += len(data)
        self.session.push(data)
        if self.session is not self.main:
            self.export.acknowledged()  # a Redis sends no ACK during the snapshot, but it has read what came before

    def snapshot_sent(self) -> None:
        self.send(encode_command([*SYNCSLOTS, b"SNAPSHOT-EOF"]))
        self.session = self.main

    def all_sent(self) -> None:
        self.export.grant(self._end_stream)

    def _end_stream(self) -> None:
        self.send(encode_command([*SYNCSLOTS, b"STREAM-EOF"]))

    def acknowledged(self, offset: int) -> None:
        """Handle the number of bytes that the target has applied on the first connection."""
        self.export.acknowledged()
        lag = self._sent_bytes - offset
        if self.session is self.main and lag <= self.engine.config.int("cluster-slot-migration-handoff-max-lag-bytes"):
            self.is_ready = True

    def _lost(self, session: Session) -> None:
        if session is self.session:  # the connection for the keys is closed after the last one
            self.hung_up()

    def close(self) -> None:
        super().close()
        for session in self._sessions:
            session.gives_slots = False
        for session in {self.main, self.session}:
            if not session.closed:
                session.close_after_output()
