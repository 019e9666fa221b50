"""Import slots from a node of Valkey 9, in its protocol: commands without replies, and a few subcommands with one.

The source sends ACK first, which a miniredis never does; from then on the connection only carries keys.  After the
snapshot this node requests the pause of writes, and then the slots.
"""

from typing import Final

from miniredis.cluster.migration.migration import SYNCSLOTS, MigrationState
from miniredis.cluster.migration.slot_import import Import
from miniredis.dispatch.clients.session import REPLY_OFF
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ReplyError

ACK_S: Final = 1.0


class ValkeyImport:
    """Created at the first ACK of the source."""

    def __init__(self, job: Import) -> None:
        self.job = job
        self.session = session = job.session
        self.engine = job.cluster.engine
        session.set_reply_mode(REPLY_OFF)
        session.on_unsent = self._check
        self._keep_alive()

    def _send(self, word: bytes) -> None:
        self.session.push(encode_command([*SYNCSLOTS, word]))

    def _keep_alive(self) -> None:
        if not self.job.is_over:
            self._send(b"ACK")
            self.engine.time.call_later(ACK_S, self._keep_alive)

    def _check(self, reply: object) -> None:
        """Cancel the import if a command of the source failed."""
        problems = reply if isinstance(reply, list) else [reply]
        for problem in problems:
            if isinstance(problem, ReplyError):
                self.job.fail(b"A command of the source fails here: " + problem.message)

    def take(self, word: bytes) -> None:
        """Handle one of the subcommands that the source sends between its commands."""
        job = self.job
        job.acknowledged()
        if word == b"SNAPSHOT-EOF":
            job.enter(MigrationState.WAITING_FOR_PAUSED)
            self._send(b"REQUEST-PAUSE")
        elif word == b"PAUSED":
            job.enter(MigrationState.FAILOVER_REQUESTED)
            self._send(b"REQUEST-FAILOVER")
        elif word == b"FAILOVER-GRANTED" and job.state == MigrationState.FAILOVER_REQUESTED:
            job.finish()
