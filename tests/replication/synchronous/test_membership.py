"""A group follows its operator: members are known by IDs, come and go, and a stuck group says what to do."""

from dataclasses import replace

import pytest

from miniredis.dispatch.gates import GATE_BUSY
from miniredis.replication.synchronous.members import parse_roster
from replication.synchronous.machines import HOST, Client, Files, Restart, Server, formed, is_settled, isolate, restart
from replication.world import ServerNetwork

OK = b"+OK\r\n"
VALUE = b"$1\r\nv\r\n"
QUICK = {"repl_timeout": "3", "repl_ping_replica_period": "1"}


def with_key(world: ServerNetwork, count: int, **options: str) -> list[Server]:
    servers = formed(world, count, **QUICK, **options)
    assert Client(servers[0]).call("SET k v") == OK
    world.run(0.2)
    return servers


def attach(primary: Server, number: int) -> Server:
    return Server(primary.world, number, Files(primary=primary.number), primary.options)


def serves(primary: Server, *replicas: Server) -> bool:
    """Whether these servers become the whole group, and have the key."""
    primary.world.run_until(lambda: is_settled([primary, *replicas]), 15)
    return all(Client(each).call("GET k") == VALUE for each in (primary, *replicas))


def refusal(server: Server) -> str:
    server.world.run(4)
    return server.call("SET", "k", "w").decode()


def full_syncs(*servers: Server) -> int:
    return sum(each.engine.stats.counters.full_syncs for each in servers)


# -- identity


@pytest.mark.parametrize("count", [2, 3])
def test_an_empty_primary_behind_another_address_gets_the_data_back(world, count: int):
    primary = Server(world, 7001, Files(), {"min_sync_replicas": "1", "replica_announce_ip": "inside"})
    replicas = [Server(world, 7002 + at, Files(primary=7001), {"min_sync_replicas": "1"}) for at in range(count - 1)]
    world.run_until(primary.is_leading)
    Client(primary).call("SET k v")
    world.run(1)
    assert serves(restart(primary, Restart.WIPE), *replicas)


def test_all_members_may_restart_at_new_addresses(world):
    old = with_key(world, 3)
    ids = [each.info("sync_id") for each in old]
    files = [each.end(Restart.STOP) for each in old]
    new = [Server(world, 7011 + at, replace(files[at], primary=7011 if at else 0), old[0].options) for at in range(3)]
    assert serves(*new)
    world.run(1)
    assert [each.info("sync_id") for each in new] == ids
    assert new[2].info("sync_voters") == "10.0.0.1:7011,10.0.0.1:7012,10.0.0.1:7013"
    assert full_syncs(*new) == 0


def test_new_servers_at_the_addresses_of_members_do_not_stand_in_for_them(world):
    old, *others = with_key(world, 3)
    world.cut = {(7001, 7012), (7001, 7013)}
    new, witness = (restart(each, Restart.STOP, each.number + 10) for each in others)
    witness.follow(new)
    world.run(1.5)
    assert Client(new).call("REPLICAOF NO ONE") == OK
    for number in (7002, 7003):
        attach(old, number)
    assert "a server without this member's state answers there" in refusal(old)


def test_a_copy_of_a_directory_becomes_a_member_of_its_own(world):
    primary, replica = with_key(world, 2)
    copy = Server(world, 7003, Files(state=replica.storage.state, primary=7001), primary.options)
    assert serves(primary, replica, copy)
    assert copy.info("sync_id") != replica.info("sync_id")


@pytest.mark.parametrize("busy_s", [0, 2])
def test_a_copy_of_the_primary_leaves_the_group_alone(world, busy_s: int):
    primary, *replicas = with_key(world, 3)
    term = primary.info("sync_term")
    copy = Server(world, 7009, Files(state=primary.storage.state, snapshot=primary.save()), primary.options)
    primary.engine.admission.gates |= GATE_BUSY
    world.run(busy_s)
    primary.engine.admission.gates &= ~GATE_BUSY
    world.run_until(lambda: copy.info("sync_state") == "founding")
    assert serves(primary, *replicas)
    assert (primary.info("sync_term"), copy.engine.keyspace.total_keys()) == (term, 1)


def test_members_without_a_primary_bring_their_data_to_an_empty_one(world):
    dead, *replicas = with_key(world, 3)
    dead.crash()
    world.run(0.1)
    empty = Server(world, 7009, Files(), dead.options)
    for each in replicas:
        each.follow(empty)
    assert serves(empty, *replicas)


@pytest.mark.parametrize("has_replica", [False, True])
def test_a_member_that_may_have_the_last_copy_gives_it_up_only_on_an_order(world, has_replica: bool):
    dead, member = with_key(world, 2)
    dead.crash()
    other = Server(world, 7009, Files(), {})
    other.call("MSET", "a", 1, "b", 2)
    other.call("CONFIG", "SET", "min-sync-replicas", 1)
    if has_replica:
        Server(world, 7010, Files(primary=7009), dead.options)
    world.run(1)
    member.follow(other)
    world.run(3)
    assert [each.engine.keyspace.total_keys() for each in (member, other)] == [1, 2]
    assert "SYNCGROUP LEAVE" in member.problem()
    assert member.call("SYNCGROUP", "LEAVE") == OK
    world.run_until(member.is_in_step)
    assert member.engine.keyspace.total_keys() == 2


# -- changes of membership


@pytest.mark.parametrize(("count", "number"), [(2, "1"), (3, "1"), (3, "2")])
@pytest.mark.parametrize("port", [7002, 7009], ids=["same address", "new address"])
def test_a_dead_replica_is_replaced_without_an_order(world, count: int, number: str, port: int):
    primary, dead, *others = with_key(world, count, min_sync_replicas=number)
    dead.crash()
    assert serves(primary, attach(primary, port), *others)


def test_the_primary_of_a_pair_replaces_its_replica_after_a_restart_too(world):
    primary, dead = with_key(world, 2)
    dead.crash()
    primary = restart(primary, Restart.STOP)
    assert serves(primary, attach(primary, 7009))


@pytest.mark.parametrize("delay_s", [0, 0.01, 0.05])
def test_the_primary_of_a_pair_hands_over_to_a_new_replica_only_when_that_votes(world, delay_s: float):
    primary, dead = with_key(world, 2)
    dead.crash()
    world.run(0.2)
    world.delay = lambda: 0.02
    new = attach(primary, 7009)
    world.run_until(new.is_in_step)
    world.run(delay_s)
    assert primary.call("FAILOVER") == OK
    assert serves(new, primary)


@pytest.mark.parametrize("count", [0, 2])
def test_a_handover_to_a_replica_that_is_just_joining_waits_for_it(world, count: int):
    primary, *others = with_key(world, count) if count else [Server(world, 7001, Files(), {"min_sync_replicas": "1"})]
    world.delay = lambda: 0.02
    new = attach(primary, 7009)
    world.run_until(lambda: primary.call("FAILOVER", *(["TO", HOST, "7009"] if count else [])) == OK)
    world.run_until(lambda: new.replication.is_leading() and is_settled([new, primary, *others]), 15)


@pytest.mark.parametrize("words", [[], ["FORCE"]])
def test_a_handover_with_a_short_timeout_does_not_spend_it_on_waiting_for_a_vote(world, words: list[str]):
    primary, other = with_key(world, 2)
    world.delay = lambda: 0.02
    new = attach(primary, 7009)
    world.run_until(new.is_in_step)
    world.run(0.05)
    assert primary.call("FAILOVER", "TO", HOST, "7009", "TIMEOUT", "100", *words) == OK
    world.run_until(lambda: new.replication.is_leading() and is_settled([new, primary, other]), 15)


def test_a_majority_replaces_a_dead_primary_and_the_old_one_answers_no_read(world):
    old, new, replica = with_key(world, 3, min_sync_replicas="2", sync_replication_timeout="20000")
    world.cut = {(7001, 7002), (7001, 7003), (7001, 7009)}
    assert Client(new).call("REPLICAOF NO ONE") == OK
    assert Client(old).send("GET k") == b""
    replica.follow(new)
    assert serves(new, replica, attach(new, 7009))


def test_only_one_half_of_a_divided_pair_goes_on_and_its_writes_stay(world):
    primary, replica = with_key(world, 2)
    world.cut = {(near, far) for near in (7001, 7003) for far in (7002, 7004)}
    assert Client(replica).call("REPLICAOF NO ONE") == OK
    ours, theirs = attach(primary, 7003), attach(replica, 7004)
    assert serves(primary, ours)
    assert Client(primary).call("SET later v") == OK
    assert refusal(replica).startswith("-MASTERDOWN")
    world.cut = set()
    for each in (primary, ours):
        each.follow(replica)
    assert serves(replica, primary, ours, theirs)
    assert Client(replica).call("GET later") == VALUE


def test_a_primary_that_has_let_its_replica_take_over_has_no_casting_vote(world):
    old, new = with_key(world, 2)
    assert Client(new).call("REPLICAOF NO ONE") == OK
    new.crash()
    old = restart(old, Restart.STOP)
    attach(old, 7009)
    assert "SYNCGROUP FORCE" in refusal(old)


def test_a_forgotten_member_is_removed_at_once(world):
    primary, replica, dead = formed(world, 3)
    assert b"is running" in primary.call("SYNCGROUP", "FORGET", dead.info("sync_id"))
    dead.crash()
    world.run(0.1)
    assert primary.call("SYNCGROUP", "FORGET", "10.0.0.1:7003") == OK
    world.run_until(lambda: is_settled([primary, replica]), 1)


def test_a_raised_number_lets_a_failover_miss_more_servers(world):
    servers = with_key(world, 5)
    for each in servers:
        each.call("CONFIG", "SET", "min-sync-replicas", 2)
    world.run(1)
    for each in servers[:2]:
        each.crash()
    assert Client(servers[2]).call("REPLICAOF NO ONE") == OK
    for each in servers[3:]:
        each.follow(servers[2])
    assert serves(*servers[2:])


def test_a_raised_number_holds_for_failovers_only_when_the_earlier_writes_are_on_enough_servers(world):
    primary, ahead, *behind = formed(world, 5)
    isolate(world, primary, ahead)
    assert Client(primary).call("SET k v") == OK
    for each in (primary, ahead, *behind):
        each.call("CONFIG", "SET", "min-sync-replicas", 2)
    world.run(1)
    assert ahead.info("sync_tolerated_failures") == "1"
    assert Client(behind[0]).call("REPLICAOF NO ONE").startswith(b"-NOQUORUM")


def test_the_number_is_lowered_even_while_a_replica_is_missing(world):
    primary, replica, dead = with_key(world, 3, min_sync_replicas="2")
    dead.crash()
    primary.call("CONFIG", "SET", "min-sync-replicas", 1)
    assert serves(primary, replica)


def test_the_number_may_be_raised_before_the_server_for_it_is_added(world):
    primary, replica = with_key(world, 2)
    primary.call("CONFIG", "SET", "min-sync-replicas", 2)
    assert "Attach a replica" in refusal(primary)
    assert serves(primary, replica, attach(primary, 7003))


@pytest.mark.parametrize("is_away", [False, True])
def test_after_failover_the_other_members_find_the_new_primary(world, is_away: bool):
    old, new, third = with_key(world, 3)
    files = third.end(Restart.STOP) if is_away else None
    assert old.call("FAILOVER", "TO", HOST, 7002) == OK
    if files is not None:
        assert serves(new, old)
        third = Server(world, 7003, files, old.options)
    world.run_until(new.is_leading)
    assert serves(new, old, third)
    assert third.replication.primary_address() == (HOST, 7002)


def test_a_replica_finds_the_successor_of_a_primary_that_is_gone(world):
    old, new, third = with_key(world, 3)
    old.crash()
    assert Client(new).call("REPLICAOF NO ONE") == OK
    assert serves(new, third)


@pytest.mark.parametrize("text", [b"1,0,1,+no port", b"v2,1,0,1,1,,+short@host:1", b"v2,1,0,1,1,,", b"v3,1"])
def test_a_damaged_roster_is_not_read(text: bytes):
    assert parse_roster(text) is None


# -- restarts


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    "options", [{}, {"appendonly": "yes"}, {"appendfsync": "always"}], ids=["rdb", "log", "always"]
)
@pytest.mark.parametrize("order", [[0], [1], [1, 0], [0, 1]], ids=str)
def test_clean_restarts_need_no_full_synchronisation(world, options: dict[str, str], order: list[int]):
    servers = with_key(world, 2, **options)
    files = {}
    for at in order:
        world.run(1.1)
        servers[at].replication.request_acknowledgements()  # as a shutdown does; it may not arrive
        files[at] = servers[at].end(Restart.STOP)
    before = full_syncs(*(each for each in servers if each.is_up))
    for at in order:
        servers[at] = Server(world, 7001 + at, files[at], servers[at].options)
    assert serves(*servers)
    assert full_syncs(*servers) == before


def test_processes_that_are_killed_with_a_log_recover_when_all_are_back(world):
    primary, ahead, behind = formed(world, 3, appendonly="yes")
    isolate(world, behind)
    assert Client(primary).call("SET k v") == OK
    files = ahead.end(Restart.KILL)
    primary = restart(primary, Restart.KILL)
    world.cut = set()
    assert "10.0.0.1:7002 (no answer)" in refusal(primary)
    assert serves(primary, Server(world, 7002, files, ahead.options), behind)


def test_a_log_whose_base_was_finished_after_the_last_write_is_trusted_too(world):
    primary, replica = formed(world, 2, appendonly="yes")
    logs = [each.engine.replying.log_buffer for each in (primary, replica)]
    for log in logs:
        log.has_base = False
    assert Client(primary).call("SET k v") == OK
    world.run(1.5)
    for log in logs:
        log.base_written(b"")
    world.run(1.5)
    assert serves(*[restart(each, Restart.KILL) for each in (primary, replica)])


def test_a_log_is_not_trusted_after_a_crash_of_the_machine_and_force_takes_the_newest_data(world):
    primary, ahead, behind = with_key(world, 3, appendonly="yes")
    primary, ahead = restart(primary, Restart.CRASH), restart(ahead, Restart.CRASH)
    assert refusal(primary).endswith(
        "Missing: 10.0.0.1:7001 10.0.0.1:7002 (has restarted, and may have lost writes). "
        "Newest data within reach: 10.0.0.1:7003. Bring the missing members back, or run SYNCGROUP FORCE on this "
        "server: it goes on with the newest data that it can reach, and loses any write that only they have.\r\n"
    )
    assert [each.info("sync_newest_data") for each in (primary, ahead, behind)] == ["10.0.0.1:7003"] * 3
    assert Client(primary).call("SYNCGROUP FORCE") == OK
    assert serves(primary, ahead, behind)


def test_a_primary_that_nobody_has_joined_may_restart(world):
    primary = restart(Server(world, 7001, Files(), {"min_sync_replicas": "1"}), Restart.STOP)
    attach(primary, 7002)
    world.run_until(primary.is_leading, 5)


# -- stuck groups


@pytest.mark.parametrize("order", ["FORCE", "FORGET 10.0.0.1:7001"])
def test_the_replica_of_a_pair_goes_on_after_an_order_and_the_old_primary_undoes_nothing(world, order: str):
    old, new = with_key(world, 2)
    files = old.end(Restart.STOP)
    assert Client(new).call("REPLICAOF NO ONE") == OK
    fresh = attach(new, 7009)
    assert "Missing: 10.0.0.1:7001 (no answer). Bring the missing members back, or run SYNCGROUP FORCE" in refusal(new)
    assert Client(new).call(f"SYNCGROUP {order}") == OK
    assert serves(new, fresh)
    assert Client(new).call("SET later v") == OK
    old = Server(world, 7001, files, old.options)
    for _ in range(3):  # its terms overtake those of the others
        world.run(1)
        old = restart(old, Restart.STOP)
    old.follow(new)
    assert serves(new, fresh, old)
    assert Client(old).call("GET later") == VALUE


@pytest.mark.parametrize("orders", [["FORCE"], ["FORGET 10.0.0.1:7002", "FORGET 10.0.0.1:7003"]])
def test_a_primary_without_a_majority_takes_new_replicas_only_on_an_order(world, orders: list[str]):
    primary, *replicas = with_key(world, 3)
    replicas = [restart(each, Restart.WIPE) for each in replicas]
    assert refusal(primary).startswith("-NOREPLICAS")
    assert primary.info("sync_missing_members") == "2"
    for order in orders:
        assert Client(primary).call(f"SYNCGROUP {order}") == OK
    assert serves(primary, *replicas)


def test_a_forced_primary_may_restart_before_its_replicas_are_back(world):
    primary, *replicas = with_key(world, 3)
    files = [each.end(Restart.STOP) for each in replicas]
    world.run(0.2)
    assert Client(primary).call("SYNCGROUP FORCE") == OK
    primary = restart(primary, Restart.STOP)
    assert serves(primary, *(Server(world, 7002 + at, files[at], primary.options) for at in range(2)))


def test_a_lagging_member_does_not_take_the_former_groups_roster_into_a_forced_group(world):
    primary, lost, behind = with_key(world, 3)
    primary = restart(primary, Restart.STOP)  # its term is now above the first one of any group
    assert serves(primary, lost, behind)
    files = behind.end(Restart.STOP)
    lost.call("CLIENT", "KILL", "TYPE", "master")  # its return puts the roster into the stream
    world.run(1.5)
    lost.crash()
    world.run(0.2)
    assert Client(primary).call("SYNCGROUP FORCE") == OK
    behind = Server(world, 7003, files, behind.options)
    world.run_until(primary.is_leading, 5)
    world.run(1)
    assert behind.said("Successful partial resynchronization")
    assert behind.replication.group.ledger.roster == primary.replication.group.ledger.roster


def test_a_missing_password_is_named(world):
    primary, witness, candidate = with_key(world, 3)
    witness.call("CONFIG", "SET", "requirepass", "secret")
    primary.crash()
    reply = Client(candidate).call("REPLICAOF NO ONE")
    assert b"10.0.0.1:7001 (no answer); 10.0.0.1:7002 (refuses our masteruser and masterauth)" in reply


def test_a_replica_says_why_it_has_no_primary(world):
    primary, replica = with_key(world, 2)
    primary.call("CONFIG", "SET", "requirepass", "secret")
    replica.call("CLIENT", "KILL", "TYPE", "master")
    assert "10.0.0.1:7002 (runs, but does not follow this server" in refusal(primary)
    assert "NOAUTH" in replica.problem()
    assert "10.0.0.1:7001 (refuses our masteruser and masterauth)" in replica.problem()
    assert replica.info("sync_available") == "0"


def test_replicas_without_a_log_are_named_under_appendfsync_always(world):
    primary, replica = with_key(world, 2, appendfsync="always")
    Server(world, 7002, replica.end(Restart.STOP), {"min_sync_replicas": "1"})
    assert "10.0.0.1:7002 (has no append-only file, which appendfsync always requires)" in refusal(primary)


def test_orders_that_make_no_sense_change_nothing(world):
    primary, replica = with_key(world, 2)
    assert b"not stuck" in primary.call("SYNCGROUP", "FORCE")
    assert b"no replica" in primary.call("SYNCGROUP", "LEAVE")
    assert b"is connected" in replica.call("SYNCGROUP", "LEAVE")
    assert b"No member" in primary.call("SYNCGROUP", "FORGET", "nobody")
    assert b"on the primary" in replica.call("SYNCGROUP", "FORGET", "10.0.0.1:7001")
    assert b"is off" in world.add(7009).start().call("SYNCGROUP", "FORCE")
    assert serves(primary, replica)


def test_a_takeover_fetches_from_members_that_serve_no_stale_data(world):
    primary, *replicas = with_key(world, 3)
    for each in replicas:
        each.call("CONFIG", "SET", "replica-serve-stale-data", "no")
    empty = restart(primary, Restart.WIPE)
    world.run_until(empty.is_leading, 10)
    assert Client(empty).call("GET k") == b"$1\r\nv\r\n"


def test_a_new_primary_advises_no_force_while_its_replicas_are_on_their_way(world):
    old, new, other = with_key(world, 3)
    world.delay = lambda: 0.02
    assert old.call("FAILOVER", "TO", HOST, 7002) == OK
    world.run_until(lambda: new.info("sync_state") == "primary")
    for each in (old, other):
        each.crash()
    assert "FORCE" not in new.problem()
    assert "SYNCGROUP FORCE" in refusal(new)
