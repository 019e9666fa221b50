"""`miniredis backup` saves all shards of a cluster, or leaves nothing."""

import os
from contextlib import ExitStack

import pytest
import redis

import miniredis
from miniredis.app.programs import backup
from miniredis.data_folder.argument import ArgumentError, argument_of
from miniredis.keyspace.slots import key_slot
from miniredis.testing import MiniRedis

from system.nodes import until

pytestmark = pytest.mark.slow
KEYS = [f"key{number}" for number in range(50)]
SETTINGS = {"cluster_enabled": True, "repl_diskless_sync_delay": 0, "decode_responses": True}
#: The first node owns this slot, and has no key in it.
SLOT = 7


def join(nodes):
    for node in nodes[1:]:
        nodes[0].command("CLUSTER", "MEET", node.host, node.port)
    until(lambda: all(node.client().cluster("info")["cluster_state"] == "ok" for node in nodes))


@pytest.fixture
def start():
    with ExitStack() as stack:
        yield lambda **settings: stack.enter_context(MiniRedis("thread", **SETTINGS | settings))


@pytest.fixture
def nodes(start):
    nodes = [start(), start()]
    for epoch, (node, slots) in enumerate(zip(nodes, [(0, 99, 9000, 16383), (100, 8999)], strict=True), 1):
        node.command("CLUSTER", "SET-CONFIG-EPOCH", epoch)
        node.command("CLUSTER", "ADDSLOTSRANGE", *slots)
    join(nodes)
    for key in KEYS:
        nodes[100 <= key_slot(key.encode()) < 9000].client().set(key, key)
    return nodes


@pytest.fixture
def fails(tmp_path, capsys):
    def check(source, cause):
        assert backup.main([source, str(tmp_path / "copy")]) == 1
        assert cause in capsys.readouterr().err
        assert not (tmp_path / "copy").exists()

    return check


def node_id(node):
    return node.client().cluster("myid")


def test_the_shards_of_a_backup_form_a_new_cluster(nodes, start, tmp_path, capsys):
    replica = start()
    join([*nodes, replica])
    replica.command("CLUSTER", "REPLICATE", node_id(nodes[0]))
    assert backup.main([replica.url, str(tmp_path / "copy")]) == 0
    assert "Keys: 50;" in capsys.readouterr().out
    assert sorted(os.listdir(tmp_path / "copy")) == ["shard-1-of-2", "shard-2-of-2"]
    folders = sorted((tmp_path / "copy").iterdir())
    restored = [start(dir=str(each), cluster_config_file=str(each / "nodes.conf")) for each in folders]
    with pytest.raises(redis.exceptions.ClusterDownError):
        restored[0].client().get(KEYS[0])
    join(restored)
    with redis.RedisCluster.from_url(restored[0].url, decode_responses=True) as client:
        assert [client.get(key) for key in KEYS] == KEYS
        assert {each.port for each in client.get_nodes()} == {each.port for each in restored}


def test_a_shard_that_is_down_fails_the_backup(nodes, fails):
    port = nodes[1].port
    nodes[1].stop()
    fails(nodes[0].url, f"a shard is out of reach: cannot connect to 127.0.0.1:{port}")


def test_a_slot_without_a_primary_fails_the_backup(nodes, fails):
    nodes[0].command("CLUSTER", "DELSLOTS", SLOT)
    fails(nodes[1].url, "1 of the 16384 slots have no primary")


def test_a_slot_that_is_moving_fails_the_backup(nodes, fails):
    nodes[1].command("CLUSTER", "SETSLOT", SLOT, "IMPORTING", node_id(nodes[0]))
    fails(nodes[0].url, "a slot is moving")


@pytest.mark.parametrize("moves", [1, 2], ids=["away", "and back"])
def test_a_slot_that_moves_between_two_snapshots_fails_the_backup(nodes, fails, monkeypatch, moves):
    def receive_and_move(*arguments):
        monkeypatch.undo()
        backup._receive(*arguments)
        for source, target in [nodes, nodes[::-1]][:moves]:
            source.command("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", node_id(target))
            until(lambda source=source: "success" in str(source.command("CLUSTER", "GETSLOTMIGRATIONS")[0]))

    monkeypatch.setattr(backup, "_receive", receive_and_move)
    fails(nodes[0].url, "slots have moved")


def test_a_key_in_the_wrong_shard_fails_the_backup(nodes, fails):
    slot = key_slot(b"stray")
    owner, other = nodes[::-1] if 100 <= slot < 9000 else nodes
    other.command("CLUSTER", "SETSLOT", slot, "IMPORTING", node_id(owner))
    other.client().pipeline(transaction=False).execute_command("ASKING").set("stray", 1).execute()
    other.command("CLUSTER", "SETSLOT", slot, "STABLE")
    fails(owner.url, f"has keys of slot {slot}, which it does not own")


def test_a_user_needs_the_rights_of_the_help(nodes, fails, tmp_path):
    address = f"ann:secret@127.0.0.1:{nodes[0].port}"
    for node in nodes:
        node.command("ACL", "SETUSER", "ann", "on", ">secret", "+replconf", "+sync")
    fails(address, "is a node of a cluster, and CLUSTER NODES failed: NOPERM")
    for node in nodes:
        node.command("ACL", "SETUSER", "ann", "+cluster|info", "+cluster|nodes", "+cluster|slots")
    assert backup.main([address, str(tmp_path / "copy")]) == 0


def test_the_backup_of_a_cluster_is_not_taken_for_an_empty_database(tmp_path):
    (tmp_path / "shard-1-of-1").mkdir()
    advice = "backup of a cluster. Give a copy to miniredis-cluster"
    with pytest.raises(ArgumentError, match=advice):
        argument_of(str(tmp_path))
    for readonly in False, True:
        with pytest.raises(miniredis.OpenError, match=advice):
            miniredis.open(tmp_path, readonly=readonly)
    with pytest.raises(Exception, match=advice):
        MiniRedis("thread", dir=str(tmp_path)).start()
    assert os.listdir(tmp_path) == ["shard-1-of-1"]
