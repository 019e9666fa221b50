"""Code paths of the engine that few commands use."""

from twisted.internet.defer import Deferred
from twisted.internet.task import Clock

from config.building import config_with
from miniredis.commands.declaration import WRITE, CommandGroup
from miniredis.datatypes.discarded import DISCARDED
from miniredis.dispatch.delivery import Delivery
from miniredis.dispatch.environment import EngineLog, TimeSource
from miniredis.dispatch.freeing import PAUSE_SECONDS, Freeing
from miniredis.dispatch.gates import GATE_BUSY
from miniredis.dispatch.registry import CommandTable
from miniredis.dispatch.rules import Rule
from miniredis.dispatch.scheduler import Scheduler
from miniredis.engine_commands.client_commands import group as client_commands
from miniredis.engine_commands.connection import group as connection
from miniredis.resp.errors import ReplyError
from miniredis.testing.memory import MemoryServer

from cluster.harness import formed, nodes_of


def test_a_large_random_reply_reaches_a_client_with_no_touch(client):
    client.call(b"SADD", b"s", b"a", b"b")
    client.call(b"CLIENT", b"NO-TOUCH", b"ON")
    assert client.call(b"SRANDMEMBER", b"s", b"-300000").count(b"\r\n") == 1 + 2 * 300_000
    assert client.call(b"PING") == b"+PONG\r\n"


def test_acl_check_cmd_in_a_script_does_not_write_to_the_acl_log(server, client):
    client.call(b"ACL", b"SETUSER", b"few", b"on", b"nopass", b"~*", b"+eval", b"+get")
    few = server.connect()
    few.call(b"AUTH", b"few", b"x")
    script = b"return {redis.acl_check_cmd('get', 'k') and 1 or 0, redis.acl_check_cmd('set', 'k', 'v') and 1 or 0}"
    assert few.call(b"EVAL", script, b"0") == b"*2\r\n:1\r\n:0\r\n"
    assert client.call(b"ACL", b"LOG") == b"*0\r\n"


def test_clients_below_maxmemory_clients_are_not_evicted(server, client):
    assert client.call(b"CONFIG", b"SET", b"maxmemory-clients", b"100mb") == b"+OK\r\n"
    server.engine.client_limits.check_clients()
    assert client.call(b"PING") == b"+PONG\r\n"


def test_debug_htstats_key_describes_the_table_of_a_value():
    client = MemoryServer(config_with(enable_debug_command=b"yes")).connect()
    client.call(b"CONFIG", b"SET", b"hash-max-listpack-entries", b"1")
    client.call(b"HSET", b"h", b"a", b"1", b"b", b"2")
    assert b"number of elements: 2" in client.call(b"DEBUG", b"HTSTATS-KEY", b"h")


class Busy(Rule):
    """Replies as the server does while a script runs."""

    def apply(self, session: object, command: object, argv: list[bytes]) -> object:
        raise ReplyError(b"BUSY a script runs")


def test_shutdown_with_saving_is_refused_while_a_script_runs(server, client):
    server.engine.admission.rules[GATE_BUSY] = Busy()
    server.engine.admission.gates |= GATE_BUSY
    assert client.call(b"SHUTDOWN").startswith(b"-BUSY ")


def test_shutdown_can_reply_later_with_an_error(server, client):
    waiting: Deferred[object] = Deferred()
    server.engine.process.shutdown = lambda request: waiting
    assert client.call(b"SHUTDOWN", b"NOSAVE") == b""
    waiting.callback(ReplyError(b"ERR the stop was given up"))
    server.end_turn()
    assert client.received() == b"-ERR the stop was given up\r\n"


class TestFreeing:
    """Memory of deleted values is freed in time slices."""

    def setup_method(self) -> None:
        self.clock = Clock()
        self.ticks = 0
        time = TimeSource(lambda: 0, self.now_ns, self.clock.callLater, lambda seconds: None)
        self.scheduler = Scheduler(time, EngineLog(print), lambda: None)
        self.freeing = Freeing(self.scheduler, time)
        while DISCARDED.free(1 << 30):
            pass

    def now_ns(self) -> int:
        self.ticks += 1_000_000
        return self.ticks

    def fill(self, tables: int) -> None:
        for _ in range(tables):
            DISCARDED.add([object() for _ in range(100)], 100)

    def test_finish_returns_none_when_nothing_is_left_to_free(self) -> None:
        assert self.freeing.finish() is None

    def test_freeing_goes_on_in_time_slices_until_done(self) -> None:
        self.fill(50)
        waiting = self.freeing.finish()
        assert waiting is not None
        done: list[object] = []
        waiting.addCallback(done.append)
        turns = 0
        while not done:
            self.clock.advance(PAUSE_SECONDS)
            turns += 1
        assert turns > 10
        assert DISCARDED.pending == 0

    def test_stop_cancels_the_next_slice(self) -> None:
        self.fill(50)
        self.freeing.begin()
        self.scheduler.stop()
        assert self.clock.getDelayedCalls() == []
        self.scheduler.stop()


def test_idle_clients_are_checked_in_parts_and_all_within_a_second():
    server = MemoryServer(config_with(hz=b"5"))
    clients = [server.connect() for _ in range(2000)]
    limits = server.engine.client_limits
    assert clients[0].call(b"CONFIG", b"SET", b"timeout", b"10") == b"+OK\r\n"
    server.advance(11)
    left = []
    for _ in range(5):
        limits.check_clients()
        server.run_woken()
        left.append(sum(not client.is_closed for client in clients))
    assert left == [1599, 1198, 797, 396, 0]


def test_a_client_that_disconnects_between_two_rounds_is_skipped(server):
    clients = [server.connect() for _ in range(600)]
    limits = server.engine.client_limits
    assert clients[0].call(b"CONFIG", b"SET", b"timeout", b"10") == b"+OK\r\n"
    server.advance(11)
    said: list[str] = []
    server.engine.log.write = lambda level, text: said.append(text)
    limits.check_clients()
    clients[0].disconnect()
    for _ in range(2):
        limits.check_clients()
    assert said.count("Closing idle client") == 599


def test_rates_are_sampled_at_most_ten_times_a_second(server, client):
    for number in range(500):
        if number % 50 == 0:
            client.call(b"PING")
        server.engine.stats.sample_rates()
        server.advance(0.002)
    assert 8 < server.engine.stats.rates.commands.per_second() < 12


def test_rates_are_sampled_less_often_with_thousands_of_clients(server):
    clients = [server.connect() for _ in range(3000)]
    server.engine.stats.sample_rates()
    for _ in range(30):
        clients[0].call(b"PING")
    rates = []
    for _ in range(3):
        server.advance(0.125)
        server.engine.stats.sample_rates()
        rates.append(server.engine.stats.rates.commands.per_second())
    assert rates == [0, 0, 80]


def test_cluster_reset_empties_a_replica_that_has_no_files():
    replica = nodes_of(formed(1, 1))[1]
    replica.engine.keyspace.databases[0].set_key(b"last", b"copy")
    replica.engine.role.replication.link_up = False
    assert replica.call("CLUSTER", "RESET") == b"+OK\r\n"
    assert replica.engine.keyspace.total_keys() == 0


def test_copies_of_a_command_table_are_renamed_and_counted_separately():
    declared = CommandTable([client_commands, connection])
    one, other = declared.copy(), declared.copy()
    assert one.rename(b"PING", b"Knock")
    assert one.find([b"KNOCK"]).name == b"ping" and one.look_up([b"PING"]) is None
    assert other.find([b"PING"]).name == b"ping" and other.look_up([b"KNOCK"]) is None
    own = one.find([b"CLIENT", b"ID"])
    own.calls += 1
    assert one.find([b"CLIENT", b"ID"]) is own
    assert other.find([b"CLIENT", b"ID"]).calls == 0


def test_a_write_that_waits_for_a_held_key_is_dropped_if_its_client_was_killed(server):
    killed, staying = server.connect(), server.connect()
    server.engine.held_keys.hold(0, [b"k"])
    assert killed.call(b"INCRBY", b"k", b"10") == staying.call(b"INCR", b"k") == b""
    assert server.connect().call(b"CLIENT", b"KILL", b"ID", b"%d" % killed.session.id) == b":1\r\n"
    server.engine.held_keys.release(0, [b"k"])
    server.run_woken()
    assert staying.received() == b":1\r\n"


def test_blocked_clients_stay_ready_if_a_delivery_has_nobody_to_serve_them(server):
    engine, blocked = server.engine, server.connect()
    waiting = engine.clients.waiting
    blocked.call(b"BLPOP", b"k", b"0")
    waiting.key_changed(0, b"k")
    delivery = Delivery(engine.keyspace, waiting, engine.role, engine.timer, engine.time)
    delivery.deliver(blocked.session, [b"PING"], False)
    assert waiting.has_ready() and blocked.received() == b""


def test_servers_that_share_a_table_count_a_disabled_command_apart():
    group = CommandGroup("server")
    group.container("BOX", summary="Has a subcommand.")
    group.command("BOX OPEN", arity=2, flags="write", summary="Does nothing.")(lambda ctx, argv: None)
    source = CommandTable([group], copies=False)
    assert source.find([b"BOX", b"OPEN"]).flags & WRITE
    one, other = source.copy(), source.copy()
    assert one.rename(b"box", b"") and other.rename(b"box", b"")
    one.declared(b"box").calls += 1
    assert (one.declared(b"box").calls, other.declared(b"box").calls) == (1, 0)
