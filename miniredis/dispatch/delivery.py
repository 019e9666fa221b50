"""Delivers the effects of commands to the logs and listeners, and finds the keys that blocked clients wait for.

This is the engine's work after a command ends.  The effects of commands within EXEC, a script or a module's command are
collected and delivered as one block.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Final

from mypy_extensions import i64

from miniredis.commands.context import Context
from miniredis.commands.declaration import FAST, Command
from miniredis.config.config import Config
from miniredis.dispatch.clients.blocking import Waiter
from miniredis.dispatch.clients.event_stream import EventStream
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.freeing import Freeing
from miniredis.dispatch.port import Log, TimeSource
from miniredis.dispatch.registry import CommandTable
from miniredis.dispatch.sinks import FOR_ALL, FOR_REPLICAS, Replay
from miniredis.dispatch.state import ServerState
from miniredis.dispatch.stats.call_timer import CallTimer
from miniredis.dispatch.stats.command_log import SLOW, CommandLog
from miniredis.dispatch.stats.latency import LatencyMonitor
from miniredis.keyspace.effects import GROUP_DESTROYED
from miniredis.keyspace.keyspace import Keyspace
from miniredis.resp.errors import ReplyError

#: Longer than any command takes, so none is logged as slow.
NEVER_NS: Final = 1 << 62


class Delivery(ServerState):
    """Delivery of the effects of one server; executor.Engine runs the commands."""

    def __init__(
        self, keyspace: Keyspace, config: Config, commands: CommandTable, random: Random, time: TimeSource, log: Log
    ) -> None:
        super().__init__(keyspace, config, commands, random, time, log)
        self.timer = CallTimer(self.calls, time.monotonic_ns, self._note_slow, self._note_blocked)
        self.command_log = CommandLog()
        self.latency = LatencyMonitor()
        self.freeing = Freeing(time)
        self.event_stream: EventStream | None = None
        self._nesting: int = 0  # depth of commands within commands: EXEC, scripts, modules
        #: The sinks that receive a script's commands, as redis.set_repl chose them: FOR_ bits.
        self.audience: int = FOR_ALL
        self._block: list[Replay] | None = None
        self._open_blocks: i64 = 0
        self._block_mark_ns: i64 = 0  # start time of the innermost open block
        self._outer_marks: list[int] = []  # those of the blocks around it
        self._block_wall_us: i64 = 0  # the time of day that the open block has read, or 0

    def _note_slow(self, session: Session, command: Command, argv: list[bytes], spent_ns: int, reply: object) -> None:
        self._log_slow(session, command, argv, spent_ns)
        for listener in self.on_timed:
            listener(session, command, argv, spent_ns, reply)

    def _note_blocked(
        self, session: Session, command: Command, argv: list[bytes], spent_ns: int, reply: object
    ) -> None:
        """Count and log a command that has blocked its client only when it ends, as Redis does."""
        for listener in self.on_timed:
            listener(session, command, argv, spent_ns, reply)
        waiter = self.waiting.waiters.get(session.id)
        if waiter is not None:
            waiter.command, waiter.argv, waiter.spent_ns = command, argv, spent_ns

    def _note_unblocked(self, waiter: Waiter, reply: object) -> None:
        command = waiter.command
        if command is None:
            return
        if waiter.is_refused:
            command.rejected += 1
            return
        if isinstance(reply, ReplyError):
            command.failed += 1
        self.timer.account(command, waiter.spent_ns)
        self._log_slow(waiter.session, command, waiter.argv, waiter.spent_ns)

    def _log_slow(self, session: Session, command: Command, argv: list[bytes], spent_ns: int) -> None:
        if 0 <= self.log_slower_ns <= spent_ns and not session.is_console:
            self.command_log.note(SLOW, session, command, argv, spent_ns // 1000)
        name = b"fast-command" if command.flags & FAST else b"command"
        self.note_latency(name, spent_ns)

    def note_latency(self, event: bytes, spent_ns: int) -> None:
        """Report the duration of an event to the latency monitor."""
        self.latency.note(event, self.keyspace.clock.now_ms // 1000, spent_ns // 1_000_000)

    def refresh_timing(self) -> None:
        """Set the timer's threshold to what the slow log, the latency monitor and the listeners need."""
        slow_ns = NEVER_NS
        if self.log_slower_ns >= 0:
            slow_ns = self.log_slower_ns
        if self.latency.threshold_ms > 0:
            slow_ns = min(slow_ns, self.latency.threshold_ms * 1_000_000)
        self.timer.slow_ns = 0 if self.on_timed else slow_ns

    def listen_to_times(self, listener: Callable[[Session, Command, list[bytes], int, object], None]) -> None:
        """Call `listener` after each command, with its time in nanoseconds and its reply."""
        self.on_timed.append(listener)
        self.refresh_timing()

    def stop_listening_to_times(self, listener: Callable[[Session, Command, list[bytes], int, object], None]) -> None:
        self.on_timed.remove(listener)
        self.refresh_timing()

    # -- effects

    def _deliver(self, session: Session, argv: list[bytes], is_dirty: bool) -> None:
        """Deliver a command's effects to the sinks; outside of blocks, also serve clients blocked on changed keys."""
        effects = self.effects
        only_sink = self.only_sink
        if only_sink is not None and self._nesting == 0 and effects.is_empty():
            if is_dirty:
                only_sink.append(session.context.db.index, argv, session.decoder.raw())
            return
        if self.event_stream is not None and effects.events and not (self.is_replica or session.is_replaying):
            self._log_with_entries(session, argv, is_dirty, self.event_stream.append(effects.events))
        elif effects.replaying:
            self._log_effects(session, argv, is_dirty)
        if effects.concerns_follower and self.follower is not None:
            self.timer.interrupt()
            self.follower.on_effects(effects, session.id)
        if effects.records_all and (effects.events or effects.flushed or effects.swapped):
            self.timer.interrupt()
            if not self.watching.is_empty():
                self.watching.on_effects(effects)
            for sink in self.event_sinks:
                sink.on_effects(effects, session.id)
            if not self.waiting.is_empty():
                for event in effects.events:
                    if event.modified or event.name == GROUP_DESTROYED:
                        self.waiting.key_changed(event.db_index, event.key)
                for index in effects.flushed:
                    self.waiting.database_changed(index)
                for first, second in effects.swapped:
                    self.waiting.database_changed(first)
                    self.waiting.database_changed(second)
        effects.clear()
        if self._nesting == 0 and self.waiting.has_ready():
            self._serve_waiting()

    def _log_effects(self, session: Session, argv: list[bytes], is_dirty: bool) -> None:
        """Log what has expired or was evicted, then the command or what it wants replayed."""
        effects = self.effects
        if effects.removals:
            for removal in effects.removals:
                self._log(removal.db_index, removal.argv, None, FOR_ALL)
        replay = effects.replay
        if replay is not None:
            if effects.replay_is_message:
                effects.replay_is_message = False
                for message in replay:
                    self._log(session.context.db.index, message, None, self.audience & FOR_REPLICAS)
            else:
                self._log_several(session.context.db.index, replay)
        elif is_dirty:
            raw = session.decoder.raw() if self._nesting == 0 else None
            self._log(session.context.db.index, argv, raw, self.audience)

    def _log_with_entries(self, session: Session, argv: list[bytes], is_dirty: bool, entries: list[Replay]) -> None:
        """Log the effects and their entries in the stream of events as one transaction."""
        if not self.effects.replaying:
            return
        has_own_block = bool(entries) and self._block is None
        if has_own_block:
            self._block = []
        self._log_effects(session, argv, is_dirty)
        for entry in entries:
            self._log(entry.db_index, entry.argv, None, FOR_ALL)
        if has_own_block:
            self._log_block()

    def _log(self, db_index: int, argv: list[bytes], raw: bytes | None, audience: int) -> None:
        if self._block is not None:
            self._block.append(Replay(db_index, argv, raw, audience))
        else:
            for sink in self.log_sinks:
                if audience == FOR_ALL or sink.concerns(audience):
                    sink.append(db_index, argv, raw)

    def _log_several(self, db_index: int, commands: list[list[bytes]]) -> None:
        if self._block is not None or len(commands) == 1:
            for argv in commands:
                self._log(db_index, argv, None, self.audience)
        elif commands:
            block = [Replay(db_index, argv, None) for argv in commands]
            for sink in self.log_sinks:
                sink.append_block(block)

    def send_collected(self) -> None:
        """Let the sinks send the commands that they have collected."""
        for sink in self.log_sinks:
            sink.send_collected()

    def deliver_background(self, session: Session) -> None:
        """Deliver effects that no command caused: those of active expiry, eviction or a timer."""
        self.timer.interrupt()
        if self.effects.active:
            self._deliver(session, [], is_dirty=False)

    def begin_block(self) -> None:
        """Start a block: the following commands are logged together, as EXEC, a script or a module's command needs."""
        self._nesting += 1
        if self._open_blocks > 0:
            self._outer_marks.append(self._block_mark_ns)
        self._open_blocks += 1
        self._block_mark_ns = self.timer.mark_ns
        if self._nesting == 1 and self.effects.replaying:
            self._block = []

    def is_in_block(self) -> bool:
        """Whether a transaction, a script or a module's command is running other commands."""
        return self._open_blocks > 0

    def flushed_all(self, ctx: Context) -> None:
        if self.effects.concerns_follower and self.follower is not None and self.on_flush_all:
            # Indexes are deleted with the keys, and must not be in the snapshot that follows.
            self.follower.on_effects(self.effects, ctx.client.id)
        for listener in self.on_flush_all:
            listener()

    def command_wall_us(self) -> int:
        if self._open_blocks == 0:
            return self.time.wall_us()
        if self._block_wall_us == 0:
            self._block_wall_us = self.time.wall_us()
        return self._block_wall_us

    def block_started_ns(self) -> int:
        """When the innermost open block started."""
        return self._block_mark_ns

    def forget_block(self) -> None:
        """Drop what the open block would log, because the server stops without saving."""
        if self._block is not None:
            self._block = []

    def end_block(self) -> None:
        """End a block: log it and serve the clients that its commands unblocked."""
        self._open_blocks -= 1
        self._block_mark_ns = self._outer_marks.pop() if self._open_blocks > 0 else 0
        self._nesting -= 1
        if self._nesting == 0:
            self._block_wall_us = 0
            self._log_block()
            if self.waiting.has_ready():
                self._serve_waiting()
        # Log the commands of the block, not the command that ran them (EXEC, EVAL).  This must come last, because
        # serving blocked clients clears the effects.
        self.effects.replay_nothing()

    def _log_block(self) -> None:
        block = self._block
        self._block = None
        if block:
            is_for_all = all(replay.audience == FOR_ALL for replay in block)
            for sink in self.log_sinks:
                own = block if is_for_all else [replay for replay in block if sink.concerns(replay.audience)]
                if len(own) == 1:
                    sink.append(own[0].db_index, own[0].argv, own[0].raw)
                elif own:
                    sink.append_block(own)

    def _serve_waiting(self) -> None:
        """Retry the clients that are blocked on changed keys."""
        raise NotImplementedError

    def wait_until_freed(self, ctx: Context, reply: object) -> object:
        session = self.sessions.get(ctx.client.id)
        if not ctx.may_block or session is None or session.is_primary:
            return reply
        freed = self.freeing.finish()
        return reply if freed is None else freed.addCallback(lambda _: reply)

    def unwatch(self, session: Session) -> None:
        if len(session.watched) > 0 or session.watch_is_broken:
            self.watching.unwatch(session)
            self.refresh_listening()
