"""What keeps a sentinel from doing its job: its standing problems, and the verdict of SENTINEL CKQUORUM.

The other modules only note facts in the state, such as the last failure of a link.  This one judges them.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from miniredis.dispatch.problems import ProblemKind, Problems
from miniredis.sentinel.failover import longest_link_down_ms
from miniredis.sentinel.instances import Instance, Role
from miniredis.sentinel.quorum import check_quorum
from miniredis.sentinel.state import Sentinel, address_text
from miniredis.server.outgoing import CLOSED, remedy_for

NOT_SAVED: Final = ProblemKind(
    "sentinel_state_not_saved", "Let the sentinel write its configuration file, and make room on that disk."
)
TILT: Final = ProblemKind("sentinel_tilt", "It ends by itself.  If it recurs, check the clock and the machine's load.")
LINK_FAILING: Final = ProblemKind(
    "sentinel_link_failing",
    "Start that server, or check the network.  If it is gone for good, send SENTINEL RESET to each sentinel.",
    grace_ms=5_000,
)
COMMAND_REFUSED: Final = ProblemKind(
    "sentinel_command_refused",
    "Allow the sentinel's user that command with ACL SETUSER, or tell its other name with sentinel rename-command.",
)
ADDRESS_NOT_CERTIFIED: Final = ProblemKind(
    "sentinel_announces_uncertified_address", "Set sentinel announce-hostnames yes on all sentinels."
)
NO_FAILOVER: Final = ProblemKind(
    "sentinel_cannot_fail_over", "Start the missing sentinels or replicas, and mend their problems.", grace_ms=20_000
)
FAILOVER_FAILED: Final = ProblemKind(
    "sentinel_failover_failed",
    "The sentinels try again after twice the failover-timeout.  See SENTINEL CKQUORUM, and INFO problems of replicas.",
)
SCRIPT_FAILING: Final = ProblemKind("sentinel_script_failing", "Correct the script; it must exit with 0.")
KINDS: Final = (
    NOT_SAVED, TILT, LINK_FAILING, COMMAND_REFUSED, ADDRESS_NOT_CERTIFIED, NO_FAILOVER, FAILOVER_FAILED, SCRIPT_FAILING,
)  # fmt: skip

#: The problems in the INFO of another sentinel with which it is of no use for a failover.
_DISABLING: Final = re.compile(rf"[:=]({NOT_SAVED.name}|{TILT.name})\b".encode())
#: Another sentinel that has sent no hello about a primary for this many publish-periods does not watch it.
SILENT_PERIODS: Final = 15

#: The kind, the subject, the cause, and the remedy if it is not that of the kind.
Finding = tuple[ProblemKind, str, str, str]


def report(sentinel: Sentinel, problems: Problems, now_ms: int) -> None:
    """Bring the list up to date."""
    present: dict[ProblemKind, set[str]] = {kind: set() for kind in KINDS}
    for kind, subject, cause, remedy in _findings(sentinel, now_ms):
        if subject not in present[kind]:
            present[kind].add(subject)
            problems.enter(kind, subject, cause, remedy)
    for kind, subjects in present.items():
        problems.retain(kind, subjects)


def _findings(sentinel: Sentinel, now_ms: int) -> Iterator[Finding]:
    if sentinel.save_failure:
        yield NOT_SAVED, "", _unsaved(sentinel), ""
    if sentinel.in_tilt:
        yield TILT, "", "The clock has jumped or the process was stalled, so this sentinel starts no failover", ""
    for primary in sentinel.primaries.values():
        for instance in primary.members():
            yield from _link_findings(instance)
        is_possible, verdict = failover_verdict(sentinel, primary, now_ms)
        if not is_possible and not primary.in_failover:
            yield NO_FAILOVER, primary.name, verdict, ""
        if primary.is_agreed_down and primary.last_abort:
            cause = f"The primary is down, and its failover has ended in {primary.last_abort}"
            yield FAILOVER_FAILED, primary.name, cause, ""
        for script in (primary.settings.notification_script, primary.settings.reconfiguration_script):
            if script in sentinel.scripts.failures:
                yield SCRIPT_FAILING, script.decode(errors="replace"), sentinel.scripts.failures[script], ""


def _unsaved(sentinel: Sentinel) -> str:
    return f"The configuration file is not writable ({sentinel.save_failure}), so this sentinel cannot vote."


def _link_findings(instance: Instance) -> Iterator[Finding]:
    link, subject = instance.link, _title(instance)
    if cause := _link_failure(instance):
        yield LINK_FAILING, subject, cause, _link_remedy(instance, cause)
        return
    if link.refusals:
        yield COMMAND_REFUSED, subject, _first_refusal(instance), ""
    if link.address_refusal:
        yield ADDRESS_NOT_CERTIFIED, subject, _uncertified(instance), ""


def _uncertified(instance: Instance) -> str:
    return f"After a failover the others are sent to its IP address. {instance.link.address_refusal}"


def _title(instance: Instance) -> str:
    address = address_text(instance.address.host, instance.address.port)
    if instance.kind == Role.SENTINEL:
        return f"sentinel {address}"
    return f"{'replica' if instance.primary else 'primary'} {address} of {(instance.primary or instance).name}"


def _link_failure(instance: Instance) -> str:
    if instance.address.port == 0:
        return "Another sentinel has taken its address"
    if instance.link.failure or not instance.is_down:
        return instance.link.failure
    return "It does not answer PING" if instance.link.unanswered_since_ms else "It does not act as a primary"


def _link_remedy(instance: Instance, cause: str) -> str:
    if remedy := remedy_for(cause):
        return remedy
    if "NOAUTH" in cause or "WRONGPASS" in cause or "NOPERM" in cause:
        names = "sentinel-pass and sentinel-user" if instance.kind == Role.SENTINEL else "auth-pass and auth-user"
        return f"Set sentinel {names} to those of a user that may send the commands of a sentinel."
    if cause == CLOSED:
        return "Set tls-replication yes if that port has TLS, and no if it has none."
    # SENTINEL RESET would forget the replicas, which only the primary can name again.
    is_primary_away = instance.primary is None or bool(_link_failure(instance.primary))
    return "Start that server, or check the network." if is_primary_away else ""


def _first_refusal(instance: Instance) -> str:
    name, refusal = min(instance.link.refusals.items())
    return f"It refuses {name}: {refusal}"


def is_disabled(information: bytes) -> bool:
    """Whether a sentinel with this INFO cannot vote, or gives no opinion.  Redis and older releases do not tell."""
    return _DISABLING.search(information) is not None


def failover_verdict(sentinel: Sentinel, primary: Instance, now_ms: int) -> tuple[bool, str]:
    """Whether a failover could happen, and the reply of SENTINEL CKQUORUM.

    The replies are those of Redis, unless a sentinel or all replicas would fail for a reason that Redis overlooks.
    """
    unfit = [
        f"The {_title(other)} is not usable. {reason.rstrip('.')}."
        for other in primary.sentinels.values()
        if not other.is_down and other.is_connected and (reason := _why_no_voter(sentinel, other, now_ms))
    ]
    if sentinel.save_failure or sentinel.in_tilt:
        unfit.append(_unsaved(sentinel) if sentinel.save_failure else "This sentinel is in TILT mode.")
    usable, can_agree, can_authorise = check_quorum(primary, len(unfit))
    if not (can_agree and can_authorise) or sentinel.save_failure:
        sentences = [f"NOQUORUM {usable} usable Sentinels."]
        if not can_agree:
            sentences.append("Not enough available Sentinels to reach the specified quorum for this master.")
        if not can_authorise:
            sentences.append("Not enough available Sentinels to reach the majority and authorize a failover.")
        return False, " ".join(sentences + unfit)
    if reason := _why_no_successor(primary, now_ms):
        return False, f"NOGOODSLAVE {usable} usable Sentinels, but no suitable replica. {reason.rstrip('.')}."
    return True, f"OK {usable} usable Sentinels. Quorum and failover authorization can be reached"


def _why_no_voter(sentinel: Sentinel, other: Instance, now_ms: int) -> str:
    if other.link.failure or other.link.refusals:
        return other.link.failure or _first_refusal(other)
    if other.link.is_disabled:
        return "It cannot save its vote, or is in TILT mode"
    patience_ms = max(sentinel.timing["publish-period"] * SILENT_PERIODS, other.settings.down_after_ms)
    return "It sends no hellos about this primary" if now_ms - other.hello_ms > patience_ms else ""


def _why_no_successor(primary: Instance, now_ms: int) -> str:
    """Empty also if there is no replica: that is the operator's choice."""
    if not primary.replicas and not primary.info and (primary.link.failure or primary.link.refusals):
        return f"The replicas of the {_title(primary)} are unknown. {primary.link.failure or _first_refusal(primary)}"
    first = ""
    for replica in sorted(primary.replicas.values(), key=lambda each: each.priority == 0):
        reason = _why_not_promotable(primary, replica, now_ms)
        if not reason:
            return _why_no_takeover(primary)
        first = first or f"The {_title(replica)} is not usable. {reason}"
    return first


def _why_no_takeover(primary: Instance) -> str:
    """With min-sync-replicas N, a takeover may miss N members, and the primary is one of them."""
    members = primary.sync.members
    missing = [
        each
        for each in primary.replicas.values()
        if each.is_down
        and any(f"{host}:{each.address.port}" in members for host in (each.address.host, each.address.ip))
    ]
    if not missing or len(missing) < primary.sync.needed:
        return ""
    return (
        f"The {_title(missing[0])} is down, and its min-sync-replicas group cannot lose the primary as well. If both "
        "are gone for good, run SYNCGROUP FORCE on a replica"
    )


def _why_not_promotable(primary: Instance, replica: Instance, now_ms: int) -> str:
    if failure := _link_failure(replica):
        return failure
    if replica.priority == 0:
        return "It has priority 0, by replica-priority or because its replication has stopped"
    if replica.link.refuses_promotion():
        return _first_refusal(replica)
    if replica.link.address_refusal:
        return _uncertified(replica)
    is_outdated = replica.primary_link_down_ms > longest_link_down_ms(primary, now_ms)
    return "It has lost its primary too long ago" if is_outdated else ""
