"""The primary's side of one term: asks replicas for acknowledgements, commits offsets, and keeps the roster.

A *round* adds PING and REPLCONF GETACK to the stream.  Only one round is under way at a time, and it serves all output
that was held until it began.  An acknowledgement of the PING proves two things: the replica has all earlier writes, and
it still followed us after the held commands ran.  The second makes reads safe without clocks, as Raft's ReadIndex does.

Redis ignores the argument of GETACK, so it carries news for our own replicas: the committed offset, or the roster.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final

from miniredis.dispatch.clients.reply_barrier import ReplyBarrier
from miniredis.dispatch.gates import GATE_BUSY
from miniredis.dispatch.log_buffer import after_log
from miniredis.formats.aof import encode_command
from miniredis.replication.primary import PING, Primary
from miniredis.replication.replica import Replica
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.members import Roster, is_name, name_of, own_name

TOO_FEW_REPLICAS: Final = b"NOREPLICAS Not enough replicas are connected for min-sync-replicas."
TOO_FEW_DISKS: Final = TOO_FEW_REPLICAS + b" Under appendfsync always, only those with appendonly yes count."
HEARTBEAT_MS: Final = 1000
#: Replicas acknowledge at least once a second; one that was silent for this long and for the time limit is missing.
SILENCE_MS: Final = 2000
#: Delay of a round that no client waits for, in the hope that one for a client comes first.
FOLLOW_UP_S: Final = 0.002


class Commits:
    """`durable_offset` returns the offset up to which our own data is on disk."""

    def __init__(
        self, primary: Primary, ledger: Ledger, barrier: ReplyBarrier, term: int, durable_offset: Callable[[], int]
    ) -> None:
        self.engine = primary.engine
        #: It stays open for the whole term.
        self.backlog = primary.history.open_backlog()
        self.primary = primary
        self.ledger = ledger
        self.barrier = barrier
        self.term = term
        self._durable_offset = durable_offset
        self.is_over = False
        #: Offsets: the end of the last round; of everything before it that is not a round; the highest ticket; the
        #: highest ticket at the last round; the last commit that replicas were told; the end of the present roster.
        self._round_end = -1
        self._data_end = 0
        self._wanted = 0
        self._asked = 0
        self._announced = 0
        self._roster_end = 0
        #: Replica -> its name, and the first offset that counts: after a roster, so that it has one.
        self._counted: dict[Replica, tuple[bytes, int]] = {}
        #: When each voter was last present.
        self._seen_ms: dict[bytes, int] = {}
        self._round_ms = 0
        self._has_follow_up = False
        self._is_short = True
        self._needed = 0
        self._is_durable = False
        #: If every commit needs every member, no other primary can commit without us: our data cannot be stale.
        self._may_be_stale = True

    def begin(self) -> None:
        roster = self.ledger.roster
        self._read_config()
        self.barrier.refusal = TOO_FEW_REPLICAS
        if roster is not None:
            self._install(Roster((self.term, 0), roster.needed, roster.members, roster.voters))

    def _read_config(self) -> None:
        roster = self.ledger.roster
        self._needed = max(self.engine.config.int("min-sync-replicas"), roster.needed if roster else 0)
        self._is_durable = self.ledger.is_durable()
        self._may_be_stale = roster is None or len(roster.members) > roster.needed + 1

    # -- rounds

    def ticket(self, has_used_data: bool) -> int:
        """The offset that must be committed before output of this moment is sent; called for each reply."""
        offset = self.backlog.end
        if offset != self._round_end:
            self._data_end = offset
        ticket = self._data_end
        # A running script has changed data that is not in the stream yet.
        if (has_used_data and self._may_be_stale) or self.engine.admission.gates & GATE_BUSY:
            ticket = offset + 1
        if ticket > self._wanted:
            self._wanted = ticket
        return ticket

    def ask(self) -> None:
        """Begin a round if output waits for one, and the previous round is over."""
        if self._wanted > self._asked and self.barrier.committed >= self._asked:
            self._round()

    def ask_at_once(self) -> None:
        """Begin a round if output waits for one, even if another is under way."""
        if self._wanted > self._asked:
            self._round()

    def _may_write(self) -> bool:
        return not (self.is_over or self.primary.is_paused or self.engine.admission.gates & GATE_BUSY)

    def _round(self) -> None:
        if not self._may_write():
            return
        backlog = self.backlog
        if self.ledger.roster is not None and not self.ledger.mark():
            return
        self._read_config()
        offset = backlog.end
        if offset != self._round_end:
            self._data_end = offset + len(PING)
        self._announced = self.barrier.committed
        backlog.write(PING + encode_command([b"REPLCONF", b"GETACK", b"%d" % self._announced]))
        self._round_end = backlog.end
        self._asked = self._wanted = max(self._wanted, self._data_end)
        self._round_ms = self.barrier.now_ms
        log = self.engine.replying.log_buffer
        if log is None:
            return
        if self._is_durable:
            self._durable_offset()  # notes which part of the log has this offset
            if log.is_behind():
                after_log(log, self.acknowledged)
        elif log.is_behind():
            log.settle()

    def _plan_follow_up(self) -> None:
        if not self._has_follow_up and self._needs_follow_up():
            self._has_follow_up = True
            self.engine.time.call_later(FOLLOW_UP_S, partial(self._follow_up, self._round_end))

    def _follow_up(self, round_end: int) -> None:
        self._has_follow_up = False
        if round_end != self._round_end:
            self._plan_follow_up()  # clients are busy, and their rounds do the same
        elif self._needs_follow_up():
            self._round()

    def _needs_follow_up(self) -> bool:
        """Whether replicas must learn of a commit, or must be asked again: Redis does not report a sync by itself."""
        committed = self.barrier.committed
        if committed >= self._asked:
            return self._announced < self._data_end <= committed
        if not self._is_durable or self._is_short:
            return False
        return any(0 <= each.synced_offset < self._asked and each.acked_offset >= self._asked for each in self._counted)

    # -- acknowledgements

    def acknowledged(self) -> None:
        """Commit what enough voters have; called after each acknowledgement and each sync of our log."""
        if not self._may_commit():
            return
        if len(self._counted) != len(self.primary.replicas) or self._is_short:
            self._review_replicas()
        # Replicas also acknowledge unasked, but only a round has marked our own position for a restart.
        offset = min(self._confirmed_offset(), self._round_end)
        if offset > self.barrier.committed:
            self.barrier.commit(offset)
            self.ask()
        self._plan_follow_up()

    def _may_commit(self) -> bool:
        return not self.is_over and not self.engine.admission.gates & GATE_BUSY

    def _offsets(self) -> dict[bytes, int]:
        """The offset of each replica that counts, by its name."""
        offsets: dict[bytes, int] = {}
        for replica, (name, first) in self._counted.items():
            offset = replica.synced_offset if self._is_durable else replica.acked_offset
            if offset >= first and offset > offsets.get(name, 0):
                offsets[name] = offset
        return offsets

    def _confirmed_offset(self) -> int:
        ledger = self.ledger
        roster = ledger.roster
        if roster is None or roster.version[0] != self.term:
            return 0
        offsets = [offset for name, offset in self._offsets().items() if name in roster.voters and name != ledger.name]
        count = self._replicas_needed(roster)
        if len(offsets) < count:
            return 0
        offsets.sort()
        return min(offsets[-count], self._durable_offset()) if self._is_durable else offsets[-count]

    def _replicas_needed(self, roster: Roster) -> int:
        return self._needed + (self.ledger.name not in roster.voters)

    # -- replicas and the roster

    def tick(self) -> None:
        if not self._may_commit():
            return
        self._read_config()
        self._review_replicas()
        self.acknowledged()
        self.ticket(has_used_data=False)  # for writes that no client waits for, such as those of expiry
        if self._counted:
            if self.barrier.now_ms - self._round_ms >= HEARTBEAT_MS:
                self._round()
            self.ask()

    def _review_replicas(self) -> None:
        replicas = self.primary.replicas
        self._counted = {each: entry for each, entry in self._counted.items() if each in replicas}
        new = [
            each
            for each in replicas
            if each not in self._counted and each.is_streaming() and not each.is_plain and is_name(_name(each))
        ]
        if new and self._may_write():
            first = self._send_roster()
            self._counted |= {each: (_name(each), first) for each in new}
        now_ms = self.primary.now_ms()
        silence_ms = max(SILENCE_MS, self.engine.config.int("sync-replication-timeout"))
        heard = {name for each, (name, _) in self._counted.items() if now_ms - each.heard_ms <= silence_ms}
        present = (self._offsets().keys() & heard) - {self.ledger.name}
        self._review_roster(present, now_ms)
        roster = self.ledger.roster
        self._is_short = roster is None or len(present & roster.voters) < self._replicas_needed(roster)
        # A voter that has just connected will count in a moment: let commands wait for it.
        may_run = roster is not None and len(heard & roster.voters) >= self._replicas_needed(roster)
        self.barrier.refusal = b"" if may_run else TOO_FEW_DISKS if self._is_durable else TOO_FEW_REPLICAS

    def _review_roster(self, present: set[bytes], now_ms: int) -> None:
        """Found the group, or take a step toward a roster of the replicas that are there."""
        ledger = self.ledger
        roster = ledger.roster
        if not self._may_write():
            return
        if roster is None:
            if len(present) >= self._needed:
                ledger.name = own_name(self.engine.config, next(iter(self._counted)).session.connection.local)
                names = frozenset([*present, ledger.name])
                if is_name(ledger.name):
                    self._install(Roster((self.term, 0), self._needed, names, names))
            return
        self._seen_ms = {name: now_ms if name in present else self._seen_ms.get(name, now_ms) for name in roster.voters}
        if self.barrier.committed < self._roster_end:
            return
        patience_ms = self.engine.config.int("repl-timeout") * 1000
        wanted = {ledger.name, *present, *(name for name, ms in self._seen_ms.items() if now_ms - ms <= patience_ms)}
        following = roster.step_toward(wanted)
        if following is not None:
            self._install(following)

    def _install(self, roster: Roster) -> None:
        before = self.ledger.roster
        if not self.ledger.learn(roster):
            self.is_over = True
            self._may_be_stale = True
            return
        self._read_config()
        if before is None or before.voters != roster.voters:
            self.engine.log("notice", f"Servers that count for commits: {b' '.join(sorted(roster.voters)).decode()}")
        self._roster_end = self._send_roster()
        if before is None:
            self._counted = {each: (name, self._roster_end) for each, (name, _) in self._counted.items()}

    def _send_roster(self) -> int:
        """Add the roster and a round to the stream; return an offset that only a replica with this roster has."""
        roster = self.ledger.roster
        if roster is not None:
            self.backlog.write(encode_command([b"REPLCONF", b"GETACK", roster.encode()]))
        first = self.backlog.end + len(PING)
        self._round()
        return first

    def names_beyond(self, offset: int) -> set[bytes]:
        """The replicas that have acknowledged more than this offset."""
        return {name for name, reached in self._offsets().items() if reached > offset}


def _name(replica: Replica) -> bytes:
    return name_of(replica.host(), replica.announced_port)
