"""A member of a group meets servers whose requests and answers a test chooses."""

import re

import pytest

from miniredis.dispatch.older_peers import REFUSAL, TOO_OLD
from miniredis.replication.synchronous.terms import Reign
from replication.fakes import FakeServer, problems_of, stream_of
from replication.fakes import world as world
from replication.synchronous.machines import Client, Files, Server, formed, is_settled
from replication.test_fake_primary import sized
from replication.world import ServerNetwork

IDENTITY = f"member {'1' * 16}:{'2' * 16}"
OTHER_HISTORY = Reign(1, 5, 0).replication_id().decode()


def group_of(server):
    return f"{server.replication.group.ledger.group:06x}"


# -- fake replicas


def reply_to_psync(server, options, history="?"):
    client = server.connect()
    client.call(b"REPLCONF", b"listening-port", b"7", b"capa", b"origin", *options.encode().split())
    client.send(stream_of(f"PSYNC {history} 1"))
    server.world.run(0.01)
    reply = client.received().lstrip(b"\n").partition(b"\r\n")[0].decode()
    client.disconnect()
    return reply


@pytest.mark.parametrize(
    ("asked", "options", "history", "refusal"),
    [
        (0, "capa sync:{group}:{term}:fetch", "?", "has not testified"),
        (0, "capa sync:{group}:1:member member {id}:2222222222222222:0", "?", "the same member ID"),
        (0, f"capa sync:000001:1:member {IDENTITY}:0", "?", "does not have the data"),
        (0, "capa sync:000001:1:member", "?", ""),
        (0, "", OTHER_HISTORY, ""),
        (1, f"capa sync:{{group}}:1:member {IDENTITY}:1", "?", "the primary of the group is 10.0.0.1:7001"),
        (1, f"capa sync:{{group}}:1:member {IDENTITY}:0", "?", ""),
    ],
)
def test_member_gives_its_data_only_to_a_server_that_may_follow_it(world, asked, options, history, refusal):
    servers = formed(world, 2)
    facts = {"group": group_of(servers[0]), "term": servers[0].info("sync_term"), "id": servers[0].info("sync_id")}
    reply = reply_to_psync(servers[asked], options.format(**facts), history)
    assert re.match(f"-NOMASTERLINK .*{refusal}" if refusal else r"\+FULLRESYNC", reply)


def test_primary_that_sees_a_later_term_gives_its_data_only_to_tools(world):
    primary, replica = formed(world, 2)
    ledger = primary.replication.group.ledger
    later = Reign(ledger.group, ledger.promised + 1, 0).replication_id().decode()
    assert "not confirmed" in reply_to_psync(primary, "", later)
    assert "not confirmed" in reply_to_psync(primary, "")
    assert reply_to_psync(primary, "rdb-only 1").startswith("+FULLRESYNC")
    assert "follow only its primary" in reply_to_psync(replica, f"capa sync:{group_of(primary)}:1:member {IDENTITY}:1")


def test_founder_learns_from_the_replicas_that_it_refuses(world):
    founder = Server(world, 7001, Files(), {"min_sync_replicas": "1"})
    term = int(founder.info("sync_term")) + 9
    assert "not confirmed" in reply_to_psync(founder, f"capa sync:{group_of(founder)}:{term}:member")
    assert founder.info("sync_state") == "founding" and int(founder.info("sync_term")) > term
    assert "has lost its data" in reply_to_psync(founder, "", OTHER_HISTORY)
    world.run(0.2)
    assert founder.call("PING").startswith(b"-NOQUORUM")


def test_older_member_can_neither_follow_nor_fence(world):
    primary, _ = formed(world, 2)
    group, term, state = group_of(primary), int(primary.info("sync_term")), primary.storage.state
    older = Client(primary)
    older.call(f"REPLCONF listening-port 7 capa eof capa psync2 capa sync:{group}:{term + 1}:member")
    assert older.call("PSYNC ? -1").decode() == f"-NOMASTERLINK {REFUSAL}\r\n"
    assert older.call(f"REPLCONF fence {group}:{term + 1}").decode() == f"-ERR {REFUSAL}\r\n"
    assert primary.is_leading() and primary.storage.state == state
    assert "old_replica" in problems_of(primary)


# -- fake candidates


@pytest.mark.parametrize("asked", [0, 1], ids=["primary", "replica"])
def test_member_tells_its_state(world, asked):
    server = formed(world, 3)[asked]
    world.run(1.5)
    term, group = server.info("sync_term"), group_of(server)
    head = rf"\+{term} {term}:\d+ \d+ {int(not asked)} "
    reply = server.call("REPLCONF", "fence", f"{group}:0", "ids", "yes").decode()
    assert re.fullmatch(rf"{head}v2,\S+ {server.info('sync_id')} {term}:\d+ 0 1 - -\r\n", reply)


@pytest.mark.parametrize("fenced", [0, 1], ids=["primary", "replica"])
def test_primary_yields_to_a_later_term_and_returns_if_nobody_takes_it(world, fenced):
    servers = primary, *_ = formed(world, 3)
    term = int(primary.info("sync_term")) + 9
    reply = servers[fenced].call("REPLCONF", "fence", f"{group_of(primary)}:{term}", "ids", "yes")
    assert reply.startswith(b"+%d " % term)
    assert b"promised %d\n" % term in servers[fenced].storage.state
    world.run_until(lambda: primary.info("sync_state") == "candidate", 1.4)
    assert primary.call("GET", "k").startswith(b"-MASTERDOWN")
    world.run(2.2)
    assert primary.info("sync_term") == str(term)
    world.run_until(lambda: is_settled(servers), 5)


# -- a fake primary


def offer(primary, term, offset):
    """Send an empty snapshot of a term that begins at offset 100."""
    link, name = primary.asked(), Reign(5, term, 100).replication_id()
    link.write(b"+FULLRESYNC %b %d\r\n%b" % (name, offset, sized(ServerNetwork().add(1).start().save())))
    return link


def test_replica_is_a_witness_from_the_first_byte_of_a_term_and_follows_no_earlier_term(world):
    primary, replica = FakeServer(world, 7001), Server(world, 7002, Files(primary=7001), {"min_sync_replicas": "1"})
    link = offer(primary, 7, 99)
    assert (replica.is_in_step(), replica.is_witness()) == (True, False)
    link.hang_up()
    assert primary.asked().heard[-1] == "PSYNC ? -1"
    link = offer(primary, 7, 100)
    assert (replica.is_in_step(), replica.is_witness()) == (True, True)
    link.hang_up()
    assert not offer(primary, 6, 100).is_open
    assert replica.info("sync_term") == "7" and "a later term has begun" in replica.problem()


def test_replica_shows_a_write_only_when_its_last_byte_is_committed(world):
    primary, replica = FakeServer(world, 7001), Server(world, 7002, Files(primary=7001), {"min_sync_replicas": "1"})
    link, reader = offer(primary, 7, 100), Client(replica)
    link.write("INCR n")
    end = replica.replication.offset()
    reader.send("GET n")
    link.write(f"REPLCONF GETACK 7,1,1,+a:1; REPLCONF GETACK {end - 1}")
    assert (reader.received(), replica.info("sync_members")) == (b"", "a:1")
    link.write(f"REPLCONF GETACK {end}")
    assert reader.received() == b"$1\r\n1\r\n"


# -- fake witnesses


def lone_candidate(world, number):
    """The other members are gone, and a fake server is at the address of one.  `number` was its min-sync-replicas."""
    primary, candidate = formed(world, 2, sync_replication_timeout="300")
    witness = Server(world, 7003, Files(primary=7001), {"min_sync_replicas": number})
    world.run_until(lambda: is_settled([primary, candidate, witness]))
    primary.crash()
    witness.crash()
    return candidate, FakeServer(world, 7003)


@pytest.mark.parametrize(
    "reply", [b"+1 2\r\n", b"+x - 0 0 -\r\n", b"+1 1:1 0 0 - id - 0\r\n", b"HTTP/1.1 400\r\n", b":1\r\n"]
)
def test_nonsense_from_the_address_of_a_member_is_no_testimony(world, reply):
    candidate, fake = lone_candidate(world, "1")
    fake.answer({"REPLCONF fence": reply})
    term = candidate.info("sync_term")
    assert re.match(b"-NOQUORUM .*only on missing members", Client(candidate).call("REPLICAOF NO ONE"))
    assert (candidate.info("role"), candidate.info("sync_term")) == ("slave", term)


def test_endless_testimony_is_not_buffered(world):
    _, fake = lone_candidate(world, "1")
    fake.answer({"REPLCONF fence": b""})
    link = fake.asked("REPLCONF fence", 3.5)
    link.write(b"$9000000\r\n" + bytes(1_100_000))
    assert not link.is_open


UNKNOWN = {"REPLCONF": "-ERR Unrecognized REPLCONF option"}
REST = f"{'1' * 16} - 0 0 ? -"
SURVEY, AHEAD = r"REPLCONF fence \w+:0 ", "+{term} {term}:9999999 9999999 0 - " + REST
INFO = "role:slave\nmaster_replid:{history}\n"


@pytest.mark.parametrize(
    ("replies", "reason"),
    [
        (UNKNOWN | {"INFO": "-NOPERM"}, "refuses our masteruser"),
        (UNKNOWN | {"INFO": INFO + "master_link_down_since_seconds:-1"}, "has restarted"),
        (UNKNOWN | {"INFO": INFO, "REPLICAOF": "-NOPERM"}, "refuses our masteruser"),
        ({"REPLCONF fence": AHEAD.removesuffix(" 0 ? -")}, TOO_OLD),
        ({"REPLCONF": "?"}, "loading, busy"),
        ({SURVEY: AHEAD, "REPLCONF": "-ERR another group"}, "without this member's state"),
        ({SURVEY: AHEAD, "REPLCONF": f"+{1 << 50} - 0 0 - {REST}"}, "a later term"),
        ({"REPLCONF fence": AHEAD, "PSYNC": "-NOPERM"}, "refuses to send"),
    ],
)
def test_candidate_whose_only_witness_fails_stays_a_replica_and_says_why(world, replies, reason):
    candidate, fake = lone_candidate(world, "0")
    facts = {"term": candidate.info("sync_term"), "history": candidate.info("master_replid")}
    for pattern, reply in reversed(replies.items()):
        text = reply.format(**facts).encode()
        fake.answer({pattern: (sized(text) if text.startswith(b"role") else text) + b"\r\n"})
    began_s = world.clock.seconds()
    assert re.match(f"-NOQUORUM .*{reason}", Client(candidate).call("REPLICAOF NO ONE").decode())
    assert world.clock.seconds() < began_s + 1.2
    assert candidate.replication.primary_address() == ("10.0.0.1", 7001)
