"""Without a secret or TLS, the bus takes only loopback peers, and its node has no password.

The nodes of `site` have the addresses 10.0.0.n, so they stand for other machines.
"""

import pytest

from health.mistakes import PASSWORDS, PRIVATE, lists, mended
from miniredis.cluster.bus.protection import is_loopback
from miniredis.testing import MiniRedis
from simulation.wire import Error

from cluster.bus.test_bus import Server

NODE = {"cluster_enabled": "yes", "databases": 1}
#: A node as it is by default, and as Redis has it.
LOCAL = NODE | {"cluster_bus_port_protected_mode": None}
OPEN = NODE | {"cluster_bus_port_protected_mode": "no"}
REMEDY = "Give all nodes the same cluster-secret, or tls-cluster yes."


async def refuses(node, command: str, cause: str) -> None:
    [reply] = await node.replies(command)
    assert isinstance(reply, Error) and cause in str(reply) and REMEDY in str(reply), reply


async def known(node) -> int:
    return (await node.run("CLUSTER NODES")).count(b"\n")


@pytest.mark.parametrize("host", ["127.0.0.1", "127.1.2.3", "::1", "::ffff:127.0.0.1", "localhost", "0.0.0.0"])
def test_these_hosts_are_loopback(host):
    assert is_loopback(host)


@pytest.mark.parametrize("host", ["10.0.0.1", "::ffff:10.0.0.1", "fe80::1", "127.example", ""])
def test_these_hosts_are_not(host):
    assert not is_loopback(host)


async def test_a_node_of_another_machine_is_not_met(site):
    node, other = await site.start(**LOCAL), await site.start(**OPEN)
    await refuses(node, f"CLUSTER MEET {other.host} 6379", f"only loopback addresses, not {other.host}")
    assert await known(node) == 1


async def test_a_node_of_another_machine_gets_in_only_with_a_secret(site):
    node, other = await site.start(**LOCAL), await site.start(**OPEN)
    await node.run("CLUSTER ADDSLOTSRANGE 0 16383")
    await other.run(f"CLUSTER MEET {node.host} 6379")
    await lists(node, "cluster_peer_refused", other.host, "only loopback", REMEDY)
    await lists(other, "cluster_meet_failed", "cluster-secret")
    assert await known(node) == 1
    for each in node, other:
        await each.run(f"CONFIG SET cluster-secret {PRIVATE}")
    await other.run(f"CLUSTER MEET {node.host} 6379")
    await mended(site)
    assert await known(node) == 2


def test_an_address_from_gossip_is_not_contacted(wires, tmp_path):
    node = Server(wires, 7001, tmp_path).start()
    between = Server(wires, 7002, tmp_path, cluster_bus_port_protected_mode="no").start()
    Server(wires, 7003, tmp_path, cluster_bus_port_protected_mode="no", cluster_announce_ip="10.0.0.3").start()
    between.call("CLUSTER", "MEET", "10.0.0.3", "7003")
    wires.run(2)
    asked, connect = [], wires.connectTCP
    wires.connectTCP = lambda host, *others, **named: asked.append(host) or connect(host, *others, **named)
    node.call("CLUSTER", "MEET", "127.0.0.1", "7002")
    wires.run(8)
    [problem] = [each for each in node.engine.problems.listed() if each.kind.name == "cluster_link_failing"]
    assert "10.0.0.3" in problem.subject and REMEDY in problem.remedy
    assert set(asked) == {"127.0.0.1"}


def test_a_local_bus_connects_from_a_loopback_address(wires, tmp_path):
    sources, connect = [], wires.connectTCP
    wires.connectTCP = lambda *given, **named: sources.append(named["bindAddress"]) or connect(*given, **named)
    Server(wires, 7001, tmp_path, bind="10.0.0.1 127.0.0.1").start().call("CLUSTER", "MEET", "127.0.0.1", "7002")
    wires.run(1)
    assert set(sources) == {None}


async def test_a_node_is_not_cut_off_from_its_cluster(site):
    node, _ = await site.start_cluster(0, 0, **OPEN)
    await refuses(node, "CONFIG SET cluster-bus-port-protected-mode yes", "only loopback addresses")
    node.kill()
    assert not await node.try_boot(**LOCAL)
    assert REMEDY in node.log()
    await node.boot(**OPEN)
    await mended(site)


@pytest.mark.parametrize(
    "users",
    [
        ["requirepass a"],
        ["user default on >a ~* &* +@all"],
        ["user default off", "user ann on >a ~* +@all"],
        ["user default on nopass +ping", "user ann on >a ~* +@all"],
    ],
)
async def test_a_node_with_a_password_starts_only_with_a_secret(site, users):
    node = await site.start(**LOCAL)
    node.kill()
    node.lines = users
    assert not await node.try_boot()
    assert REMEDY in node.log()


@pytest.mark.parametrize("directive", ["requirepass-file", "aclfile"])
def test_a_password_in_a_file_counts(tmp_path, directive):
    (tmp_path / "file").write_text("user default on >a ~* &* +@all\n")
    directives = {directive: str(tmp_path / "file"), "cluster_enabled": True}
    with pytest.raises(Exception, match="A password would not guard the cluster bus"):
        MiniRedis("thread", cluster_secret="", **directives).start()


@pytest.mark.parametrize(
    "command",
    ["CONFIG SET requirepass a", "ACL SETUSER default >a", "ACL SETUSER default off", "ACL SETUSER default -publish"],
)
async def test_a_running_node_takes_a_password_only_after_a_secret(site, command):
    """With the last command, the password of the user `operator` would give more rights than everybody has."""
    node = await site.start(**LOCAL)
    users = await node.run("ACL LIST")
    await refuses(node, command, "A password would not guard")
    assert await node.run("ACL LIST") == users
    *done, refusal = await node.replies("CONFIG SET cluster-secret b", command, "CONFIG SET cluster-secret ''")
    assert not any(isinstance(each, Error) for each in done) and REMEDY in str(refusal)
    assert node.engine.config.text("cluster-secret") == b"b"


def test_a_default_user_with_few_rights_needs_no_secret_until_another_has_a_password():
    with MiniRedis("thread", cluster_enabled=True) as node:
        node.command("ACL", "SETUSER", "default", "-publish")
        with pytest.raises(Exception, match="A password would not guard the cluster bus"):
            node.client().execute_command("ACL", "SETUSER", "ann", "on", ">a", "+@all")


def test_an_acl_file_that_gains_a_password_is_not_loaded(tmp_path):
    (users := tmp_path / "users.acl").write_text("user ann on >a ~* +@all\n")
    with MiniRedis("thread", cluster_enabled=True, cluster_secret="", aclfile=str(users)) as node:
        users.write_text("user default on >a ~* &* +@all\n")
        with pytest.raises(Exception, match="A password would not guard the cluster bus"):
            node.client().acl_load()
        assert node.client().acl_users() == ["ann", "default"]


def test_nodes_for_tests_with_a_password_need_no_secret():
    directives = {"cluster_enabled": True, "requirepass": "a"}
    with MiniRedis("thread", **directives) as first, MiniRedis("thread", **directives) as second:
        assert first.engine.config.text("cluster-secret") == second.engine.config.text("cluster-secret") != b""


async def test_a_running_cluster_gets_a_secret_without_a_failover(site):
    nodes = await site.start_cluster(1, 0, 0, **OPEN, **PASSWORDS)
    for node in nodes:
        await node.run(f"CONFIG SET cluster-secret {PRIVATE} cluster-bus-port-protected-mode yes")
        await site.sleep(0.1)
    stranger = await site.start(**OPEN)
    await stranger.run(f"CLUSTER MEET {nodes[0].host} 6379")
    await lists(stranger, "cluster_meet_failed", "cluster-secret")
    assert [node.is_primary for node in nodes] == [True, True, True, False]
    for node in nodes:
        lines = await node.run("CLUSTER NODES")
        assert lines.count(b" connected") == 4 and b"fail" not in lines


async def test_a_new_secret_ends_the_links_that_lack_it(site):
    node, _ = await site.start_cluster(0, 0, **OPEN)
    await node.run(f"CONFIG SET cluster-secret {PRIVATE}")
    await lists(node, "cluster_link_failing", "cluster-secret")
