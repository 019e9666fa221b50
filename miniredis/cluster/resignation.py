"""`shutdown-on-sigterm failover`: a primary lets a replica take over by a manual failover before it stops."""

from collections.abc import Callable
from typing import Final

from miniredis.cluster.local_node import LocalNode
from miniredis.cluster.migration.node_login import ask_once
from miniredis.cluster.ownership.inquiries import keeps_no_record
from miniredis.cluster.protocol.node import FAIL, NOFAILOVER, PFAIL, ClusterNode
from miniredis.dispatch.clients.session import Session
from miniredis.resp.errors import ReplyError, error
from miniredis.resp.replies import OK

#: An option of REPLCONF, since the user of replication may lack the right to CLUSTER FAILOVER.
REPLACE_OPTION: Final = b"replace-primary"


class Resignation:
    def __init__(self, node: LocalNode) -> None:
        self.node = node
        self._done: Callable[[], None] | None = None
        self._ends_ms = 0
        #: The replicas that were not asked yet, the best one last.
        self._heirs: list[ClusterNode] = []
        node.engine.role.node_options[REPLACE_OPTION] = self._replace_primary
        node.engine.role.resign = self.begin

    def begin(self, done: Callable[[], None]) -> bool:
        """Call `done` when a replica has taken over or none will; False if there is nothing to wait for."""
        myself, world = self.node.view.myself, self.node.world
        if not myself.slots or not world.has_begun:
            return False
        heirs = [each for each in myself.replicas if not each.flags & (PFAIL | FAIL | NOFAILOVER)]
        self._heirs = sorted(heirs, key=lambda each: each.offset)
        self._done, self._ends_ms = done, world.now_ms() + world.settings.manual_failover_timeout_ms
        self._ask_next()
        return True

    def _ask_next(self) -> None:
        if not self._heirs:
            self._ends_ms = 0
            return
        engine, heir = self.node.engine, self._heirs.pop()

        def check(reply: object) -> None:
            if reply is None or isinstance(reply, ReplyError):
                reason = "no answer" if reply is None else reply.message.decode(errors="replace")
                engine.log("warning", f"Replica {heir.id.decode()} does not take over: {reason}")
                self._ask_next()

        def answered(reply: object) -> None:
            if keeps_no_record(reply):
                ask_once(engine, heir, [b"CLUSTER", b"FAILOVER"], check)
            else:
                check(reply)

        engine.log("notice", f"Asking replica {heir.id.decode()} to take over before the shutdown.")
        ask_once(engine, heir, [b"REPLCONF", REPLACE_OPTION, self.node.view.myself.id], answered)

    def tick(self) -> None:
        done, is_primary = self._done, self.node.view.myself.is_primary
        if done is None or (is_primary and self.node.world.now_ms() < self._ends_ms):
            return
        if is_primary:
            self.node.engine.log("warning", "No replica has taken over: shutting down without a failover.")
        self._done, self._heirs = None, []
        done()

    def _replace_primary(self, session: Session, primary_id: bytes) -> object:
        primary = self.node.view.myself.primary
        if primary is None or primary.id != primary_id or not self.node.world.is_in_step():
            raise error(b"This node is not a connected replica of that node")
        self.node.participant.start_manual_failover(is_forced=False)
        return OK
