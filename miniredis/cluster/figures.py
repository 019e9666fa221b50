"""The fields of CLUSTER INFO, and the fields of INFO that only a cluster node has."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from miniredis.cluster.host import slot_health
from miniredis.cluster.protocol.node import FAIL, PFAIL, ClusterNode, Link

if TYPE_CHECKING:
    from miniredis.cluster.local_node import LocalNode
    from miniredis.cluster.migration.slot_migration import Migrations

type Fields = list[tuple[str, object]]
#: Redis counts these while it deletes keys of lost slots in steps; here they are always 0.
TRIM_FIGURES: Final = (
    "active_trim_running",
    "active_trim_current_job_keys",
    "active_trim_current_job_trimmed",
    "stats_active_trim_started",
    "stats_active_trim_completed",
    "stats_active_trim_cancelled",
)
#: The fields of INFO that say whether the min-sync-replicas group of this node's shard serves.
SYNC_FIGURES: Final = (
    "sync_available",
    "sync_survivable_failures",
    "sync_missing_members",
    "sync_newest_data",
    "sync_problem",
)


def _may_fail_over(cluster: LocalNode, voters: list[ClusterNode]) -> bool:
    """Whether votes can be saved, and no takeover is stuck here.  Requests are routed regardless."""
    unsaved = sum(node.is_unsaved for node in voters)
    if cluster.view.myself.is_unsaved or (unsaved and len(voters) - unsaved < cluster.view.quorum()):
        return False
    replication = cluster.engine.role.replication
    return replication is None or not replication.is_stuck()


def cluster_info_fields(cluster: LocalNode, migrations: Migrations) -> Fields:
    """The lines of CLUSTER INFO."""
    view = cluster.view
    assigned, works, pfail, failed = slot_health(view)
    counters = cluster.participant.counters
    nodes = list(view.nodes.values())
    voters = [node for node in nodes if not node.is_replica and node.slots]
    fields: Fields = [
        ("cluster_state", "ok" if view.is_up and _may_fail_over(cluster, voters) else "fail"),
        ("cluster_slots_assigned", assigned),
        ("cluster_slots_ok", works),
        ("cluster_slots_pfail", pfail),
        ("cluster_slots_fail", failed),
        ("cluster_nodes_pfail", _flagged(nodes, PFAIL)),
        ("cluster_nodes_fail", _flagged(nodes, FAIL)),
        ("cluster_voting_nodes_pfail", _flagged(voters, PFAIL)),
        ("cluster_voting_nodes_fail", _flagged(voters, FAIL)),
        ("cluster_known_nodes", len(nodes)),
        ("cluster_size", len(view.primaries())),
        ("cluster_current_epoch", view.current_epoch),
        ("cluster_my_epoch", view.myself.head().config_epoch),
    ]
    for way, counts in (("sent", counters.sent), ("received", counters.received)):
        fields += [(f"cluster_stats_messages_{name}_{way}", count) for name, count in counts.items()]
        fields.append((f"cluster_stats_messages_{way}", sum(counts.values())))
    fields += [(name, value()) for name, value in cluster.bus_figures]
    fields.append(("cluster_slot_migration_active_tasks", len(migrations.imports()) + len(migrations.exports())))
    fields += [(f"cluster_slot_migration_{name}", 0) for name in TRIM_FIGURES]
    if cluster.engine.role.replication is not None:
        shard = dict(cluster.engine.role.replication.group_fields())
        fields += [(f"cluster_{name}", shard[name]) for name in SYNC_FIGURES if name in shard]
    return fields


def _flagged(nodes: list[ClusterNode], flag: int) -> int:
    return sum(1 for node in nodes if node.flags & flag)


def add_figures(cluster: LocalNode, migrations: Migrations) -> None:
    """Add the fields of this node to INFO."""
    sources = cluster.engine.stats.info_sources
    sources.setdefault(b"clients", []).append(lambda: [("cluster_connections", len(_links(cluster)))])
    sources.setdefault(b"memory", []).append(lambda: _memory_fields(cluster, migrations))
    sources.setdefault(b"stats", []).append(lambda: _traffic_fields(cluster, migrations))
    sources.setdefault(b"cluster_info", []).append(lambda: cluster_info_fields(cluster, migrations))


def _links(cluster: LocalNode) -> list[Link]:
    found: list[Link] = []
    for node in cluster.view.peers():
        if node.link is not None and node.link.is_up:
            found.append(node.link)
        if node.inbound is not None:
            found.append(node.inbound)
    return found


def _memory_fields(cluster: LocalNode, migrations: Migrations) -> Fields:
    return [
        ("mem_cluster_links", sum(link.unsent_bytes() for link in _links(cluster))),
        ("mem_cluster_slot_import", sum(each.session.decoder.pending_bytes() for each in migrations.imports())),
        ("mem_cluster_slot_export", sum(each.buffered_bytes() for each in migrations.exports())),
    ]


def _traffic_fields(cluster: LocalNode, migrations: Migrations) -> Fields:
    counters = cluster.engine.stats.counters
    under_way = sum(each.received_bytes() for each in migrations.imports())
    return [
        ("total_net_cluster_slot_import_bytes", counters.slot_import_bytes + under_way),
        ("total_net_cluster_slot_export_bytes", counters.slot_export_bytes),
    ]
