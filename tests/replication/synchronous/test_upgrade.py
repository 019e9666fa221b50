"""A group of the release without member IDs starts from its files.

The folder without_ids has the files of three of its servers after SET k v and SHUTDOWN, with the addresses of world.py.
"""

from pathlib import Path

from replication.synchronous.machines import Client, Files, Server, is_settled
from replication.world import ServerNetwork

FOLDER = Path(__file__).parent / "without_ids"


def upgraded(world: ServerNetwork, number: int) -> Server:
    state, snapshot = ((FOLDER / f"{number}.{ending}").read_bytes() for ending in ("state", "rdb"))
    return Server(world, number, Files(state, snapshot, primary=7001 * (number != 7001)), {"min_sync_replicas": "1"})


def test_its_servers_stay_members_with_their_data_and_get_ids():
    world = ServerNetwork()
    servers = [upgraded(world, number) for number in (7001, 7002, 7003)]
    assert all(each.is_witness() for each in servers)
    world.run_until(lambda: is_settled(servers) and servers[2].replication.group.ledger.roster.has_ids())
    for number, each in enumerate(servers):
        assert Client(each).call("GET k") == b"$1\r\nv\r\n"
        assert servers[0].info(f"sync_member{number}").startswith(f"id={each.info('sync_id')},")
