"""Judges the replicas of a primary.  The failover, SENTINEL CKQUORUM and the problems all ask `objection`.

An *objection* rules a replica out.  Whatever only makes one replica worse than another belongs in `select_replica`, and
never in a verdict: a sentinel must not warn of a failover that it would make.
"""

from collections.abc import Callable
from enum import StrEnum
from typing import Final

from miniredis.sentinel.instances import Instance, Role
from miniredis.sentinel.state import Sentinel


class Objection(StrEnum):
    """Why a replica is not promoted."""

    UNREACHABLE = "It does not answer"
    IS_PRIMARY = "It is the primary itself: a replica announces an address that leads there"
    REFUSES = "It refuses a command of the promotion"
    UNKNOWN = "It has not answered INFO lately"
    PRIORITY = "It has priority 0, by replica-priority or because its replication has stopped"
    OUTDATED = "It has lost its primary too long ago"
    LOADING = "It is loading its data"
    NO_DATA = "It has never had the data, or has other data now"
    NO_KEYS = "It has no keys and has not been in step, while another server may have keys"
    LOST_WRITES = "It lacks writes that the primary may keep: it missed a failover, or has an older snapshot or log"


#: Such a replica would delete data that the other servers have.
WITHOUT_DATA: Final = (Objection.NO_DATA, Objection.NO_KEYS, Objection.LOST_WRITES)


def objection(sentinel: Sentinel, primary: Instance, replica: Instance, now_ms: int) -> Objection | None:
    recent_ms = sentinel.timing["ping-period"] * 5
    freshness_ms = recent_ms if primary.is_down else sentinel.timing["info-period"] * 3
    if replica.is_down or not replica.is_connected or now_ms - replica.link.available_ms > recent_ms:
        return Objection.UNREACHABLE
    if replica.is_alias_of(primary):
        return Objection.IS_PRIMARY
    if replica.link.refuses_promotion():
        return Objection.REFUSES
    if not replica.info_ms or now_ms - replica.info_ms > freshness_ms:
        return Objection.UNKNOWN
    if replica.priority == 0:
        return Objection.PRIORITY
    if replica.is_loading and not _has_data(replica):
        return Objection.LOADING
    if replica.lacks_data():
        return Objection.NO_DATA
    if replica.primary_link_down_ms > _longest_link_down_ms(primary, now_ms):
        return Objection.OUTDATED
    if replica.may_lack_keys():
        return Objection.NO_KEYS
    return Objection.LOST_WRITES if replica.has_lost_writes() else None


def _longest_link_down_ms(primary: Instance, now_ms: int) -> int:
    longest_down_ms = primary.settings.down_after_ms * 10
    if primary.is_down:
        # A primary that has come back as a replica counts as down only much later than its replicas lose it.
        demoted_ms = primary.reported_role_ms if primary.reported_role == Role.REPLICA else now_ms
        longest_down_ms += now_ms - min(primary.down_since_ms, demoted_ms)
    return longest_down_ms


def _has_data(replica: Instance) -> bool:
    return not (replica.lacks_data() or replica.may_lack_keys() or replica.has_lost_writes())


def holders_of_data(sentinel: Sentinel, primary: Instance, now_ms: int) -> list[Instance]:
    """The replicas that run and may have the data, whatever else speaks against their promotion.

    One that is loading, or answers with errors, does not show what it has.
    """

    def may_hold(replica: Instance) -> bool:
        link = replica.link
        if link.answered_ms > link.available_ms:
            return now_ms - link.answered_ms <= sentinel.timing["ping-period"] * 5
        is_hidden = replica.is_loading or not replica.info_ms
        return link.has_answered and not replica.is_down and (is_hidden or _has_data(replica))

    return [each for each in primary.replicas.values() if may_hold(each) and not each.is_alias_of(primary)]


def select_replica(sentinel: Sentinel, primary: Instance, now_ms: int, *, is_forced: bool = False) -> Instance | None:
    """The best replica against which there is no objection.

    A copy that is in step comes before one of the same data from before the last failover, whatever their offsets.  One
    that has lost writes counts only if the failover would otherwise choose a replica that is older still.

    Without such a replica, an operator can force the fullest of the others while the primary is down.  That is refused
    if the only replicas that offer the data are ruled out for another reason, since the winner would empty them.
    """
    judged = {each: objection(sentinel, primary, each, now_ms) for each in primary.replicas.values()}
    good = [each for each, found in judged.items() if found is None]
    current = {each.origin for each in good if each.was_in_step and each.origin and not each.differs}
    good = [each for each in good if not (each.has_missed_failover() and each.origin in current)]
    # An empty one that has restarted may lack functions and indexes, which are no keys.
    furthest = max((each.offset for each in good if each.was_in_step), default=0)
    good = [each for each in good if each.was_in_step or each.keys != 0 or each.likely_offset() >= furthest]
    if any(_can_restore(each) for each in good):
        good = [each for each in good if each.keys != 0]  # not the copy of a primary that has restarted empty
    if (best := _best(good, _rank)) is not None:
        set_back = [each for each, found in judged.items() if found is Objection.LOST_WRITES and each.reached]
        return _best([best, *(each for each in set_back if best.likely_offset() < each.offset)], _rank)
    holders = holders_of_data(sentinel, primary, now_ms)
    if not (is_forced and primary.is_down) or (holders and Objection.OUTDATED not in map(judged.get, holders)):
        return None
    return _best([each for each, found in judged.items() if found in (*WITHOUT_DATA, Objection.OUTDATED)], _loss)


def _can_restore(replica: Instance) -> bool:
    return replica.has_earlier_data() and bool(replica.keys)


def has_better_replica(sentinel: Sentinel, primary: Instance, now_ms: int) -> bool:
    """Whether a failover would bring back the keys that an empty primary has lost."""
    restorers = [each for each in primary.replicas.values() if _can_restore(each)]
    return primary.keys == 0 and any(objection(sentinel, primary, each, now_ms) is None for each in restorers)


def _best(replicas: list[Instance], rank: Callable[[Instance, int], tuple[object, ...]]) -> Instance | None:
    """A server that has restarted may report no offset.  That of its files counts beside one of the same history."""
    first = min(replicas, key=lambda each: rank(each, each.offset), default=None)
    if first is None:
        return None
    history, _ = first.position()
    # The primary may have begun other data since its last INFO.
    rivals = [each for each in replicas if each.origin == first.origin or not (first.was_in_step and first.keys)]
    return min(rivals, key=lambda each: rank(each, each.offset_beside(history)))


def _doubts(replica: Instance) -> tuple[bool, ...]:
    """Signs of other data.  A member of a min-sync-replicas group fetches what it lacks, and keeps the promise."""
    return replica.is_new, replica.has_other_history(), replica.differs, not replica.sync.takes_part()


def _rank(replica: Instance, offset: int) -> tuple[object, ...]:
    """The lowest is the best.  Only doubts outweigh the priority and the offset, or writes would be lost."""
    priority, _, *names = worth(replica)
    return _doubts(replica), priority, -offset, not replica.follows_primary(), replica.is_over_limit, names


def _loss(replica: Instance, offset: int) -> tuple[object, ...]:
    """The rank in a forced failover, in which the priority only decides among equal copies."""
    is_empty = replica.lacks_data() or replica.may_lack_keys()
    lacks_all_writes = replica.has_lost_writes() and not replica.reached
    return is_empty, lacks_all_writes, _doubts(replica), -max(offset, replica.likely_offset()), _rank(replica, offset)


def worth(replica: Instance) -> tuple[int, int, bool, bytes]:
    """The order of Redis: by priority, replication offset and run id.  The lowest is the best."""
    return replica.priority, -replica.offset, not replica.run_id, replica.run_id
