"""Send slots to nodes of Valkey 9 and Redis 8.4, in their protocols.

Both receive the keys as a stream of commands without replies, and both decide when they are ready:

    Valkey: we connect.          ESTABLISH | keys | SNAPSHOT-EOF | (REQUEST-PAUSE) changes, writes pause | PAUSED
                                 | (REQUEST-FAILOVER) FAILOVER-GRANTED
    Redis:  it connects, twice.  (SYNC) +RDBCHANNELSYNCSLOTS | (RDBCHANNEL) +SLOTSSNAPSHOT, keys, SNAPSHOT-EOF
                                 | changes (ACK), writes pause | STREAM-EOF

Then the other node takes over the slots, and announces it on the bus.
"""

from __future__ import annotations

from typing import Final

from miniredis.cluster.migration.migration import SYNCSLOTS, MigrationState
from miniredis.cluster.migration.moving import Listener, Target
from miniredis.cluster.migration.slot_export import Delivery, Export
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.environment import DelayedCall
from miniredis.formats.errors import FormatError
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ReplyError

#: The delay before the next step if there was nothing to send or the send buffer was full.
IDLE_S: Final = 0.002
ACK_MS: Final = 1000
#: The maximum of unsent output for a node that connected to us.
MAX_UNSENT: Final = 1 << 20


class SlotSender(Delivery):
    """Sends one export; `proceed` is called repeatedly until it ends."""

    def __init__(self, export: Export) -> None:
        self.export = export
        self.engine = export.engine
        self.is_ready = False  # the target has received the snapshot, and waits for the pause of writes
        self.has_announced_end = False  # the target knows that writes are paused and all changes are sent
        self._is_snapshot_sent = False
        self._next: DelayedCall | None = None
        self._selected = -1

    def begin(self) -> None:
        self.export.feed.begin()
        self.export.enter(MigrationState.SNAPSHOTTING)
        self.proceed()

    def proceed(self) -> None:
        """Run the next step, and schedule the one after it."""
        self._next = None
        export = self.export
        if not export.is_running():
            return
        try:
            delay_s = self._step()
        except FormatError as problem:
            export.fail(b"The target cannot take a key: " + str(problem).encode())
            return
        if export.is_running():
            self._next = self.engine.time.call_later(delay_s, self.proceed)

    def _step(self) -> float:
        """Run a step; return the delay before the next one in seconds."""
        export = self.export
        feed = export.feed
        now_ms = self.engine.time.wall_ms()
        if export.has_lost_slots():
            if export.is_granted:
                export.succeed()
            else:
                export.fail(b"The slots are another node's")
            return 0
        if export.paused_ms >= 0 and now_ms - export.paused_ms >= export.longest_pause_ms():
            export.fail(b"The target has not taken the slots in time")
            return 0
        if now_ms // 1000 - export.acked_s > self.engine.config.int("repl-timeout"):
            export.fail(b"The target has not answered for too long")
            return 0
        self.keep_alive(now_ms)
        if export.offer is not None or self.is_full():
            return IDLE_S
        feed.gather()
        commands = feed.take(is_asking=False, selected=self._selected)
        if commands:
            self._select(commands)
            self.engine.stats.counters.slot_export_bytes += self.send(commands)
        if not self._is_snapshot_sent and feed.has_sent_all_once():
            self._is_snapshot_sent = True
            self._selected = -1
            self.snapshot_sent()
        if self.is_ready and export.paused_ms < 0 and feed.is_nearly_done():
            export.pause()
        if export.paused_ms >= 0 and feed.is_empty() and not self.has_announced_end:
            self.has_announced_end = True
            self.all_sent()
        return 0 if commands else IDLE_S

    def _select(self, commands: list[list[bytes]]) -> None:
        for argv in reversed(commands):
            if argv[0] == b"SELECT":
                self._selected = int(argv[1])
                return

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

    def close(self) -> None:
        """The export has ended."""
        if self._next is not None and self._next.active():
            self._next.cancel()
        self._next = None

    # -- in the protocol of the target

    def is_full(self) -> bool:
        raise NotImplementedError

    def send(self, commands: list[list[bytes]]) -> int:
        """Send commands; return their size in bytes."""
        raise NotImplementedError

    def keep_alive(self, now_ms: int) -> None:
        """Send a keepalive message if it is due."""

    def snapshot_sent(self) -> None:
        """Every key has been sent once."""
        raise NotImplementedError

    def all_sent(self) -> None:
        """Writes are paused, and every change has been sent."""
        raise NotImplementedError


class ValkeySender(SlotSender, Listener):
    """`link`: the connection on which ESTABLISH was accepted."""

    def __init__(self, export: Export, link: Target) -> None:
        super().__init__(export)
        self.link = link
        self._sent_ms = 0

    def begin(self) -> None:
        self.link.listen(self)
        super().begin()

    def _send(self, word: bytes) -> None:
        self.link.send([[*SYNCSLOTS, word]])

    def is_full(self) -> bool:
        return self.link.is_full

    def send(self, commands: list[list[bytes]]) -> int:
        return self.link.send(commands)

    def keep_alive(self, now_ms: int) -> None:
        if now_ms - self._sent_ms >= ACK_MS:
            self._sent_ms = now_ms
            self._send(b"ACK")

    def snapshot_sent(self) -> None:
        self._send(b"SNAPSHOT-EOF")

    def all_sent(self) -> None:
        self._send(b"PAUSED")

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
        elif request == b"REQUEST-FAILOVER" and self.has_announced_end and export.paused_ms >= 0:
            if not export.feed.is_empty():
                export.fail(b"The target has not taken the slots in time")
            elif export.offer is None and export.is_running():
                export.grant(lambda: self._send(b"FAILOVER-GRANTED"))

    def lost(self) -> None:
        self.engine.begin_turn()
        self.hung_up()

    def close(self) -> None:
        super().close()
        self.link.close()


class RedisSender(SlotSender):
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

    def send(self, commands: list[list[bytes]]) -> int:
        data = b"".join([encode_command(argv) for argv in commands])
        if self.session is self.main:
            self._sent_bytes += len(data)
        self.session.push(data)
        return len(data)

    def snapshot_sent(self) -> None:
        self.send([[*SYNCSLOTS, b"SNAPSHOT-EOF"]])
        self.session = self.main

    def all_sent(self) -> None:
        self.export.grant(self._end_stream)

    def _end_stream(self) -> None:
        self.send([[*SYNCSLOTS, b"STREAM-EOF"]])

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
