"""Errors in the command executor, and the smaller commands about the server."""

import pytest
from twisted.internet.defer import Deferred

from config.building import config_of, config_with
from miniredis.app.assembly import build_engine
from miniredis.commands.context import Context
from miniredis.config.config import Config
from miniredis.config.reader import ConfigError, read_lines
from miniredis.dispatch.gates import GATE_SLOT_READS
from miniredis.dispatch.hooks import ShutdownRequest
from miniredis.dispatch.routing import read_from_replica
from miniredis.dispatch.rules import Rule
from miniredis.engine_commands.info import human
from miniredis.testing.memory import MemoryClient, MemoryServer

from commands.recording import Record


def with_debug() -> MemoryServer:
    return MemoryServer(config_with(enable_debug_command=b"yes"))


@pytest.fixture
def debugger() -> MemoryClient:
    return with_debug().connect()


def replace_code(server: MemoryServer, name: bytes, code: object) -> None:
    """Replace the function that a command of this server runs."""
    server.engine.commands.by_name[name].run = code  # type: ignore[assignment]


@pytest.mark.interpreted
def test_an_exception_in_a_command_is_replied_as_internal_error_and_logged(server, client):
    def broken(ctx: Context, argv: list[bytes]) -> object:
        raise ValueError("oh dear")

    replace_code(server, b"get", broken)
    assert client.call(b"get", b"k") == b"-ERR internal error\r\n"
    assert any("oh dear" in text for _, text in server.logged)
    assert server.engine.stats.counters.unexpected_errors == 1
    assert client.call(b"PING") == b"+PONG\r\n"


@pytest.mark.interpreted
def test_log_event_receives_the_client_id_and_the_exception(server, client):
    events: list[tuple[str, str, int, BaseException | None]] = []
    server.engine.log.write_event = lambda *event: events.append(event)
    defect = ValueError("oh dear")

    def broken(ctx: Context, argv: list[bytes]) -> object:
        raise defect

    replace_code(server, b"get", broken)
    client.call(b"get", b"k")
    client.send(b"*1\r\n:5\r\n")
    assert events[0] == ("warning", "defect in command get", client.session.id, defect)
    assert events[1][0] == "verbose"
    assert events[1][2:] == (client.session.id, None)


@pytest.mark.interpreted
def test_an_asynchronous_reply_can_fail_or_arrive_after_the_client_left(server):
    later: list[Deferred[object]] = []

    def waits(ctx: Context, argv: list[bytes]) -> object:
        later.append(Deferred())
        return later[-1]

    replace_code(server, b"get", waits)
    client = server.connect()
    client.call(b"get", b"k")
    later[0].errback(ValueError("oh dear"))
    server.run_woken()
    assert client.received() == b"-ERR internal error\r\n"
    client.call(b"CLIENT", b"REPLY", b"SKIP")
    client.call(b"get", b"k")
    later[1].callback(b"v")
    server.run_woken()
    assert client.call(b"PING").endswith(b"+PONG\r\n")
    client.call(b"get", b"k")
    client.disconnect()
    later[2].callback(b"v")


@pytest.mark.interpreted
def test_an_exception_while_serving_a_blocked_client_ends_its_wait(server, client, other):
    def waits(ctx: Context, argv: list[bytes]) -> object:
        def serve(ctx: Context, key: bytes) -> object:
            raise ValueError("oh dear")

        return ctx.wait_for_keys([b"k"], 0, serve, None)

    replace_code(server, b"get", waits)
    client.call(b"get", b"k")
    other.call(b"SET", b"k", b"v")
    assert client.received() == b"-ERR internal error\r\n"


def test_a_disconnected_client_no_longer_waits_or_watches(server, client, other):
    client.call(b"WATCH", b"w")
    client.call(b"BLPOP", b"l", b"5")
    client.disconnect()
    assert server.engine.clients.waiting.is_empty()
    assert server.engine.delivery.watching.is_empty()
    assert other.call(b"RPUSH", b"l", b"a") == b":1\r\n"
    server.advance(10)
    assert other.call(b"LLEN", b"l") == b":1\r\n"


def test_releasing_a_waiter_twice_replies_once(server, client):
    client.call(b"BLPOP", b"l", b"0")
    waiter = server.engine.clients.waiting.waiters[1]
    server.engine.blocking.release(waiter, None)
    server.engine.blocking.release(waiter, None)
    server.run_woken()
    assert client.received() == b"$-1\r\n"


def test_a_paused_blocking_command_can_block_afterwards(server, client, other):
    other.call(b"CLIENT", b"PAUSE", b"1000")
    assert client.call(b"BLPOP", b"l", b"0") == b""
    other.call(b"CLIENT", b"UNPAUSE")
    server.run_woken()
    assert client.received() == b""
    other.call(b"RPUSH", b"l", b"a")
    assert client.received() == b"*2\r\n$1\r\nl\r\n$1\r\na\r\n"


@pytest.mark.parametrize("mode", [b"OFF", b"SKIP"])
def test_a_paused_subscription_is_confirmed_without_replies(mode, server, client, other):
    other.call(b"CLIENT", b"PAUSE", b"1000")
    assert client.call(b"CLIENT", b"REPLY", mode) == b""
    assert client.call(b"SUBSCRIBE", b"c") == b""
    server.advance(2)
    assert client.received() == b"*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n"


def test_the_wait_for_the_end_of_a_pause_does_not_count_as_time_of_the_command(server):
    engine = server.engine
    engine.time.call_later = server.clock.callLater  # as the reactor does, which starts no turn of the engine
    client, other = server.connect(), server.connect()
    other.call(b"CLIENT", b"PAUSE", b"5000")
    assert client.call(b"SET", b"k", b"v", b"EX", b"100") == b""
    server.clock.advance(5)
    server.run_woken()
    assert client.received() == b"+OK\r\n"
    assert other.call(b"SLOWLOG", b"LEN") == b":0\r\n"
    assert other.call(b"TTL", b"k") == b":100\r\n"


def test_a_paused_command_of_a_client_with_no_touch_leaves_other_clients_as_they_are(server, client, other):
    other.call(b"SET", b"k", b"v")
    client.call(b"CLIENT", b"NO-TOUCH", b"ON")
    other.call(b"OBJECT", b"IDLETIME", b"k")  # records the use of keys from now on
    other.call(b"CLIENT", b"PAUSE", b"1000")
    assert client.call(b"GET", b"k") == b""
    server.advance(5)
    assert client.received() == b"$1\r\nv\r\n"
    assert other.call(b"OBJECT", b"IDLETIME", b"k") == b":5\r\n"
    other.call(b"GET", b"k")
    assert other.call(b"OBJECT", b"IDLETIME", b"k") == b":0\r\n"


def test_reset_ends_readonly_and_no_evict(client):
    session = client.session
    read_from_replica(session, True)
    client.call(b"CLIENT", b"NO-EVICT", b"ON")
    client.call(b"RESET")
    assert not session.no_evict and not session.reads_replica and not session.gates & GATE_SLOT_READS


def test_client_pause_extends_earlier_pauses_and_spares_replicas(server):
    client, other, gone = server.connect(), server.connect(), server.connect()
    replica = server.connect()
    replica.session.is_replica = True
    client.call(b"MULTI")
    client.call(b"SET", b"k", b"v")
    other.call(b"CLIENT", b"PAUSE", b"5000", b"WRITE")
    assert client.call(b"EXEC") == b""
    other.call(b"CLIENT", b"PAUSE", b"1000")
    assert gone.call(b"PING") == b""
    assert replica.call(b"PING") == b"+PONG\r\n"
    gone.disconnect()
    server.advance(4)
    assert client.received() == b""
    server.advance(1.1)
    assert client.received() == b"*1\r\n+OK\r\n"


def test_rename_command_renames_and_removes_commands() -> None:
    client = MemoryServer(config_of(b'rename-command GET fetch\nrename-command FLUSHALL ""\n')).connect()
    assert client.call(b"FETCH", b"k") == b"$-1\r\n"
    assert client.call(b"GET", b"k").startswith(b"-ERR unknown command")
    assert client.call(b"FLUSHALL").startswith(b"-ERR unknown command")
    assert client.call(b"EVAL", b"return redis.call('FETCH', 'k')", b"0") == b"$-1\r\n"
    assert client.call(b"EVAL", b"return redis.call('GET', 'k')", b"0").startswith(b"-ERR")


def test_rename_command_refuses_an_unknown_command() -> None:
    config = Config()
    config.load(read_lines(b"rename-command NOPE x\n", "test.conf"))
    with pytest.raises(ConfigError) as caught:
        MemoryServer(config)
    assert caught.value.reason == b"No such command in rename-command"


def test_shutdown_passes_its_options_on(server, client):
    assert client.call(b"SHUTDOWN") == b"-ERR Errors trying to SHUTDOWN. Check logs.\r\n"
    asked: list[object] = []
    server.engine.process.shutdown = asked.append
    assert client.call(b"SHUTDOWN", b"NOSAVE", b"NOW", b"FORCE") == b""
    request = asked[0]
    assert isinstance(request, ShutdownRequest)
    assert (request.save, request.now, request.force) == (False, True, True)
    assert client.call(b"SHUTDOWN", b"SAVE", b"NOSAVE") == b"-ERR syntax error\r\n"
    assert client.call(b"SHUTDOWN", b"ABORT", b"NOW") == b"-ERR syntax error\r\n"
    assert client.call(b"SHUTDOWN", b"ABORT") == b"-ERR No shutdown in progress.\r\n"
    server.engine.process.abort_shutdown = lambda: True
    assert client.call(b"SHUTDOWN", b"ABORT") == b"+OK\r\n"


def test_config_rewrite_reports_errors(server, client):
    assert client.call(b"CONFIG", b"REWRITE") == b"-ERR The server is running without a config file\r\n"
    server.engine.process.rewrite_config = lambda: None
    assert client.call(b"CONFIG", b"REWRITE") == b"+OK\r\n"

    def no_space() -> None:
        raise OSError(28, "No space left on device")

    def bad_file() -> None:
        raise ConfigError("x.conf", 3, b"nope", b"Bad directive")

    server.engine.process.rewrite_config = no_space
    assert client.call(b"CONFIG", b"REWRITE") == b"-ERR Rewriting config file: No space left on device\r\n"
    server.engine.process.rewrite_config = bad_file
    assert client.call(b"CONFIG", b"REWRITE") == b"-ERR Rewriting config file: Bad directive\r\n"
    assert b"CONFIG" in client.call(b"CONFIG", b"HELP")


@pytest.mark.parametrize(
    ("words", "reply"),
    [
        (b"MEMORY USAGE none", b"$-1\r\n"),
        (b"MEMORY USAGE k SAMPLES 5", b":"),
        (b"MEMORY USAGE e", b":"),
        (b"MEMORY USAGE k SAMPLES -1", b"-ERR syntax error"),
        (b"MEMORY USAGE k NOPE 1", b"-ERR syntax error"),
        (b"MEMORY STATS", b"*"),
        (b"MEMORY DOCTOR", b"$"),
        (b"MEMORY MALLOC-STATS", b"$"),
        (b"MEMORY PURGE", b"+OK"),
        (b"DEBUG SDSLEN k", b"+key_sds_len:1"),
        (b"DEBUG SDSLEN none", b"-ERR no such key"),
        (b"DEBUG SDSLEN l", b"-ERR Not an sds"),
        (b"DEBUG OBJECT none", b"-ERR no such key"),
        (b"DEBUG OBJECT k", b"+Value at:"),
        (b"DEBUG POPULATE x", b"-ERR value is out of range, must be positive"),
        (b"DEBUG POPULATE 3 p 4", b"+OK"),
        (b"DEBUG HTSTATS 0", b"$"),
        (b"DEBUG HTSTATS 99", b"-ERR Out of range database"),
        (b"DEBUG LOG hi", b"+OK"),
        (b"DEBUG ERROR oops", b"-oops"),
        (b"DEBUG REPLICATE a b", b"+OK"),
        (b"DEBUG PAUSE-CRON 1", b"+OK"),
        (b"DEBUG LEAK x", b"+OK"),
        (b"DEBUG KEYSIZES-HIST-ASSERT 1", b"+OK"),
        (b"DEBUG STRINGMATCH-TEST", b"+Apparently Redis did not crash: test passed"),
        (b"DEBUG RESTART", b"-ERR The process belongs to another program"),
        (b"DEBUG CLIENT-EVICTION", b"-ERR maxmemory-clients is disabled."),
        (b"DEBUG SET-ACTIVE-EXPIRE 1", b"+OK"),
        (b"DEBUG SET-SKIP-CHECKSUM-VALIDATION 1", b"+OK"),
        (b"DEBUG NOPE", b"-ERR unknown subcommand or wrong number of arguments for 'NOPE'"),
        (b"DEBUG HELP", b"*"),
        (b"DEBUG PROTOCOL nope", b"-ERR Wrong protocol type name"),
        (b"DEBUG PROTOCOL push", b"-ERR RESP2 is not supported"),
        (b"DEBUG PROTOCOL bignum", b"$37\r\n"),
        (b"INFO nope", b"$0\r\n\r\n"),
        (b"INFO default", b"$"),
        (b"INFO server keyspace", b"$"),
    ],
)
def test_replies_of_memory_object_and_debug_subcommands(debugger: MemoryClient, words: bytes, reply: bytes) -> None:
    debugger.call(b"SET", b"k", b"v")
    debugger.call(b"SET", b"e", b"v", b"EX", b"100")
    debugger.call(b"RPUSH", b"l", b"a")
    assert debugger.call(*words.split()).startswith(reply)


def test_memory_doctor_and_info_show_maxmemory(debugger: MemoryClient) -> None:
    debugger.call(b"CONFIG", b"SET", b"maxmemory", b"1mb")
    assert b"The limit is 1048576 bytes" in debugger.call(b"MEMORY", b"DOCTOR")
    assert b"maxmemory:1048576" in debugger.call(b"INFO", b"memory")


def test_debug_populate_keeps_existing_keys_and_pads_values(debugger: MemoryClient) -> None:
    debugger.call(b"SET", b"key:1", b"mine")
    debugger.call(b"DEBUG", b"POPULATE", b"3", b"key", b"10")
    assert debugger.call(b"GET", b"key:1") == b"$4\r\nmine\r\n"
    assert debugger.call(b"GET", b"key:2") == b"$10\r\nvalue:2\x00\x00\x00\r\n"


def test_debug_digest_differs_for_different_data(debugger: MemoryClient) -> None:
    assert debugger.call(b"DEBUG", b"DIGEST") == b"+" + b"0" * 40 + b"\r\n"
    debugger.call(b"SET", b"k", b"v")
    first = debugger.call(b"DEBUG", b"DIGEST")
    debugger.call(b"EXPIRE", b"k", b"100")
    assert debugger.call(b"DEBUG", b"DIGEST") != first
    assert debugger.call(b"DEBUG", b"DIGEST-VALUE", b"k", b"none").endswith(b"+" + b"0" * 40 + b"\r\n")


def test_enable_debug_command_restricts_debug_to_local_clients(server, client):
    assert client.call(b"DEBUG", b"DIGEST").startswith(b"-ERR DEBUG command not allowed")
    server.engine.config.assign("enable-debug-command", b"local")
    assert client.call(b"DEBUG", b"DIGEST").startswith(b"+")
    client.session.connection.peer = b"10.0.0.1:5"
    assert client.call(b"DEBUG", b"DIGEST").startswith(b"-ERR DEBUG command not allowed")


@pytest.mark.parametrize(
    ("words", "reply"),
    [
        (b"COUNT", b":"),
        (b"LIST FILTERBY ACLCAT hyperloglog", b"*5\r\n"),
        (b"LIST FILTERBY PATTERN xr*", b"*"),
        (b"LIST FILTERBY MODULE none", b"*0\r\n"),
        (b"LIST FILTERBY NOPE x", b"-ERR syntax error"),
        (b"LIST NOPE", b"-ERR syntax error"),
        (b"LIST", b"*"),
        (b"INFO", b"*"),
        (b"INFO nope config|get config|nope get|x", b"*4\r\n$-1\r\n*10\r\n"),
        (b"DOCS nope", b"*0\r\n"),
        (b"DOCS quit slaveof getset", b"*"),
        (b"GETKEYS NOPE x", b"-ERR Invalid command specified"),
        (b"GETKEYS PING x", b"-ERR The command has no key arguments"),
        (b"GETKEYS EVAL x 0", b"*0\r\n"),
        (b"GETKEYS EVAL x 2 a", b"*0\r\n"),
        (b"GETKEYSANDFLAGS EVAL x -1 a", b"*0\r\n"),
        (b"GETKEYS GET a b", b"-ERR Invalid number of arguments specified for command"),
        (b"GETKEYS ZUNION 5 a", b"-ERR Invalid arguments specified for command"),
        (b"GETKEYSANDFLAGS LMOVE a b LEFT LEFT", b"*2\r\n*2\r\n$1\r\na\r\n*3\r\n+RW\r\n+access\r\n+delete\r\n"),
        (b"GETKEYSANDFLAGS ZUNION 5 a", b"-ERR Invalid arguments specified for command"),
        (b"GETKEYS SORT k STORE d", b"*2\r\n"),
        (b"GETKEYSANDFLAGS SORT k STORE d", b"*2\r\n"),
        (b"GETKEYS XREAD STREAMS a b 0 0", b"*2\r\n"),
    ],
)
def test_replies_of_the_command_subcommands(words: bytes, reply: bytes) -> None:
    assert MemoryServer().connect().call(b"COMMAND", *words.split()).startswith(reply)


def test_command_shows_every_kind_of_key_specification(client):
    every = client.call(b"COMMAND")
    for word in (b"keyword", b"keynum", b"unknown", b"range"):
        assert word in every


@pytest.mark.parametrize(
    ("size", "text"), [(0, "0B"), (1023, "1023B"), (1536, "1.50K"), (5 << 20, "5.00M"), (3 << 50, "3072.00T")]
)
def test_sizes_are_shown_with_units(size: int, text: str) -> None:
    assert human(size) == text


def test_client_list_flags_show_the_state_of_a_client(server):
    client, looker = server.connect(), server.connect()
    session = client.session

    def flags() -> bytes:
        line = looker.call(b"CLIENT", b"LIST", b"ID", b"1")
        return line.split(b"flags=")[1].split(b" ")[0]

    assert flags() == b"N"
    client.call(b"MULTI")
    assert flags() == b"x"
    client.call(b"DISCARD")
    client.call(b"CLIENT", b"NO-EVICT", b"ON")
    client.call(b"CLIENT", b"NO-TOUCH", b"ON")
    assert flags() == b"eT"
    client.call(b"CLIENT", b"NO-TOUCH", b"OFF")
    client.call(b"CLIENT", b"NO-EVICT", b"OFF")
    client.call(b"CLIENT", b"CAPA", b"redirect", b"other")
    client.call(b"MONITOR")
    client.call(b"MONITOR")
    assert flags() == b"O"
    session.is_replica = True
    assert flags() == b"OS"
    session.is_replica, session.is_primary = False, True
    assert flags() == b"OM"
    session.is_primary = False
    client.call(b"RESET")
    session.connection.is_unix = True
    session.tracking_letters = b"t"
    client.call(b"SUBSCRIBE", b"c")
    session.closing = True
    assert flags() == b"PtcU"


def test_client_list_and_kill_filter_by_type_and_by_negation(server):
    normal, listener, replica, primary = (server.connect() for _ in range(4))
    listener.call(b"SUBSCRIBE", b"c")
    replica.session.is_replica = True
    primary.session.is_primary = True
    for kind, number in ((b"normal", 1), (b"pubsub", 2), (b"replica", 3), (b"primary", 4)):
        assert b"id=%d " % number in normal.call(b"CLIENT", b"LIST", b"TYPE", kind)
    assert normal.call(b"CLIENT", b"LIST", b"ID", b"1", b"2", b"SKIPME", b"yes").count(b"id=") == 1
    assert normal.call(b"CLIENT", b"LIST", b"ID", b"1", b"CAPA", b"r") == b"$0\r\n\r\n"
    assert normal.call(b"CLIENT", b"KILL", b"SKIPME", b"maybe") == b"-ERR syntax error\r\n"
    assert normal.call(b"CLIENT", b"KILL", b"NOPE", b"x") == b"-ERR syntax error\r\n"
    assert normal.call(b"CLIENT", b"KILL", b"ID", b"1", b"SKIPME", b"no") == b":1\r\n"
    assert normal.is_closed


def test_client_kill_with_only_an_address_closes_that_client(server):
    killer, victim = server.connect(), server.connect()
    killer.session.connection.peer = b"127.0.0.1:1"
    assert killer.call(b"CLIENT", b"KILL", b"127.0.0.1:50000") == b"+OK\r\n"
    assert victim.is_closed


def test_import_source_on_is_refused_outside_import_mode(client):
    assert client.call(b"CLIENT", b"IMPORT-SOURCE", b"OFF") == b"+OK\r\n"
    assert client.call(b"CLIENT", b"IMPORT-SOURCE", b"ON") == b"-ERR Server is not in import mode\r\n"


def test_client_reply_skip_does_not_end_reply_off(client):
    client.call(b"CLIENT", b"REPLY", b"OFF")
    client.call(b"CLIENT", b"REPLY", b"SKIP")
    assert client.call(b"PING") == b""
    assert client.call(b"CLIENT", b"PAUSE", b"1", b"ALL", b"x") == b""
    assert client.call(b"CLIENT", b"UNBLOCK", b"1", b"ERROR", b"x") == b""


def test_the_base_rule_lets_commands_run(server, client):
    assert Rule().apply(client.session, server.engine.commands.by_name[b"get"], [b"GET"]) is None


def test_reset_ends_monitor_and_transactions_refuse_it(server):
    watcher, client = server.connect(), server.connect()
    watcher.call(b"MONITOR")
    watcher.call(b"RESET")
    client.call(b"PING")
    assert watcher.received() == b""
    client.call(b"MULTI")
    client.call(b"MONITOR")
    assert client.call(b"EXEC").startswith(b"*1\r\n-ERR MONITOR isn't allowed")


def test_publish_reaches_subscribers_of_both_protocols_and_on_publish(server):
    listeners = [server.connect() for _ in range(4)]
    for number, listener in enumerate(listeners):
        if number % 2:
            listener.call(b"HELLO", b"3")
        listener.call(b"SUBSCRIBE", b"c")
    carried: list[tuple[bytes, bytes, bool]] = []
    server.engine.pubsub.on_publish.append(
        lambda channel, message, sharded: carried.append((channel, message, sharded))
    )
    speaker = server.connect()
    assert speaker.call(b"PUBLISH", b"c", b"m") == b":4\r\n"
    assert speaker.call(b"SPUBLISH", b"c", b"m") == b":0\r\n"
    assert [listener.received()[:1] for listener in listeners] == [b"*", b">", b"*", b">"]
    assert carried == [(b"c", b"m", False), (b"c", b"m", True)]


def test_a_change_between_two_watches_aborts_exec(client, other):
    client.call(b"WATCH", b"k", b"k")
    other.call(b"SET", b"k", b"v")
    client.call(b"WATCH", b"more")
    client.call(b"MULTI")
    assert client.call(b"EXEC") == b"*-1\r\n"


def test_build_engine_uses_the_configuration(server):
    engine = build_engine(Config(), server.engine.time, server.engine.random, server.engine.log)
    assert len(engine.keyspace.databases) == 16
    assert engine.role.name() == b"master"


def test_replies_and_flags_of_further_client_subcommands(server, client, other):
    assert client.call(b"CLIENT", b"SETINFO", b"LIB-VER", b"a b").startswith(b"-ERR LIB-VER cannot contain spaces")
    other.call(b"BLPOP", b"l", b"0")
    assert b"flags=b " in client.call(b"CLIENT", b"LIST", b"ID", b"2")
    other.disconnect()
    watcher = server.connect()
    watcher.call(b"WATCH", b"k")
    client.call(b"SET", b"k", b"v")
    assert b"flags=d " in client.call(b"CLIENT", b"LIST", b"ID", b"3")
    watcher.call(b"PSUBSCRIBE", b"p*")
    watcher.call(b"SSUBSCRIBE", b"s")
    watcher.call(b"SUBSCRIBE", b"c")
    server.engine.pubsub._check()
    assert b"pubsub_clients:1" in client.call(b"INFO", b"clients")
    client.call(b"FLUSHALL", b"ASYNC")
    assert client.call(b"MEMORY", b"PURGE") == b"+OK\r\n"
    server.engine.stats.info_sources[b"replication"] = [lambda: [("role", b"master")]]
    assert client.call(b"INFO", b"replication") == b"$28\r\n# Replication\r\nrole:master\r\n\r\n"
    assert b"# Commandstats" in client.call(b"INFO", b"all")
    assert b"# Commandstats" not in client.call(b"INFO")


def test_nested_blocks_end_with_the_outermost(server):
    engine = server.engine
    engine.effects.replaying = True
    engine.delivery.begin_block()
    engine.delivery.begin_block()
    engine.delivery.end_block()
    engine.delivery.end_block()
    assert server.connect().call(b"PING") == b"+PONG\r\n"


def test_a_transaction_with_one_write_is_logged_without_multi(server):
    record = Record(server)
    client = server.connect()
    client.call(b"MULTI")
    client.call(b"SET", b"k", b"v")
    client.call(b"EXEC")
    assert record.replayed() == ["SET k v"]


def test_an_empty_command_name_is_unknown_after_any_command(client):
    unknown = b"-ERR unknown command '', with args beginning with: 'return 2' '0' \r\n"
    assert client.call(b"", b"return 2", b"0") == unknown
    assert client.call(b"EVAL", b"return 1", b"0") == b":1\r\n"
    assert client.call(b"", b"return 2", b"0") == unknown
    assert client.call(b"CONFIG", b"GET", b"port").startswith(b"*2")
    assert client.call(b"", b"return 2", b"0") == unknown


def test_debug_set_allow_access_expired_shows_expired_keys() -> None:
    server = with_debug()
    client = server.connect()
    assert client.call(*b"DEBUG SET-ALLOW-ACCESS-EXPIRED 1".split()) == b"+OK\r\n"
    client.call(*b"SET k v PX 5".split())
    server.advance(1)
    assert client.call(b"GET", b"k") == b"$1\r\nv\r\n"
    assert client.call(b"PTTL", b"k") == b":0\r\n"
    assert client.call(*b"DEBUG SET-ALLOW-ACCESS-EXPIRED 0".split()) == b"+OK\r\n"
    assert client.call(b"GET", b"k") == b"$-1\r\n"


def test_the_keys_of_upcoming_requests_are_prefetched_once(debugger: MemoryClient) -> None:
    decoder = debugger.session.decoder
    decoder.has_upcoming = True
    assert debugger.call(b"GET", b"k") == b"$-1\r\n"
    assert not decoder.has_upcoming


def test_a_late_reply_that_cannot_be_encoded_ends_the_connection(server, client):
    client.call(b"BLPOP", b"k", b"0")
    server.engine.blocking.release(server.engine.clients.waiting.waiters[client.session.id], object())
    server.run_woken()
    assert client.is_closed and any("a defect ended a connection" in text for _, text in server.logged)
