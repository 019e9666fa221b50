"""Whether a command succeeds, is refused or fails halfway, a replay of what it logged gives the data in memory."""

import sys
from collections.abc import Callable
from pathlib import Path
from random import Random

import pytest

from config.building import config_with
from dispatch.extreme_writes import SETUP, Calls, Words
from miniredis.commands.context import Context
from miniredis.commands.declaration import WRITE, CommandGroup
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.datatypes.table import UnavailableValue
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.failed_writes import DEFECT, NO_MEMORY
from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.dispatch.registry import with_subcommands
from miniredis.formats.aof import encode_command
from miniredis.formats.dialects import Dialect
from miniredis.modules.api import Module, ModuleServer
from miniredis.replication.stream import PrimaryStream
from miniredis.resp.errors import ReplyError
from miniredis.testing.memory import MemoryServer
from persistence.harness import DiskServer
from replication.world import ServerNetwork

#: MIGRATE connects to the address in its arguments.
NOT_CALLED = (b"migrate",)
CALLS_A_COMMAND = 12


class Pair:
    """A server, and a replica that gets its log."""

    def __init__(self) -> None:
        self.primary, self.replica = (self._server() for _ in range(2))
        self.client = self.primary.connect()
        self.client.session.context.may_block = False
        self._reader = self.replica.connect()
        self._log = LogBuffer()
        self.primary.engine.delivery.log_sinks.append(self._log)
        self.primary.engine.delivery.refresh_listening()
        self.resyncs = 0
        self.primary.engine.storage.on_unlogged_change.append(self._count_resync)
        engine = self.replica.engine
        engine.role.is_replica = True
        self.stream = PrimaryStream(
            engine, engine.connect(ClientConnection()), 0, lambda data: None, lambda *request: None
        )

    @staticmethod
    def _server() -> MemoryServer:
        return MemoryServer(config_with(enable_debug_command=b"yes", proto_max_bulk_len=b"1mb", databases=b"2"))

    def _count_resync(self) -> None:
        self.resyncs += 1

    def call(self, text: str) -> bytes:
        return self.client.call(*text.encode().split())

    def difference(self) -> str:
        """Replay the log; empty if the replica has the same data then."""
        self.stream.feed(self._log.take())
        while self.stream.proceed(1000):
            pass
        if self.stream.failure:
            return self.stream.failure
        for question in ((b"DEBUG", b"DIGEST"), (b"FT._LIST",)):
            if self.client.call(*question) != self._reader.call(*question):
                return f"{question} differs"
        return ""

    def add_command(self, code: Callable[[Context, Words], object], **options: str) -> None:
        """Add the command BREAK, to the primary only."""
        group = CommandGroup("module")
        group.command("BREAK", arity=-1, summary="Fails.", **{"flags": "write", "keys": CHANGE_KEY, **options})(code)
        self.primary.engine.commands.add_module_command(group.commands[0], b"test")


@pytest.fixture
def pair() -> Pair:
    return Pair()


def walk(pair: Pair, seed: int, calls: int) -> list[str]:
    """Call each write command; return what went wrong."""
    generator = Calls(Random(seed))
    problems: list[str] = []
    for command in with_subcommands(pair.primary.engine.commands.every()):
        if not command.flags & WRITE or command.name in NOT_CALLED:
            continue
        name = command.full_name.decode().upper().replace("|", " ")
        drawn = [generator.draw(name, command.syntax) for _ in range(calls)]
        used = {word[:-1] for words in drawn for word in words if word.endswith((b"1", b"2"))}
        used |= {b"inde"} if name.startswith("FT.") else {b"target"} if name.startswith("TS.") else set()
        setup = [words for words in SETUP if any(word[:-1] in used for word in words[1:3] if len(word) > 3)]
        for words in [[b"FLUSHALL"], *setup, *drawn]:
            if b"internal error" in pair.client.call(*words):
                problems.append(f"{words}: {pair.primary.logged[-1][1][-300:]}")
        if difference := pair.difference():
            problems.append(f"{difference}: {drawn}")
            if pair.stream.failure:
                break
    return problems


@pytest.mark.medium
@pytest.mark.parametrize("seed", [1, 2])
def test_every_write_command_logs_what_it_did_with_extreme_values(pair: Pair, seed: int) -> None:
    assert walk(pair, seed, CALLS_A_COMMAND) == []


def test_a_bucket_whose_deviation_overflows_is_nan(pair: Pair) -> None:
    for line in ("TS.CREATE a", "TS.CREATE b", "TS.CREATERULE a b AGGREGATION std.p 10", "TS.ADD a 1 1e200"):
        pair.call(line)
    assert pair.call("TS.ADD a 15 1") == b":15\r\n"
    assert b"nan" in pair.call("TS.RANGE b - +").lower()
    assert pair.difference() == ""


def test_a_command_that_is_refused_halfway_does_not_stop_a_replica(pair: Pair) -> None:
    pair.call("JSON.SET k $ [1,1e308]")
    assert pair.call("JSON.NUMMULTBY k $[*] 10").startswith(b"-")
    assert pair.difference() == "" and pair.stream.failed_commands == 0
    # By the earlier rules, the changes before the error stay, and the command itself is sent.
    pair.stream.session.dialect = Dialect.EARLIER
    pair.stream.feed(encode_command(b"JSON.NUMMULTBY k $[*] 10".split()))
    pair.stream.proceed(1)
    assert not pair.stream.failure and pair.stream.failed_commands == 0
    assert pair.replica.connect().call(b"JSON.GET", b"k") == b"$10\r\n[10,1e308]\r\n"


@pytest.mark.parametrize("line", ["TS.INFO a", "TS.DEL a 100 200", "TS.DELETERULE a b", "TS.DELETERULE a other"])
def test_a_rule_whose_target_is_away_ends_everywhere_or_nowhere(pair: Pair, line: str) -> None:
    rule = ("TS.ADD a 1 1", "TS.CREATE b", "TS.CREATERULE a b AGGREGATION sum 10", "TS.ADD a 2 1")
    for each in (*rule, "RENAME b away", line, "RENAME away b", "TS.ADD a 15 1"):
        pair.call(each)
    assert pair.difference() == ""


def test_a_refused_sample_does_not_end_a_rule_only_on_the_primary(pair: Pair) -> None:
    for each in ("TS.ADD a 1 1", "TS.CREATE b", "TS.CREATERULE a b AGGREGATION sum 10", "DEL b", "TS.ADD a 1 1"):
        pair.call(each)
    assert pair.difference() == ""


def test_compacting_a_cuckoo_filter_is_replicated(pair: Pair) -> None:
    for line in ("CF.RESERVE k 4", "CF.INSERT k ITEMS " + " ".join(map(str, range(40))), "CF.DEL k 0", "CF.COMPACT k"):
        pair.call(line)
    assert pair.difference() == ""


def test_a_client_does_not_compact_the_filter_of_a_replica(pair: Pair) -> None:
    for line in ("CF.RESERVE k 4", "CF.INSERT k ITEMS " + " ".join(map(str, range(40))), "CF.DEL k 0"):
        pair.call(line)
    pair.primary.engine.role.is_replica = True
    pair.call("CF.COMPACT k")
    assert pair.difference() == ""


@pytest.mark.parametrize(
    ("before", "line"),
    [
        ("HSET k a 1; HIMPORT PREPARE row f", "HIMPORT SET k row 1"),
        ("SET k 1; SADD s a b", "SORT s BY w* ALPHA STORE k"),
        ('JSON.SET k $ {"":[1]}', "JSON.NUMMULTBY k $..[?(@>0)] 10"),
        ("SET k old; SELECT 1; SET k new", "MOVE k 0 REPLACE"),
    ],
)
def test_a_key_that_is_replayed_as_a_new_one_stays_protected(pair: Pair, before: str, line: str) -> None:
    for each in (*before.split("; "), "BLESS SET k NO-EVICT", line):
        pair.call(each)
    assert pair.difference() == ""
    assert pair.stream.engine.keyspace.databases[0].kept.contains(b"k")


def failing_after(pair: Pair, line: str, problem: Exception) -> Callable[[Context, Words], object]:
    """Code that does what a command does, forgets to log it, and fails."""

    def code(ctx: Context, argv: Words) -> object:
        words = line.encode().split()
        dirty = ctx.effects.dirty
        pair.primary.engine.commands.find(words).run(ctx, words)
        ctx.effects.dirty = dirty
        ctx.effects.record.clear_commands()
        raise problem

    return code


@pytest.mark.parametrize("problem", [ZeroDivisionError(), ValueError("math domain error")])
@pytest.mark.parametrize("wrapping", ["%", "MULTI;SET a 1;%;EXEC", "EVAL redis.pcall('BREAK',KEYS[1]) 1 k"])
@pytest.mark.parametrize(
    ("before", "change"),
    [
        ("PING", "RPUSH k a"),
        ("SET k v", "DEL k"),
        ("SET k v EX 100;BLESS SET k NO-EVICT", "APPEND k w"),
        ("HSETEX k EX 100 FIELDS 1 f v", "HSET k g w"),
        ("TS.CREATE k;TS.CREATE sum;TS.CREATERULE k sum AGGREGATION sum 10;TS.ADD k 1 1", "TS.ADD k 15 1"),
    ],
)
def test_the_keys_of_a_command_that_fails_after_a_change_are_replayed(
    pair: Pair, before: str, change: str, wrapping: str, problem: Exception
) -> None:
    pair.add_command(failing_after(pair, change, problem))
    for line in f"{before};{wrapping}".replace("%", "BREAK k").split(";"):
        pair.call(line)
    assert pair.difference() == "" and pair.resyncs == 0
    assert pair.replica.engine.keyspace.databases[0].kept.size() == ("BLESS" in before)


def test_a_defect_counts_as_a_change_and_leaves_no_empty_collection() -> None:
    def empty_and_fail(ctx: Context, argv: Words) -> object:
        ctx.db.table.get(b"k").pop_left()
        raise KeyError

    pair = Pair()
    pair.add_command(empty_and_fail)
    for line in ("RPUSH k a", "WATCH k", "BREAK k", "MULTI"):
        pair.call(line)
    assert pair.call("EXEC") == b"*-1\r\n"
    assert pair.call("EXISTS k") == b":0\r\n" and pair.difference() == ""


def test_a_defect_without_a_log_keeps_the_value(pair) -> None:
    pair.primary.engine.delivery.log_sinks.clear()
    pair.primary.engine.delivery.refresh_listening()
    pair.add_command(failing_after(pair, "SET k v", KeyError()))
    assert b"internal error" in pair.call("BREAK k") and pair.call("GET k") == b"$1\r\nv\r\n"


def test_a_defect_of_a_command_that_only_reads_logs_nothing(pair) -> None:
    pair.add_command(failing_after(pair, "GET k", KeyError()), flags="readonly")
    pair.call("BREAK k")
    assert pair.primary.engine.effects.dirty == 0 and pair.resyncs == 0


def test_a_defect_while_a_blocked_client_is_served_is_replayed(pair) -> None:
    serve = failing_after(pair, "LPOP k", KeyError())
    pair.add_command(lambda ctx, argv: ctx.wait_for_keys([b"k"], 0, lambda ctx, key: serve(ctx, [key]), None))
    waiting = pair.primary.connect()
    waiting.call(b"BREAK", b"k")
    pair.call("RPUSH k a b")
    assert pair.call("LLEN k") == b":1\r\n" and pair.difference() == ""


@pytest.mark.parametrize("reason", ["no keys", "too large", "cannot be saved"])
def test_all_data_is_sent_again_if_the_keys_cannot_describe_the_change(reason: str) -> None:
    def code(ctx: Context, argv: Words) -> object:
        ctx.db.put(b"k", Random(0).randbytes(2000) if reason == "too large" else object())
        raise KeyError

    pair = Pair()
    pair.primary.engine.clients.max_bulk = 1000
    pair.add_command(code, **({"keys": ""} if reason == "no keys" else {}))
    pair.call("BREAK k")
    assert pair.resyncs == 1


@pytest.mark.interpreted
def test_a_failed_command_whose_value_the_disk_does_not_give_ends_the_server(pair: Pair) -> None:
    def unavailable(value: object) -> None:
        raise UnavailableValue(b"ERR the value cannot be read")

    reasons: list[str] = []
    pair.primary.engine.process.on_fatal = reasons.append
    pair.primary.engine.keyspace.values.codec = unavailable
    pair.add_command(failing_after(pair, "RPUSH k a", KeyError()))
    assert pair.call("BREAK k") == b"" and reasons == [DEFECT] and pair.resyncs == 0 and pair._log.is_empty()


def test_a_change_that_was_not_logged_leads_to_a_full_sync_and_a_rewrite(tmp_path: Path) -> None:
    world = ServerNetwork()
    primary, replica = world.add(7001).start(), world.add(7002).start()
    replica.follow(primary)
    world.run_until(replica.is_in_step)
    stored = DiskServer(tmp_path, appendonly="yes").load()
    for server in (primary, stored):
        server.engine.keyspace.databases[0].put(b"k", b"v")
        for listener in server.engine.storage.on_unlogged_change:
            listener()
    world.run_until(lambda: replica.call("EXISTS", "k") == b":1\r\n")
    stored.poll()
    stored.wait_for_child()
    assert stored.persistence.stop(False)
    assert DiskServer(tmp_path, save="1 1").load().digest() == stored.digest()


@pytest.mark.interpreted
def test_a_refusal_keeps_no_value_alive(server, client):
    client.call(b"RPUSH", b"list", bytes(10_000))
    value = server.engine.keyspace.databases[0].lookup(b"list")
    references = sys.getrefcount(value)
    for words in (b"ARGET list 0", b"HSET list field value"):
        assert client.call(*words.split()).startswith(b"-WRONGTYPE")
        assert sys.getrefcount(value) == references


@pytest.mark.medium_after_first
@pytest.mark.parametrize("checkpoints", ["no", "yes"])
@pytest.mark.parametrize("is_rewriting", [False, True])
def test_a_stop_completes_the_repair_of_the_log(tmp_path: Path, is_rewriting: bool, checkpoints: str) -> None:
    stored = DiskServer(tmp_path, appendonly="yes", aof_checkpoints=checkpoints).load()
    if is_rewriting:
        stored.persistence.rewriter.begin()
    stored.engine.keyspace.databases[0].put(b"k", b"v")
    stored.engine.failed_writes.resynchronise("a defect")
    assert stored.persistence.stop(False)
    stored.persistence.files.release()
    again = DiskServer(tmp_path, appendonly="yes").load()
    assert again.client().run("GET k") == b"$1\r\nv\r\n"
    again.persistence.close()


def test_a_timer_that_fails_before_it_says_what_to_replay_is_repaired(pair: Pair) -> None:
    def change_and_fail(ctx: Context) -> None:
        ctx.db.put(b"k", b"v")
        ctx.changed(0, b"set", b"k")
        raise KeyError

    ModuleServer(Module("timers", 1), pair.primary.engine, []).run_unasked(change_and_fail)
    assert pair.resyncs == 1


def test_a_blocked_command_that_is_refused_halfway_is_replayed(pair: Pair) -> None:
    def serve(ctx: Context, key: bytes) -> object:
        ctx.db.remove(key)
        ctx.changed(0, b"del", key)
        raise ReplyError(b"ERR no")

    pair.add_command(lambda ctx, argv: ctx.wait_for_keys([b"k"], 0, serve, None))
    pair.primary.connect().call(b"BREAK", b"k")
    pair.call("RPUSH k a")
    assert pair.difference() == ""


def test_without_a_log_a_lack_of_memory_fails_only_the_command(pair: Pair) -> None:
    pair.primary.engine.delivery.log_sinks.clear()
    pair.primary.engine.delivery.refresh_listening()
    pair.add_command(failing_after(pair, "GET k", MemoryError()))
    assert b"internal error" in pair.call("BREAK k") and pair.call("PING") == b"+PONG\r\n"


def test_a_script_that_catches_a_panic_logs_and_replies_nothing(pair: Pair) -> None:
    reasons: list[str] = []
    pair.primary.engine.process.on_fatal = reasons.append
    pair.add_command(failing_after(pair, "SET k v", MemoryError()))
    assert pair.call("EVAL redis.call('incr','a');redis.pcall('break','k');redis.pcall('incr','b') 0") == b""
    assert len(reasons) == 1 and pair.client.is_closed and pair._log.is_empty()
    assert pair.primary.connect().call(b"INCR", b"c").startswith(b"-MISCONF")


def test_a_lack_of_memory_outside_of_commands_ends_a_server_with_a_log(pair: Pair) -> None:
    engine, reasons = pair.primary.engine, []
    engine.process.on_fatal = reasons.append
    engine.log.defect("a timer failed", KeyError())
    assert reasons == []
    engine.log.defect("a timer failed", MemoryError())
    assert reasons == [NO_MEMORY]


@pytest.mark.interpreted
@pytest.mark.parametrize(
    ("broken", "action"),
    [
        ("_log", lambda delivery, session: delivery.log_command([b"PING"])),
        ("_timer", lambda delivery, session: delivery.deliver_background(session)),
        ("_timer", lambda delivery, session: delivery.begin_block()),
        ("_log_block", lambda delivery, session: (delivery.begin_block(), delivery.end_block())),
    ],
    ids=["log_command", "deliver_background", "begin_block", "end_block"],
)
def test_a_defect_in_the_delivery_ends_the_server_even_if_its_caller_goes_on(pair: Pair, broken, action) -> None:
    engine, reasons = pair.primary.engine, []
    engine.process.on_fatal = reasons.append
    setattr(engine.delivery, broken, None)
    with pytest.raises((TypeError, AttributeError)):
        action(engine.delivery, pair.client.session)
    assert reasons == [DEFECT]


@pytest.mark.interpreted
def test_a_defect_in_serving_blocked_clients_ends_the_server(pair: Pair) -> None:
    engine, reasons = pair.primary.engine, []
    engine.process.on_fatal = reasons.append
    pair.primary.connect().call(b"BLPOP", b"k", b"0")
    engine.clients.waiting.key_changed(0, b"k")
    engine.clients.waiting.take_ready = None
    with pytest.raises(TypeError):
        engine.delivery.serve_waiting()
    assert reasons == [DEFECT]
