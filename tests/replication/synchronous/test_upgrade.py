"""A group of the release without member IDs is upgraded one server at a time.

The folder without_ids has the files of three of its servers after SET k v and SHUTDOWN, with the addresses of world.py.
The messages here are those that it sends and reads.
"""

from __future__ import annotations

import re
from pathlib import Path

from miniredis.replication.synchronous.peers import parse_testimony
from miniredis.replication.synchronous.terms import Position
from replication.synchronous.machines import Client, Files, Server, is_settled
from replication.world import ServerNetwork

FOLDER = Path(__file__).parent / "without_ids"
GROUP, TERM = "2ed1e4", 323671300
ROSTER = rb"[0-9]+,[0-9]+,1,\+10\.0\.0\.1:7001,\+10\.0\.0\.1:7002,\+10\.0\.0\.1:7003"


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
        assert re.search(rb"\nroster " + ROSTER + rb"\n", each.storage.state)


def test_its_candidate_and_its_witness_are_understood():
    reply = upgraded(ServerNetwork(), 7002).call("REPLCONF", "fence", f"{GROUP}:0")
    assert re.fullmatch(rb"\+%d %d:[0-9]+ [0-9]+ 0 %s\r\n" % (TERM, TERM, ROSTER), reply)
    found = parse_testimony(b"323671300 323671300:1159 1159 0 323671300,2,1,+10.0.0.1:7001,+10.0.0.1:7002")
    assert (found.position, found.member_id, len(found.roster.voters)) == (Position(TERM, 1159), b"", 2)


def test_its_replica_counts_learns_the_roster_and_keeps_the_number_from_changing():
    world = ServerNetwork()
    primary, replica = upgraded(world, 7001), upgraded(world, 7002)
    world.run_until(primary.is_leading)
    earlier = Client(primary)
    earlier.call("REPLCONF listening-port 7003 ip-address 10.0.0.1")
    earlier.call(f"REPLCONF capa eof capa psync2 capa sync:{GROUP}:{TERM}:member")
    stream = earlier.call(f"PSYNC {primary.info('master_replid')} {primary.replication.offset() + 1}")

    def acknowledge() -> None:
        for _ in range(5):
            world.run(0.15)
            earlier.send(f"REPLCONF ACK {primary.replication.offset()}")

    for each in (primary, replica):
        each.call("CONFIG", "SET", "min-sync-replicas", 2)
    world.run(0.2)
    assert re.search(rb"GETACK\r\n\$[0-9]+\r\n" + ROSTER + rb"\r\n", stream + earlier.received())
    acknowledge()
    writer = Client(primary)
    writer.send("SET k w")
    world.run(0.1)
    assert writer.received() == b""
    acknowledge()
    assert writer.received() == b"+OK\r\n"
    assert primary.info("sync_tolerated_failures") == "1"
