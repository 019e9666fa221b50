"""Refuses writes while the disk fails or there are too few replicas.

Each feature sets its reason under its own name; the gate is set while there is any reason.
"""

from typing import Final

from miniredis.commands.declaration import WRITE, Command
from miniredis.dispatch.admission import Admission
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.gates import GATE_WRITES_REFUSED
from miniredis.dispatch.rules import Rule
from miniredis.resp.errors import ReplyError

#: The features that refuse writes because of disk errors.
SNAPSHOTS: Final = "snapshots"
LOG: Final = "log"


class WriteRefusals(Rule):
    """The current reasons to refuse writes."""

    def __init__(self, admission: Admission) -> None:
        self._admission = admission
        self._reasons: dict[str, bytes] = {}
        self._for_ping: dict[str, bool] = {}

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if self._admission.flags_to_check(session, command, argv) & WRITE:
            for reason in self._reasons.values():
                raise ReplyError(reason)
        if command.name == b"ping":
            for name in self._for_ping:
                raise ReplyError(self._reasons[name])
        return None

    def has_reason(self, names: tuple[str, ...]) -> bool:
        return any(name in self._reasons for name in names)

    def set_reason(self, name: str, reason: bytes, also_ping: bool) -> None:
        """Refuse writes with this error from now on; an empty reason ends that."""
        self._reasons.pop(name, None)
        self._for_ping.pop(name, None)
        if reason:
            self._reasons[name] = reason
            if also_ping:
                self._for_ping[name] = True
        if self._reasons:
            self._admission.gates |= GATE_WRITES_REFUSED
        else:
            self._admission.gates &= ~GATE_WRITES_REFUSED


def refuse_writes(admission: Admission, name: str, reason: bytes, also_ping: bool = False) -> None:
    """Refuse writes with this error on behalf of a feature; an empty reason ends that."""
    rule = admission.rules.get(GATE_WRITES_REFUSED)
    if rule is None:
        if not reason:
            return
        rule = WriteRefusals(admission)
        admission.rules[GATE_WRITES_REFUSED] = rule
    assert isinstance(rule, WriteRefusals)
    rule.set_reason(name, reason, also_ping)


def disk_refuses_writes(admission: Admission) -> bool:
    """Whether writes are refused because they could not be saved."""
    rule = admission.rules.get(GATE_WRITES_REFUSED)
    return isinstance(rule, WriteRefusals) and rule.has_reason((SNAPSHOTS, LOG))
