"""All primaries end with the same indexes, aliases, synonyms and dictionaries."""

from random import Random

import pytest

from miniredis.modules.search.ft.coordinator.convergence import Convergence
from modules.searching_cluster import SearchingCluster
from replication.synchronous.machines import Client, Restart

from cluster.ownership.simulation import Shards

OK = b"+OK\r\n"
FIRST = ("FT.CREATE i SCHEMA t TEXT", "FT.CREATE j SCHEMA t TAG", "FT.ALIASADD a i", "FT.DICTADD d one two")
CHANGES = (
    "FT.CREATE k ON JSON PREFIX 1 k: SCHEMA $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
    *("FT.ALTER a SCHEMA ADD n NUMERIC", "FT.SYNUPDATE i g car auto", "FT.ALIASUPDATE a j", "FT.ALIASADD b i"),
    *("FT.ALIASDEL a", "FT.DICTADD d three", "FT.DICTDEL d one", "FT.DICTDEL d two three", "FT.DICTADD d four"),
    *("FT.DROPINDEX i; FT.CREATE i SCHEMA other GEO", "FT.DROPINDEX j", "FT.DROPINDEX k DD"),
)
pytestmark = pytest.mark.medium


def definitions(node):
    versions = node.engine.parts.get(Convergence).versions
    return {item: sorted(versions.rows(item)) for item in versions.items() if versions.exists(item)}


def change(made, commands, node=0):
    return [made.ask(*command.encode().split(), node=node) for command in commands.split(";")][-1]


@pytest.fixture
def made():
    made = SearchingCluster()
    change(made, ";".join(FIRST))
    yield made
    assert not any("Traceback" in node.logged() for node in made.nodes)


def test_a_node_that_has_missed_any_change_catches_up(made):
    for commands in CHANGES:
        made.links.refusing.add(7003)
        assert b"only other nodes so far" in change(made, commands)
        wanted = definitions(made.nodes[0])
        assert definitions(made.nodes[2]) != wanted
        made.links.refusing.clear()
        made.joined.run(12 if commands.endswith("DD") else 2)
        assert [definitions(node) for node in made.nodes] == [wanted] * 3, commands


def test_additions_on_both_sides_of_a_partition_are_all_kept(made):
    made.links.refusing |= {7001, 7002, 7003}
    for node in range(3):
        change(made, f"FT.ALTER i SCHEMA ADD f{node} TAG; FT.SYNUPDATE i g w{node}; FT.DICTADD d w{node}", node)
    made.links.refusing.clear()
    made.joined.run(3)
    for found in map(definitions, made.nodes):
        assert (len(found[b"ft-index:i"]), len(found[b"ft-dictionary:d"])) == (8, 5)


def test_random_changes_under_partitions_converge(made):
    chance = Random(1)
    for _ in range(15):
        for _ in range(10):
            made.links.refusing = set(chance.sample([7001, 7002, 7003], chance.randrange(4)))
            change(made, chance.choice([*FIRST, *CHANGES[:-1], "FT.ALTER i SCHEMA ADD n TAG"]), chance.randrange(3))
            made.joined.run(chance.choice([0, 0.1, 0.5]))
        made.links.refusing.clear()
        made.joined.run(4)
        assert definitions(made.nodes[0]) == definitions(made.nodes[1]) == definitions(made.nodes[2])


def test_a_flush_deletes_the_definitions_everywhere_unless_the_node_has_no_slots(made):
    new = made.joined.add()
    new.engine.parts.add(made.links)
    new.call("CLUSTER", "MEET", "127.0.0.1", 7001)
    made.joined.run(4)
    wanted = definitions(new)
    new.call("FLUSHALL")
    made.joined.run(2)
    assert definitions(made.nodes[0]) == wanted != {}
    made.nodes[1].call("FLUSHALL")
    made.joined.run(2)
    assert [definitions(node) for node in made.nodes] == [{}] * 3
    assert change(made, FIRST[0]) == OK


def test_invalid_and_forbidden_merges_change_nothing(made):
    node = made.nodes[0]
    wanted, late = definitions(node), 1 << 61
    for words in (
        *("MERGE slots 1", "MERGE ft-index:i -1", "MERGE ft-index:i 1 0", "MERGE ft-index:i 1 2 field t"),
        *(f"MERGE ft-index:i {late} 2 options NONSENSE", "MERGE ft-index:i 1 9 word", "VERSION x 1 FT.DROPINDEX i"),
    ):
        assert node.call("_FT.CHANGE", *words.split()).startswith(b"-"), words
    node.call("ACL", "SETUSER", "default", "resetkeys", "~mine:*")
    for item in ("ft-index:i", "ft-alias:a"):
        assert node.call("_FT.CHANGE", "MERGE", item, late).startswith(b"-NOPERM")
    assert definitions(node) == wanted


def test_a_dead_former_primary_blocks_no_change_and_brings_no_index_back():
    world = Shards(min_sync_replicas="0")
    (former, heir), other = world.members(0), Client(world.primary(1))
    assert other.call(FIRST[0]) == OK
    files = former.end(Restart.STOP)
    world.run_until(lambda: world.owners() == {heir.number} and world.elector.is_ready())
    assert other.call("FT.DROPINDEX i") == other.call(FIRST[1]) == OK
    world.start(former.number, files)
    world.run(3)
    assert {server.call("FT._LIST") for server in world.nodes.values()} == {b"*1\r\n+j\r\n"}
