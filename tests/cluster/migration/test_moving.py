"""MIGRATE between servers in memory: moved keys, locks for writers, and errors."""

import pytest
from twisted.internet.defer import Deferred

from machines.engines import build_engine_quickly
from miniredis.cluster.migration.moving import (
    Listener,
    NotConnected,
    NotSent,
    Replies,
    Target,
    TargetLinks,
    keys_of_migrate,
)
from miniredis.modules.api import call_commands, server_of, sleep
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ReplyError
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules.servers import serving_code
from replication.world import Node, ServerNetwork

from cluster.harness import formed, nodes_of

OK = b"+OK\r\n"


class MemoryTarget(Target):
    """Replies when `links.answer` is called."""

    def __init__(self, links: MemoryLinks, client: MemoryClient) -> None:
        super().__init__()
        self.links = links
        self.client = client
        self.pending: tuple[list[list[bytes]], Deferred[Replies]] | None = None
        self.parser = ReplyParser()

    def ask(self, commands: list[list[bytes]], timeout_s: float) -> Deferred[Replies]:
        deferred: Deferred[Replies] = Deferred()
        self.pending = (commands, deferred)
        self.links.asked.append(self)
        return deferred

    def listen(self, listener: Listener) -> None:
        self.listener = listener
        self.client.on_output = self._hear
        self._hear()

    def ask_encoded(self, data: bytes, count: int, timeout_s: float) -> Deferred[Replies]:
        parser = ReplyParser()
        parser.feed(data)
        commands = list(iter(parser.next, NEEDS_MORE))
        assert len(commands) == count
        return self.ask(commands, timeout_s)

    def send_encoded(self, data: bytes) -> None:
        self.client.send(data)

    def set_reading(self, is_reading: bool) -> None:
        self.client.on_output = self._hear if is_reading else None
        if is_reading:
            self._hear()

    def _hear(self) -> None:
        """Pass on messages that the other server sends without a request."""
        self.parser.feed(self.client.received())
        while not self.client.is_closed and (word := self.parser.next()) is not NEEDS_MORE:
            self.listener.receive(word)
        if self.client.is_closed:
            self.listener.lost()

    def close(self) -> None:
        self.client.on_output = None
        self.client.disconnect()

    def answer(self) -> None:
        assert self.pending is not None
        commands, deferred = self.pending
        if self.client.is_closed:
            self.fail()
            return
        self.client.send(b"".join([encode_command(argv) for argv in commands]))
        self.parser.feed(self.client.received())
        # Anything after the replies belongs to `listen`.
        deferred.callback([self.reply_to(argv, self.parser.next()) for argv in commands])

    def reply_to(self, argv: list[bytes], reply: object) -> object:
        assert reply is not NEEDS_MORE
        return reply

    def fail(self) -> None:
        self.pending[1].errback(NotSent())


class MemoryLinks(TargetLinks):
    def __init__(self, remote: MemoryServer | None) -> None:
        self.remote = remote
        self.kind = MemoryTarget
        self.asked: list[MemoryTarget] = []
        self.kept: list[MemoryTarget] = []
        self.connected = 0

    def connect(self, host: bytes, port: int, timeout_s: float) -> Deferred[Target]:
        deferred: Deferred[Target] = Deferred()
        if self.remote is None:
            deferred.errback(NotConnected())
        elif self.kept:
            target = self.kept.pop()
            target.is_reused = True
            deferred.callback(target)
        else:
            self.connected += 1
            deferred.callback(self.kind(self, self.remote.connect()))
        return deferred

    def give_back(self, target: Target) -> None:
        assert isinstance(target, MemoryTarget)
        self.kept.append(target)

    def answer(self) -> None:
        self.asked.pop(0).answer()


class Pair:
    """Two servers; `call` runs a command on the one that MIGRATE moves keys from."""

    def __init__(self, server: MemoryServer | None = None) -> None:
        self.server = server or MemoryServer(build=build_engine_quickly)
        self.remote = MemoryServer(build=build_engine_quickly)
        self.links = MemoryLinks(self.remote)
        self.server.engine.parts.add(self.links)
        self.client = self.server.connect()
        self.there = self.remote.connect()

    def call(self, *words: bytes) -> bytes:
        return self.client.call(*words)

    def migrate(self, *rest: bytes, key: bytes = b"k") -> bytes:
        """Run MIGRATE and return its reply after the other server has answered."""
        assert self.call(b"MIGRATE", b"other", b"6379", key, b"0", b"1000", *rest) == b""
        self.answer()
        return self.client.received()

    def answer(self) -> None:
        self.links.answer()
        self.server.run_woken()


@pytest.fixture
def pair() -> Pair:
    return Pair()


def test_migrate_moves_a_key_with_its_expiry(pair: Pair) -> None:
    pair.call(b"RPUSH", b"k", b"a", b"b")
    pair.call(b"PEXPIRE", b"k", b"5000")
    assert pair.migrate() == OK
    assert pair.call(b"EXISTS", b"k") == b":0\r\n"
    assert pair.there.call(b"LRANGE", b"k", b"0", b"-1") == b"*2\r\n$1\r\na\r\n$1\r\nb\r\n"
    assert pair.there.call(b"PTTL", b"k") == b":5000\r\n"


def test_migrate_keys_moves_several_keys_over_one_connection(pair: Pair) -> None:
    for key in (b"a", b"b"):
        pair.call(b"SET", key, b"v")
    assert pair.migrate(b"KEYS", b"a", b"missing", b"b", b"a", key=b"") == OK
    pair.call(b"SET", b"c", b"v")
    assert pair.migrate(key=b"c") == OK
    assert pair.there.call(b"DBSIZE") == b":3\r\n"
    assert pair.call(b"DBSIZE") == b":0\r\n"
    assert pair.links.connected == 1


def test_migrate_in_a_cluster_keeps_the_protection_from_eviction(pair: Pair) -> None:
    pair.server.engine.role.mode = b"cluster"
    pair.call(b"SET", b"k", b"v")
    pair.call(b"BLESS", b"SET", b"k", b"NO-EVICT")
    assert pair.migrate() == OK
    assert b"NO-EVICT" in pair.there.call(b"BLESS", b"GET", b"k")


@pytest.mark.parametrize("policy", [b"noeviction", b"allkeys-lru"])
def test_a_protected_key_stays_if_it_fills_the_target(pair: Pair, policy: bytes) -> None:
    pair.server.engine.role.mode = b"cluster"
    pair.there.call(b"CONFIG", b"SET", b"maxmemory", b"50000", b"maxmemory-policy", policy)
    pair.call(b"SET", b"k", b"v" * 60_000)
    pair.call(b"BLESS", b"SET", b"k", b"NO-EVICT")
    assert pair.migrate().startswith(b"-")
    assert pair.call(b"EXISTS", b"k") == b":1\r\n"


def test_a_protected_key_that_expires_on_its_way_is_no_error(pair: Pair) -> None:
    pair.server.engine.role.mode = b"cluster"
    pair.call(b"SET", b"k", b"v", b"PX", b"5")
    pair.call(b"BLESS", b"SET", b"k", b"NO-EVICT")
    assert pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000") == b""
    pair.server.advance(0.005)
    gone = ReplyError(b"ERR no such key")
    pair.links.asked[0].reply_to = lambda argv, reply: gone if argv[0] == b"BLESS" else reply
    pair.answer()
    assert pair.client.received() == OK


def test_migrate_copy_keeps_the_key(pair: Pair) -> None:
    pair.call(b"SET", b"k", b"v")
    assert pair.migrate(b"COPY") == OK
    assert pair.call(b"GET", b"k") == b"$1\r\nv\r\n"
    assert pair.migrate(b"COPY").startswith(b"-ERR Target instance replied with error: BUSYKEY")
    assert pair.migrate(b"COPY", b"REPLACE") == OK


def test_migrate_auth_sends_the_password(pair: Pair) -> None:
    pair.remote.engine.config.assign("requirepass", b"secret")
    pair.call(b"SET", b"k", b"v")
    assert pair.migrate(b"AUTH", b"wrong").startswith(b"-ERR Target instance replied with error: WRONGPASS")
    assert pair.call(b"EXISTS", b"k") == b":1\r\n"
    assert pair.migrate(b"AUTH2", b"default", b"secret") == OK


def test_writes_to_a_migrating_key_wait_and_other_commands_do_not(pair: Pair) -> None:
    pair.call(b"SET", b"k", b"v")
    other = pair.server.connect()
    gone = pair.server.connect()
    assert pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000") == b""
    assert other.call(b"GET", b"k") == b"$1\r\nv\r\n"
    assert other.call(b"SET", b"another", b"v") == OK
    assert other.call(b"APPEND", b"k", b"w") == b""
    assert gone.call(b"APPEND", b"k", b"x") == b""
    gone.disconnect()
    transaction = pair.server.connect()
    transaction.call(b"MULTI")
    transaction.call(b"APPEND", b"k", b"y")
    assert transaction.call(b"EXEC") == b""
    pair.answer()
    assert pair.client.received() == OK
    assert other.received() == b":1\r\n"
    assert transaction.received() == b"*1\r\n:3\r\n"  # the write of the client that has left runs too
    assert pair.there.call(b"GET", b"k") == b"$1\r\nv\r\n"


@pytest.mark.parametrize(
    ("before", "write"),
    [
        ([], b"EVAL return(redis.call('RPUSH','k','new')) 0"),
        ([b"MULTI", b"EVAL return(redis.call('RPUSH','k','new')) 1 other"], b"EXEC"),
        ([b"SELECT 1", b"RPUSH k new"], b"SWAPDB 0 1"),
        ([b"SELECT 1", b"RPUSH k new"], b"MOVE k 0"),
        ([b"SELECT 1", b"RPUSH other new"], b"COPY other k DB 0 REPLACE"),
        ([b"SELECT 1", b"MULTI", b"SELECT 0", b"RPUSH k new"], b"EXEC"),
        ([], b"RPUSH near new"),
        ([], b"RPUSH far new"),
    ],
)
def test_an_indirect_write_to_a_migrating_key_is_not_lost(pair: Pair, before: list[bytes], write: bytes) -> None:
    pair.call(b"RPUSH", b"k", b"old")
    writer, near, far = (pair.server.connect() for _ in range(3))
    near.call(b"BRPOPLPUSH", b"near", b"k", b"0")
    far.call(b"BRPOPLPUSH", b"far", b"near", b"0")
    for line in before:
        writer.call(*line.split())
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    writer.call(*write.split())
    pair.answer()
    assert pair.client.received() == OK
    assert pair.call(b"LRANGE", b"k", b"0", b"-1") == encode_command([b"new"])
    assert pair.there.call(b"LRANGE", b"k", b"0", b"-1") == encode_command([b"old"])


def push(ctx, argv=()):
    return call_commands(ctx, [[b"RPUSH", b"k", b"new"]])


async def push_after_a_wait(ctx, argv):
    await sleep(ctx, 0.1)
    return push(ctx)


def push_by_a_timer(ctx, argv):
    server_of(ctx, "own").call_every(0.1, lambda ctx: ctx.db.put(b"k", b"new"))


@pytest.mark.parametrize(
    ("code", "before", "during"),
    [
        (push, b"", b"OWN other\n"),
        (push, b"MULTI\nOWN other\n", b"EXEC\n"),
        (push_after_a_wait, b"OWN other\n", b""),
        (push_by_a_timer, b"OWN other\n", b""),
    ],
)
def test_a_write_of_a_module_to_an_undeclared_migrating_key_is_not_lost(code, before: bytes, during: bytes) -> None:
    server, writer = serving_code(own=code)
    pair = Pair(server)
    pair.call(b"RPUSH", b"k", b"old")
    writer.send(before)
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    writer.send(during)
    server.advance(0.15)
    pair.links.answer()
    server.advance(0.02)
    assert pair.client.received() == OK
    assert pair.call(b"EXISTS", b"k") == b":1\r\n"


def test_timers_that_wait_for_migrate_keep_their_order_can_be_cancelled_and_do_not_starve() -> None:
    timers, calls = [], []

    def later(ctx, argv):
        timers.append(server_of(ctx, "own").call_later(0.05, lambda ctx: calls.append(argv[1])))

    server, second = serving_code(later=later)
    pair = Pair(server)
    second.send(b"MSET k v l v\nLATER a\nLATER b\nLATER c\n")
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    server.advance(0.1)
    second.call(b"MIGRATE", b"other", b"6379", b"l", b"0", b"1000")
    timers[1].cancel()
    pair.links.answer()
    assert calls == [b"a", b"c"]
    pair.server.run_woken()
    assert len(pair.links.asked) == 1


@pytest.mark.parametrize(
    ("before", "during"),
    [
        (
            b"TS.CREATE k\nTS.ADD raw 1 5\nTS.CREATERULE raw k AGGREGATION sum 10\nTS.ADD raw 2 5\n",
            b"TS.ADD raw 20 1\n",
        ),
        (
            b"XADD k 1 f v\nXGROUP CREATE k g 0\nXREADGROUP GROUP g a STREAMS k >\n"
            b"XREADGROUP GROUP g b BLOCK 0 CLAIM 100 STREAMS k >\n",
            b"",
        ),
    ],
    ids=["compaction", "claim"],
)
def test_rules_and_blocked_claims_do_not_change_a_migrating_key(pair: Pair, before: bytes, during: bytes) -> None:
    writer, reader = pair.server.connect(), pair.server.connect()
    writer.send(before)
    assert b"-ERR" not in writer.received()
    sent = reader.call(b"DUMP", b"k")
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    writer.send(during)
    pair.server.advance(0.2)
    assert reader.call(b"DUMP", b"k") == sent
    pair.links.asked.pop().fail()
    pair.server.advance(0.2)
    assert reader.call(b"DUMP", b"k") != sent


def test_overlapping_migrations_do_not_starve_a_script(pair: Pair) -> None:
    pair.call(b"MSET", b"k", b"v", b"l", b"v")
    script, second = pair.server.connect(), pair.server.connect()
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    assert script.call(b"EVAL_RO", b"return 1", b"0") == b":1\r\n"
    assert script.call(b"EVAL", b"return 1", b"0") == b""
    second.call(b"MIGRATE", b"other", b"6379", b"l", b"0", b"1000")
    for client, reply in ((script, b":1\r\n"), (second, OK)):
        pair.answer()
        assert client.received() == reply


@pytest.mark.parametrize("write", [b"SET k v", b"HSETEX k EX 100 FIELDS 1 f v"])
@pytest.mark.parametrize("rest", [b"99 1000", b"0 1000 AUTH2 nobody wrong"])
def test_a_refused_database_or_login_keeps_the_key_and_ends_the_connection(
    pair: Pair, write: bytes, rest: bytes
) -> None:
    pair.call(*write.split())
    pair.call(b"MIGRATE", b"other", b"6379", b"k", *rest.split())
    target = pair.links.asked.pop()
    target.answer()
    pair.server.run_woken()
    assert pair.client.received().startswith(b"-ERR Target instance replied with error")
    assert pair.call(b"EXISTS", b"k") == b":1\r\n"
    assert b"connected_clients:1\r\n" in pair.there.call(b"INFO", b"clients")


def test_the_connection_is_reused_after_a_refused_key(pair: Pair) -> None:
    pair.call(b"SET", b"k", b"v")
    pair.there.call(b"SET", b"k", b"w")
    assert b"BUSYKEY" in pair.migrate()
    assert pair.migrate(b"REPLACE") == OK
    assert pair.links.connected == 1


def test_migrate_without_a_password_does_not_use_an_earlier_login(pair: Pair) -> None:
    pair.there.call(b"ACL", b"SETUSER", b"mover", b"on", b">secret", b"+@all", b"~k")
    pair.call(b"MSET", b"k", b"v", b"l", b"v")
    assert pair.migrate(b"AUTH2", b"mover", b"secret") == OK
    assert pair.migrate(key=b"l") == OK


def test_a_key_locked_twice_is_free_after_both_releases(pair: Pair) -> None:
    pair.call(b"MSET", b"k", b"v", b"l", b"v")
    second, writer = pair.server.connect(), pair.server.connect()
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000", b"COPY")
    second.call(b"MIGRATE", b"other", b"6379", b"", b"0", b"1000", b"COPY", b"REPLACE", b"KEYS", b"l")
    held = pair.server.engine.held_keys
    held.hold(0, [b"k"])
    writer.call(b"APPEND", b"k", b"w")
    pair.answer()
    assert writer.received() == b""
    held.release(0, [b"k"])
    pair.server.run_woken()
    assert writer.received() == b":2\r\n"
    pair.links.answer()


def test_migrate_of_a_locked_key_waits_for_the_migration_before_it(pair: Pair) -> None:
    pair.call(b"SET", b"k", b"v")
    second = pair.server.connect()
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    assert second.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000") == b""
    pair.answer()
    assert second.received() == b"+NOKEY\r\n"
    pair.call(b"SET", b"k", b"v")
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000", b"COPY", b"REPLACE")
    second.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000", b"COPY", b"REPLACE")
    pair.answer()
    pair.answer()
    assert second.received() == OK


def test_migrate_to_an_unreachable_server_keeps_the_key(pair: Pair) -> None:
    pair.links.remote = None
    pair.call(b"SET", b"k", b"v")
    error = b"-IOERR error or timeout connecting to the client\r\n"
    assert pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"0") == error
    assert pair.call(b"APPEND", b"k", b"w") == b":2\r\n"


def test_migrate_keeps_the_key_when_the_connection_is_lost(pair: Pair) -> None:
    pair.call(b"SET", b"k", b"v")
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    pair.links.asked.pop().fail()
    pair.server.run_woken()
    assert pair.client.received() == b"-IOERR error or timeout reading to target instance\r\n"
    assert pair.call(b"EXISTS", b"k") == b":1\r\n"


def test_migrate_replaces_a_broken_idle_connection(pair: Pair) -> None:
    pair.call(b"MSET", b"k", b"v", b"l", b"v")
    pair.migrate(key=b"l")
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    pair.links.asked.pop().fail()
    pair.answer()
    assert pair.client.received() == OK
    assert pair.links.connected == 2


def test_migrate_does_not_repeat_a_request_that_timed_out(pair: Pair) -> None:
    """The other server may have stored the key: a second RESTORE would find it there."""
    pair.call(b"MSET", b"k", b"v", b"l", b"v")
    pair.migrate(key=b"l")
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    target = pair.links.asked.pop()
    target.has_timed_out = True
    target.fail()
    pair.server.run_woken()
    assert pair.client.received() == b"-IOERR error or timeout reading to target instance\r\n"
    assert pair.links.connected == 1


def test_a_key_that_expires_before_a_retry_is_not_sent_again(pair: Pair) -> None:
    pair.call(b"MSET", b"k", b"v", b"l", b"v")
    pair.migrate(key=b"l")
    pair.call(b"PEXPIRE", b"k", b"50")
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    pair.server.advance(0.1)
    pair.links.asked.pop().fail()
    pair.answer()
    assert pair.client.received() == OK
    assert pair.there.call(b"EXISTS", b"k") == b":0\r\n"


def test_migrate_refuses_invalid_arguments(pair: Pair) -> None:
    pair.call(b"SET", b"k", b"v")
    head = (b"MIGRATE", b"other", b"6379", b"k", b"0", b"1000")
    assert pair.call(*head, b"FOO") == b"-ERR syntax error\r\n"
    assert pair.call(*head, b"AUTH") == b"-ERR syntax error\r\n"
    assert pair.call(*head, b"KEYS", b"k").startswith(b"-ERR When using MIGRATE KEYS option")
    assert pair.call(*head[:5], b"x").startswith(b"-ERR value is not an integer")
    assert pair.call(*head[:3], b"missing", b"0", b"10") == b"+NOKEY\r\n"
    pair.server.engine.parts.remove(TargetLinks)
    assert pair.call(*head).startswith(b"-ERR this server cannot connect")
    pair.server.engine.parts.add(pair.links)
    pair.call(b"MULTI")
    pair.call(*head)
    assert pair.call(b"EXEC").startswith(b"*1\r\n-ERR MIGRATE waits")


def test_key_positions_of_migrate() -> None:
    words = b"MIGRATE h 1 k 0 10 COPY AUTH KEYS REPLACE".split()
    assert keys_of_migrate(words) == [3]
    words = [*b"MIGRATE h 1".split(), b"", *b"0 10 COPY AUTH KEYS AUTH2 KEYS KEYS KEYS a b".split()]
    assert keys_of_migrate(words) == [13, 14]
    assert keys_of_migrate(words[:6]) == [3], "without KEYS the empty text is a key"
    words[3] = b"k"
    assert keys_of_migrate(words) == [], "MIGRATE refuses a key beside KEYS"


def test_migrate_within_a_cluster_moves_the_keys_of_a_migrating_slot() -> None:
    first, second, _ = nodes_of(formed(3))
    links = MemoryLinks(second.server)
    first.engine.parts.add(links)
    key = b"{06S}k"
    first.call("SET", key, "v")
    second.call("CLUSTER", "SETSLOT", 0, "IMPORTING", first.id)
    first.call("CLUSTER", "SETSLOT", 0, "MIGRATING", second.id)
    refused = first.call("CLUSTER", "SETSLOT", 0, "NODE", second.id)
    assert refused.startswith(b"-ERR Can't assign hashslot 0 to a different node while I still hold keys")
    writer = first.server.connect()
    first.call("MIGRATE", "127.0.0.1", second.port, key, 0, 1000)
    assert writer.call(b"APPEND", key, b"w") == b""
    links.answer()
    first.server.run_woken()
    assert first.client.received() == OK
    assert writer.received() == b"-ASK 0 127.0.0.1:7002\r\n"
    assert second.call("CLUSTER", "SETSLOT", 0, "NODE", second.id) == OK
    assert first.call("CLUSTER", "SETSLOT", 0, "NODE", second.id) == OK
    first.joined.run(1)
    assert second.call("GET", key) == b"$1\r\nv\r\n"
    assert second.view.myself.config_epoch == 4
    assert first.call("GET", key) == b"-MOVED 0 127.0.0.1:7002\r\n"


# -- a primary that hands over or stops


def migrating_primary() -> tuple[ServerNetwork, Pair, Node, Node]:
    world = ServerNetwork()
    primary = world.add(7001).start()
    replica = world.add_replica(primary, 7002)
    world.run(1.2)
    pair = Pair(primary)
    pair.call(b"SET", b"k", b"v")
    pair.call(b"MIGRATE", b"other", b"6379", b"k", b"0", b"9000")
    return world, pair, primary, replica


@pytest.mark.parametrize("delay_s", [0, 1.5])
def test_failover_waits_until_the_replica_has_the_deletion_of_migrate(delay_s: float) -> None:
    world, pair, primary, replica = migrating_primary()
    assert primary.call("FAILOVER") == OK
    world.run(delay_s)
    pair.links.answer()
    primary.run_woken()
    world.run_until(lambda: replica.info("role") == "master" and primary.is_in_step())
    assert (pair.client.received(), replica.call("EXISTS", "k")) == (OK, b":0\r\n")
    assert replica.info("sync_full", "stats") == "0"


def test_a_failover_that_times_out_during_migrate_leaves_a_working_primary() -> None:
    world, pair, primary, _ = migrating_primary()
    primary.call("FAILOVER", "TIMEOUT", 200)
    world.run(0.5)
    pair.links.answer()
    assert primary.call("SET", "k", "w") == OK
    assert not primary.replication.primary.is_paused


def test_a_shutdown_waits_until_the_replica_has_the_deletion_of_migrate() -> None:
    world, pair, primary, replica = migrating_primary()
    at_the_end = []
    assert primary.replication.shutdown_wait.begin(9000, lambda: at_the_end.append(replica.call("EXISTS", "k")))
    world.run(1.5)
    pair.links.answer()
    world.run(0.2)
    assert at_the_end == [b":0\r\n"]


# -- formats of older targets


class OldServer(MemoryServer):
    """Announces itself as an older server and records the payloads it receives."""

    def __init__(self, info: bytes, hello: bytes = b"-ERR unknown command 'HELLO'\r\n") -> None:
        super().__init__()
        self.told = {b"INFO": info, b"HELLO": hello}
        self.payloads: list[bytes] = []


class OldTarget(MemoryTarget):
    def answer(self) -> None:
        assert self.pending is not None
        server = self.links.remote
        assert isinstance(server, OldServer)
        commands, deferred = self.pending
        parser = ReplyParser()
        for argv in commands:
            if argv[0] == b"RESTORE":
                server.payloads.append(argv[3])
            parser.feed(server.told.get(argv[0], OK))
        replies: list[object] = []
        while (reply := parser.next()) is not NEEDS_MORE:
            replies.append(reply)
        deferred.callback(replies)


def told(text: bytes) -> bytes:
    return b"$%d\r\n%b\r\n" % (len(text), text)


DENIED = b"-NOPERM this user has no permissions\r\n"
HELLO = b"*4\r\n$6\r\nserver\r\n$%d\r\n%b\r\n$7\r\nversion\r\n$5\r\n%b\r\n"


@pytest.mark.parametrize(
    ("info", "hello", "version", "code"),
    [
        (told(b"# Server\r\nredis_version:7.4.1\r\n"), DENIED, 12, 24),
        (told(b"redis_version:8.12.0\r\n"), DENIED, 17, 24),
        (told(b"redis_version:7.2.4\r\nvalkey_version:9.1.0\r\n"), DENIED, 80, 22),
        (told(b"redis_version:7.2.4\r\nminiredis_version:0.1\r\n"), DENIED, 12, 24),
        (DENIED, HELLO % (6, b"valkey", b"9.0.1"), 80, 22),
        (DENIED, HELLO % (5, b"redis", b"8.2.1"), 12, 24),
        (DENIED, DENIED, 12, 24),
    ],
)
def test_hashes_with_field_expiries_are_sent_in_the_format_of_the_target(
    pair: Pair, info: bytes, hello: bytes, version: int, code: int
) -> None:
    pair.links.kind = OldTarget
    server = OldServer(info, hello)
    pair.links.remote = server
    for key in (b"k", b"other"):
        pair.call(b"HSET", key, b"f", b"v")
        pair.call(b"HPEXPIRE", key, b"100000", b"FIELDS", b"1", b"f")
    assert pair.migrate() == b""
    pair.answer()
    assert pair.client.received() == OK
    assert pair.migrate(key=b"other") == OK  # the version is known from the first migration
    assert [payload[0] for payload in server.payloads] == [code, code]
    assert [payload[-10] for payload in server.payloads] == [version, version]


@pytest.mark.parametrize("version", [b"redis_version:7.0.15\r\n", b"redis_version:7.2.4\r\nvalkey_version:8.1.0\r\n"])
def test_migrate_sends_nothing_when_the_target_cannot_store_a_value(pair: Pair, version: bytes) -> None:
    pair.links.kind = OldTarget
    server = OldServer(told(version))
    pair.links.remote = server
    pair.call(b"SET", b"plain", b"v")
    pair.call(b"HSET", b"k", b"f", b"v")
    pair.call(b"HPEXPIRE", b"k", b"100000", b"FIELDS", b"1", b"f")
    reply = pair.migrate(b"KEYS", b"plain", b"k", key=b"")
    assert reply.startswith(b"-ERR Target instance cannot take a key: Redis 7.") and b"this hash: 'k'" in reply
    assert server.payloads == []
    assert pair.call(b"EXISTS", b"k", b"plain") == b":2\r\n"
