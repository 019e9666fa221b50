"""Says why a group does not serve: who is missing, why, who has the newest data, and what an operator can do."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Final

from miniredis.replication.interfaces import Network
from miniredis.replication.primary_link import PrimaryLink
from miniredis.replication.synchronous.commits import Commits
from miniredis.replication.synchronous.health import Health, missing_in
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.members import is_id
from miniredis.replication.synchronous.peers import Standing
from miniredis.replication.synchronous.survey import ANSWER_MS, Finding, Survey

FORCE_ADVICE: Final = (
    "Bring the missing members back, or run SYNCGROUP FORCE on this server: it goes on with the newest data that it "
    "can reach, and loses any write that only they have."
)
REPLICA_ADVICE: Final = "Bring the missing members back, or attach a new replica."
DROPPED_ADVICE: Final = "Bring it back, attach a new replica, or run SYNCGROUP FORGET on the primary."
LEAVE_ADVICE: Final = "SYNCGROUP LEAVE on the replica lets it give up its data."
#: A server in trouble asks the members this often, and first when half of this has passed.
PROBE_MS: Final = 2000


class Diagnosis:
    """What one server has last found out about the members."""

    def __init__(self, ledger: Ledger, network: Network) -> None:
        self._ledger = ledger
        self._network = network
        self._surveyed: dict[bytes, Finding] = {}
        self._survey: Survey | None = None
        self._due_ms = 0
        self.health = Health(ledger, network)

    def probe(self, now_ms: int, further_addresses: Iterable[bytes]) -> None:
        """Survey the members from time to time; called in each tick of a server in trouble that makes no takeover."""
        survey = self._survey
        if survey is not None:
            if not survey.is_waiting() or now_ms - self._due_ms > ANSWER_MS:
                self.take(survey.findings())
                self._due_ms = now_ms + PROBE_MS
        elif not self._due_ms:
            self._due_ms = now_ms + PROBE_MS // 2
        elif now_ms >= self._due_ms:
            self._survey, self._due_ms = Survey(self._ledger, self._network, lambda: None), now_ms
            self._survey.ask(further_addresses)

    def take(self, findings: dict[bytes, Finding]) -> None:
        """End our own survey; these findings replace the last ones."""
        if self._survey is not None:
            self._survey.close()
        self._surveyed, self._survey, self._due_ms = findings, None, 0

    def successor(self) -> bytes:
        """The address of a member that has become the primary after the author of our roster; empty if none has."""
        ledger = self._ledger
        author = ledger.roster.author if ledger.roster else b""
        for member, found in self._surveyed.items():
            if author and member != author and found.leads_term >= ledger.promised:
                return found.address
        return b""

    def _findings(self, commits: Commits | None) -> dict[bytes, Finding]:
        ledger = self._ledger
        addresses = ledger.roster.addresses if ledger.roster else {}
        found = {member: each for member, each in self._surveyed.items() if member in addresses}
        if commits is not None:
            for member, address in addresses.items():
                each = found.get(member) or Finding(address, Standing.UNREACHABLE)
                answers = each.standing in (Standing.OK, Standing.UNPROVEN)
                found[member] = replace(each, standing=Standing.ELSEWHERE) if answers else each
            found |= commits.findings()
        for member, tried in self.health.findings.items() if self.health.is_current() else ():
            if member not in found or (found[member].standing == Standing.OK and tried.standing.reason):
                found[member] = tried
        return {**found, ledger.me(): own_finding(ledger)} if ledger.group else {}

    def missed(self, commits: Commits | None) -> frozenset[bytes] | None:
        """The members that would not count if we took over now; None before our trial."""
        return missing_in(self._findings(commits)) if self.health.is_current() else None

    def of_risks(self, commits: Commits | None) -> str:
        """Why a group that serves survives fewer failures than it should; empty if nothing is known against it."""
        ledger, roster = self._ledger, self._ledger.roster
        if roster is None:
            return ""
        findings = self._findings(commits)
        parts = [describe_missing({name: each for name, each in findings.items() if name in roster.members})]
        for name, missed in self.health.reports.items() if self.health.is_current() else ():
            if missed and (others := (missed & roster.members) - missing_in(findings)):
                addresses = b" ".join(roster.addresses_of(others)).decode()
                parts.append(f"{roster.addresses[name].decode()} misses {addresses}: see its INFO replication.")
        if ledger.dropped:
            parts.append(f"Removed after repl-timeout: {b' '.join(ledger.dropped.values()).decode()}. {DROPPED_ADVICE}")
        return " ".join(["A failover is at risk.", *filter(None, parts)]) if any(parts) else ""

    def of_primary(self, commits: Commits, strangers: list[bytes]) -> str:
        """Why a primary has too few replicas."""
        findings = self._findings(commits)
        missing = describe_missing(findings)
        parts = [missing]
        if strangers:
            parts.append(f"Refused, with the data of another group: {b' '.join(strangers).decode()}. {LEAVE_ADVICE}")
        if commits.can_take_in():
            parts.append(REPLICA_ADVICE if missing else "Attach a replica.")
        elif self._surveyed:
            parts += [describe_newest(findings), FORCE_ADVICE]
        else:
            parts.append("They may be on their way, as after a failover.")  # FORCE would give them up for nothing
        return " ".join(filter(None, parts))

    def of_replica(self, link: PrimaryLink) -> str:
        """Why a replica has no primary."""
        findings = self._findings(None)
        reason = " ".join(link.last_problem.split()).removesuffix(".") or "connecting"
        parts = [f"Not connected to the primary: {reason}."]
        if self._surveyed:
            parts += [describe_missing(findings), describe_newest(findings)]
        return " ".join(filter(None, parts))

    def fields(self, commits: Commits | None) -> list[tuple[str, object]]:
        """The fields of INFO about the members."""
        roster, findings = self._ledger.roster, self._findings(commits)
        members = sorted(roster.members, key=lambda each: (roster.addresses[each], each)) if roster else []
        fields: list[tuple[str, object]] = [
            ("sync_survivable_failures", self.health.survivable(self.missed(commits))),
            ("sync_missing_members", len({*missing_in(findings).intersection(members), *self._ledger.dropped})),
            ("sync_newest_data", _newest(findings) if commits is not None or self._surveyed else ""),
        ]
        for number, member in enumerate(members):
            assert roster is not None
            found = findings.get(member) or Finding(roster.addresses[member], Standing.UNKNOWN)
            values = {
                "id": member.decode() if is_id(member) else "-",
                "address": (found.address or roster.addresses[member]).decode(),
                "voter": int(member in roster.voters),
                "status": found.standing.word,
                "term": found.position.term if found.position else -1,
                "offset": found.position.offset if found.position else -1,
            }
            fields.append((f"sync_member{number}", ",".join(f"{name}={value}" for name, value in values.items())))
        return fields


def own_finding(ledger: Ledger) -> Finding:
    return Finding(ledger.address, Standing.UNPROVEN if ledger.position() is None else Standing.OK, ledger.held())


def describe_missing(findings: Mapping[bytes, Finding]) -> str:
    """A sentence with the missing members, those with the same reason together."""
    parts = []
    for standing in Standing:
        addresses = sorted(each.address for each in findings.values() if each.standing == standing and each.address)
        if addresses and standing.reason:
            parts.append(f"{b' '.join(addresses).decode()} ({standing.reason})")
    return f"Missing: {'; '.join(parts)}." if parts else ""


def _newest(findings: Mapping[bytes, Finding]) -> str:
    """The address of the server with the highest known position, the last among equals; empty if there is none."""
    known = [(each.position, number, each.address) for number, each in enumerate(findings.values()) if each.position]
    return max(known)[2].decode() if known else ""


def describe_newest(findings: Mapping[bytes, Finding]) -> str:
    address = _newest(findings)
    return f"Newest data within reach: {address}." if address else "No server within reach knows its position."
