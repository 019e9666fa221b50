"""Whether a group that serves could also fail over, and how many failures it would survive.

Replication proves only that replicas reach the primary.  A takeover needs the other directions too, with other names,
certificates and passwords.  So each member makes a *trial* from time to time: the survey of a takeover, on new
connections.  Its own testimony then names the members that it has missed, so that each member learns of every path.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from miniredis.replication.interfaces import Network
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.members import Roster
from miniredis.replication.synchronous.peers import Standing
from miniredis.replication.synchronous.survey import ANSWER_MS, Finding, Survey

#: Time is counted in ticks, so that a stall of this server does not count against the others.
TICK_MS: Final = 100
#: The pause after a trial: if all is well; if a member is missed; if one has yet to make its first.
CALM_MS: Final = 5000
TROUBLE_MS: Final = 1000
SOON_MS: Final = 300


class Health:
    """The results of one member's last trial."""

    def __init__(self, ledger: Ledger, network: Network) -> None:
        self._ledger = ledger
        self._network = network
        #: The other members; empty before the first trial.
        self.findings: dict[bytes, Finding] = {}
        #: Whom each of them has missed; None if it has not tried yet.  Servers that make no trials are left out.
        self.reports: dict[bytes, frozenset[bytes] | None] = {}
        self._roster: Roster | None = None
        self._survey: Survey | None = None
        self._left_ms = 0

    def reset(self) -> None:
        self._pause(SOON_MS)
        self.findings, self.reports, self._roster = {}, {}, None

    def _pause(self, pause_ms: int) -> None:
        if self._survey is not None:
            self._survey.close()
        self._survey, self._left_ms = None, pause_ms

    def is_current(self) -> bool:
        """Whether there are results for the present roster."""
        return bool(self.findings) and self._roster == self._ledger.roster

    def tick(self) -> None:
        """Called while this member serves as the primary, or follows it."""
        if self._roster != self._ledger.roster:
            self.reset()
            self._roster = self._ledger.roster
        self._left_ms -= TICK_MS
        survey = self._survey
        if survey is None:
            if self._left_ms <= 0:
                self._survey = Survey(self._ledger, self._network, lambda: None, is_trial=True)
                self._survey.ask(())
                self._left_ms = ANSWER_MS
        elif self._left_ms <= 0 or not survey.is_waiting():
            self._take(survey)

    def _take(self, survey: Survey) -> None:
        ledger = self._ledger
        self.findings, self.reports = survey.findings(), {}
        for name, (_, each) in survey.answers().items():
            if name not in self.findings or each.is_attached is None:
                continue
            if not each.is_attached:
                self.findings[name] = replace(self.findings[name], standing=Standing.DETACHED)
            elif each.member_id:
                self.reports[name] = each.missed if each.roster == ledger.roster else None
                if each.is_leading and each.roster == ledger.roster:
                    ledger.dropped = dict(each.dropped)
                    ledger.save()
        if missing_in(self.findings) or any(self.reports.values()):
            self._pause(TROUBLE_MS)
        else:
            self._pause(SOON_MS if None in self.reports.values() else CALM_MS)

    def survivable(self, missed: frozenset[bytes] | None) -> int:
        """How many more members may fail, whichever they are and whoever is then promoted; `missed` is our report."""
        roster = self._roster
        if roster is None or missed is None:
            return 0
        return min(0 if each is None else roster.margin(missed | each) for each in (missed, *self.reports.values()))


def missing_in(findings: Mapping[bytes, Finding]) -> frozenset[bytes]:
    return frozenset(name for name, each in findings.items() if each.standing.reason)
