"""Lets a replica apply what it has received before a client's command promotes it.

The stream waits behind long reads, a snapshot and the disk.  It cannot be applied within that command, whose effects
and transaction would be mixed with those of the stream.  So this rule applies it during the command's admission.
"""

from collections.abc import Callable

from miniredis.commands.declaration import PROMOTES, Command
from miniredis.dispatch.calls import calls_of
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.rules import Rule


class CatchUp(Rule):
    """The rule of GATE_STREAM_WAITS."""

    def __init__(self, apply_received: Callable[[], None]) -> None:
        self._apply_received = apply_received

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if any(call.command.flags & PROMOTES for call in calls_of(session, command, argv)):
            self._apply_received()
        return None
