"""A server that is told its own address is unharmed."""

import pytest
import pytest_twisted
import txredisapi

from oracle.servers import free_port

HOST = "127.0.0.1"


@pytest_twisted.ensureDeferred
async def test_a_primary_does_not_become_its_own_replica(servers):
    service = await servers.start(servers.new(unixsocket="s"))
    client, by_file = await servers.connect(service), await servers.connect(service, "unix")
    with pytest.raises(txredisapi.ResponseError, match="its own replica"):
        await client.execute_command("REPLICAOF", HOST, service.tcp_port())
    assert await client.set("key", "value") == "OK"
    # This connection does not show the address, as if it were a host name.
    assert await by_file.execute_command("REPLICAOF", HOST, service.tcp_port()) == "OK"
    await servers.until(lambda: not service.engine.role.is_replica)
    assert await client.append("key", "s") == 6


@pytest_twisted.ensureDeferred
async def test_a_replica_returns_to_its_primary(servers):
    absent = free_port()
    service = await servers.start(servers.new(unixsocket="s", replicaof=f"{HOST} {absent}"))
    by_file = await servers.connect(service, "unix")
    assert await by_file.execute_command("REPLICAOF", HOST, service.tcp_port()) == "OK"
    await servers.until(lambda: service.engine.role.replication.primary_address() == (HOST, absent))


@pytest_twisted.ensureDeferred
async def test_a_replica_of_itself_by_configuration_names_cause_and_remedy(servers):
    port = free_port()
    service = await servers.start(servers.new(port=port, replicaof=f"{HOST} {port}"))
    link = service.replication.replication.primary_link
    await servers.until(lambda: link.last_problem)
    assert link.last_problem == f"{HOST}:{port} is the address of this server"
    client = await servers.connect(service)
    assert await client.execute_command("REPLICAOF", "NO", "ONE") == await client.set("key", "value") == "OK"


@pytest_twisted.ensureDeferred
async def test_a_sentinel_does_not_monitor_itself(servers):
    service = await servers.start(servers.new(sentinel=[f"monitor shop {HOST} {free_port()} 2"]))
    client = await servers.connect(service)
    with pytest.raises(txredisapi.ResponseError, match="address of this sentinel"):
        await client.execute_command("SENTINEL", "MONITOR", "other", HOST, service.tcp_port(), 1)
    assert list(service.sentinel.sentinel.primaries) == ["shop"]


@pytest.mark.medium
@pytest_twisted.ensureDeferred
async def test_a_node_that_has_met_itself_in_release_0_7_starts_with_its_name_and_keys(servers):
    port, bus = free_port(), free_port()
    directives = {"port": port, "cluster_enabled": True, "cluster_port": bus, "appendonly": True}
    service = await servers.start(servers.new(**directives))
    client = await servers.connect(service)
    await client.execute_command("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    await servers.until(lambda: service.cluster.cluster.view.is_up)
    assert await client.set("key", "value") == "OK"
    name = service.cluster.cluster.view.myself.id.decode()
    await service.stopService()
    (servers.folder / "nodes.conf").write_text(
        f"{name} {HOST}:{port}@{bus},,nodename=,tls-port=0,shard-id={name} master - 0 1798938660284 0 connected\n"
        "vars currentEpoch 0 lastVoteEpoch 0\n"
    )
    service = await servers.start(servers.new(**directives))
    client = await servers.connect(service)
    assert service.cluster.cluster.view.myself.id.decode() == name
    await client.execute_command("CLUSTER", "ADDSLOTSRANGE", 0, 12538, 12540, 16383)  # all but that of the key
    await servers.until(lambda: service.cluster.cluster.view.is_up)
    assert await client.get("key") == "value"
