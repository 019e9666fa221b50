"""Nobody disturbs a healthy primary, and a group that reports health can fail over."""

import pytest

from replication.synchronous.machines import HOST, Client, Files, Restart, Server, formed, is_settled, isolate, restart
from replication.world import ServerNetwork

OK = b"+OK\r\n"
QUICK = {"repl_timeout": "2", "repl_ping_replica_period": "1"}


def health(server: Server) -> tuple[int, str]:
    fields = dict(server.replication.group_fields())
    return fields["sync_survivable_failures"], fields["sync_problem"]


def until_healthy(servers: list[Server], failures: int = 1) -> list[Server]:
    servers[0].world.run_until(lambda: all(health(each) == (failures, "") for each in servers), 8)
    return servers


def until_warned(servers: list[Server]) -> None:
    servers[0].world.run_until(lambda: all("at risk" in health(each)[1] for each in servers), 13)
    assert {(health(each)[0], each.info("sync_available")) for each in servers} == {(0, "1")}


def fail_over(dead: list[Server], new: Server, *others: Server) -> None:
    for each in dead:
        each.crash()
    assert Client(new).call("REPLICAOF NO ONE") == OK
    for each in others:
        each.follow(new)
    new.world.run_until(new.is_leading, 5)
    assert Client(new).call("SET k v") == OK


def attach(primary: Server, number: int = 7009) -> Server:
    return Server(primary.world, number, Files(primary=primary.number), primary.options)


def with_foreign(world: ServerNetwork, **options: str) -> list[Server]:
    servers = [*formed(world, 2, **options), Server(world, 7003, Files(primary=7001), {})]
    world.run_until(lambda: is_settled(servers))
    return servers


# -- a healthy primary


@pytest.mark.parametrize("is_foreign", [False, True])
@pytest.mark.parametrize("trouble", ["stall", "partition", "higher promise"])
def test_a_former_primary_leaves_its_successor_alone(world, trouble: str, is_foreign: bool):
    old, new, third = with_foreign(world) if is_foreign else formed(world, 3)
    files = old.end(Restart.STOP)
    fail_over([], new, third)
    term = new.info("sync_term")
    old = Server(world, 7001, files, old.options)
    new.is_paused = trouble == "stall"
    world.cut = {(7001, 7002)} if trouble == "partition" else set()
    if trouble == "higher promise":
        old.replication.group.ledger.promise(int(term) + 1)
    world.run(1.5)
    assert "Let this server follow it" in old.problem()
    new.is_paused = False
    assert (Client(new).call("SET k w"), new.info("sync_term")) == (OK, term)
    new.crash()
    third.follow(old)
    world.run_until(old.is_leading, 8)
    assert Client(old).call("GET k") == b"$1\r\nw\r\n"


def test_a_restarted_primary_does_not_wait_until_its_replicas_notice_the_dead_connections(world):
    primary, *_ = formed(world, 3)
    for connection in world.connections:
        connection.is_broken = True
    world.run_until(restart(primary, Restart.STOP).is_leading, 3)


@pytest.mark.parametrize("serves_stale", ["yes", "no"])
@pytest.mark.parametrize("has_restarted", [False, True])
def test_a_foreign_replica_takes_no_write_while_its_data_is_fetched(world, serves_stale, has_restarted):
    primary, heir, foreign = with_foreign(world, replica_serve_stale_data=serves_stale)
    heir.call("REPLICAOF", HOST, 0)
    assert Client(primary).call("SET k v") == OK
    if has_restarted:
        heir = restart(primary, Restart.CRASH)
    else:
        primary.crash()
        Client(heir).send("REPLICAOF NO ONE")
    world.run_until(heir.is_leading, 5)
    assert not foreign.said("MASTER MODE")
    assert Client(heir).call("GET k") == b"$1\r\nv\r\n"


# -- health


@pytest.mark.parametrize(("count", "number", "failures"), [(2, 1, 0), (3, 1, 1), (3, 2, 0), (4, 2, 1), (5, 2, 2)])
def test_a_group_survives_the_failures_that_it_reports(world, count: int, number: int, failures: int):
    servers = formed(world, count, min_sync_replicas=str(number))
    assert health(servers[0])[0] == 0  # nothing is tried yet
    world.run(1.5)
    assert {health(each) for each in servers} == {(failures, "")}
    fail_over(servers[:failures], *servers[failures:])


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    ("harm", "cure"),
    [
        ("CONFIG SET requirepass secret", "ACL SETUSER default nopass"),
        ("ACL SETUSER default -psync", "ACL SETUSER default +psync"),
        ("ACL SETUSER default -replconf", "ACL SETUSER default +replconf"),
    ],
)
def test_every_member_reports_a_login_that_only_a_takeover_needs(world, harm: str, cure: str):
    servers = until_healthy(formed(world, 3))
    assert servers[2].call(*harm.split()) == OK
    until_warned(servers)
    assert "status=login-refused" in servers[0].info("sync_member2")
    assert servers[2].call(*cure.split()) == OK
    until_healthy(servers)


def test_the_primary_reports_replicas_that_do_not_reach_each_other(world):
    world.cut = {(7002, 7003)}
    servers = formed(world, 3)
    until_warned(servers)
    assert "10.0.0.1:7002 misses 10.0.0.1:7003" in servers[0].problem()


@pytest.mark.parametrize(("command", "status"), [("replicaof", "not-fenceable"), ("info", "login-refused")])
def test_a_foreign_replica_counts_only_if_it_can_be_fenced(world, command: str, status: str):
    *servers, foreign = with_foreign(world)
    foreign.call("ACL", "SETUSER", "default", f"-{command}")
    until_warned(servers)
    assert f"status={status}" in servers[0].info("sync_member2")
    foreign.call("ACL", "SETUSER", "default", f"+{command}")
    until_healthy(servers)


@pytest.mark.parametrize("right", ["+multi", "-multi"])
def test_trials_cause_no_errors_on_a_foreign_replica_that_allows_transactions(world, right: str):
    *servers, foreign = with_foreign(world)
    foreign.call("ACL", "SETUSER", "default", right)
    until_healthy(servers)
    before = foreign.call("INFO", "errorstats")
    world.run(12)
    assert not servers[0].problem()
    assert (foreign.call("INFO", "errorstats") == before) == (right == "+multi")


@pytest.mark.medium_after_first
@pytest.mark.parametrize("cure", ["forget", "return", "replace"])
def test_a_group_that_has_shrunk_says_so_also_after_a_failover_and_a_restart(world, cure: str):
    old, new, gone = formed(world, 3, **QUICK)
    files = gone.end(Restart.STOP)
    world.run(3.5)
    assert old.call("FAILOVER") == OK
    world.run_until(new.is_leading)
    new = restart(new, Restart.STOP)
    fail_over([], new, old)
    until_warned([new, old])
    assert "Removed after repl-timeout: 10.0.0.1:7003" in new.problem()
    assert new.info("sync_missing_members") == "1"
    if cure == "forget":
        assert new.call("SYNCGROUP", "FORGET", "10.0.0.1:7003") == OK
        until_healthy([new, old], 0)
    else:
        until_healthy([new, old, attach(new) if cure == "replace" else Server(world, 7003, files, new.options)])


@pytest.mark.parametrize("port", [7002, 7009])
def test_a_pair_misses_nobody_after_its_replica_is_replaced(world, port: int):
    primary, dead = formed(world, 2)
    member_id = dead.info("sync_id")
    dead.crash()
    servers = [primary, attach(primary, port)]
    world.run(1.5)
    assert is_settled(servers)
    assert {health(each) for each in servers} == {(0, "")}
    assert primary.call("SYNCGROUP", "FORGET", member_id) == OK


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    "procedure", ["replace a dead replica", "replace a live replica", "replace the primary", "move", "failover", "add"]
)
def test_each_procedure_ends_with_a_group_that_can_fail_over(world, procedure: str):
    first, second, third = formed(world, 3)
    if procedure == "replace a dead replica":
        third.crash()
        servers = [first, second, attach(first)]
    elif procedure == "replace a live replica":
        servers = [first, second, attach(first)]
        world.run_until(lambda: is_settled([*servers, third]))
        isolate(world, third)
    elif procedure == "replace the primary":
        fail_over([first], second, third)
        servers = [second, third, attach(second)]
    elif procedure == "move":
        servers = [first, second, restart(third, Restart.STOP, 7009)]
    elif procedure == "failover":
        first.call("FAILOVER", "TO", HOST, 7002)
        world.run_until(second.is_leading)
        servers = [second, first, third]
    else:
        servers = [first, second, third, attach(first)]
    until_healthy(servers)
    fail_over(servers[:1], *servers[1:])


def test_a_new_primary_misses_nobody_who_was_replaced_at_the_same_address(world):
    primary, dead = formed(world, 2)
    dead.crash()
    new = attach(primary, 7002)
    world.run_until(lambda: new.info("sync_voters").count(",") == 2)
    fail_over([], new, primary)
    world.run(3)
    assert {health(each) for each in (new, primary)} == {(0, "")}
