"""The set-ups of the manual and of deploy/ list no problem, and their own checks cause no error on any server."""

import pytest

from health.mistakes import PASSWORDS, PRIVATE, certify, mended, start_pair, stays_healthy

#: Long enough for each trial and rehearsal, and for the longest grace.
WATCHED_S = 27
COPIER = "user copier on >private +psync +replconf +ping"
WATCHER = (
    "user watcher on >private &__sentinel__:hello +multi +slaveof +ping +exec +subscribe +config|rewrite +role "
    "+publish +info +client|setname +client|kill +script|kill"
)
PROBES_ONLY = "user default on nopass -@all +ping"


async def replica_with_a_password(site):
    await start_pair(site, appendonly="yes", **PASSWORDS)


async def chain_of_replicas(site):
    await site.start_replica((await start_pair(site))[1])


async def replica_with_tls(site):
    primary, replica = certify(site.add()), certify(site.add())
    await primary.boot()
    await replica.boot(replicaof=f"{primary.host} 6380", tls_replication="yes")


async def three_sentinels(site):
    primary, _ = await start_pair(site)
    for _ in range(3):
        await site.start_sentinel(primary, 2)


async def sentinels_and_replicas_with_the_least_rights(site):
    primary, replica = servers = [site.add(masteruser="copier", masterauth=PRIVATE) for _ in range(2)]
    for server in servers:
        server.lines = [*server.lines, COPIER, WATCHER, PROBES_ONLY]
    await primary.boot()
    await replica.boot(replicaof=f"{primary.host} 6379", replica_announce_ip=replica.host)
    await replica.shows(master_link_status="up")
    for _ in range(2):
        await site.start_sentinel(primary, 2, "sentinel auth-user m watcher", "sentinel auth-pass m private")


async def synchronous_group(site):
    primary, _ = await start_pair(site, min_sync_replicas=1, **PASSWORDS)
    await site.start_replica(primary, min_sync_replicas=1, **PASSWORDS)


async def cluster_of_six(site):
    await site.start_cluster(1, 1, 1, appendonly="yes", cluster_node_timeout=5000, **PASSWORDS)


async def cluster_with_a_password_and_no_replicas(site):
    await site.start_cluster(0, 0, requirepass=PRIVATE)


RECIPES = [
    replica_with_a_password,
    chain_of_replicas,
    replica_with_tls,
    three_sentinels,
    sentinels_and_replicas_with_the_least_rights,
    synchronous_group,
    cluster_of_six,
    cluster_with_a_password_and_no_replicas,
]


@pytest.mark.parametrize("name", [each.__name__ for each in RECIPES])
async def test_a_healthy_set_up_lists_nothing_and_counts_no_errors(site, name):
    def errors() -> list[int]:
        return [int(each.info("stats")["total_error_replies"]) for each in site.machines]

    site.checks_invariants = False
    await globals()[name](site)
    await site.sleep(1)
    before = errors()
    await stays_healthy(site, WATCHED_S)
    await mended(site, 0.1)
    assert errors() == before
