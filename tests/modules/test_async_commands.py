"""A command of a user's module may be `async def`."""

import asyncio

import pytest
from twisted.internet.defer import Deferred, DeferredLock

from miniredis.dispatch.gates import GATE_CLUSTER, GATE_REPLICA
from miniredis.dispatch.routing import Directory, Routing, ask_once
from miniredis.keyspace.slots import COMING, SLOTS
from miniredis.modules.api import NOT_READY, NOTIFY_MODULE, call_commands, server_of, sleep
from miniredis.resp.errors import error
from miniredis.testing.memory import MemoryServer
from modules.servers import call, serving, serving_code

from commands.recording import Recorded, attach_log

CANNOT_WAIT = b"-ERR a command that waits is not allowed here\r\n"


def recorded(server: MemoryServer) -> list[list[bytes]]:
    return attach_log(server, Recorded()).commands


def replayed(commands: list[list[bytes]], question: str) -> bytes:
    """The reply of a server without the module that has run these commands."""
    _, client = serving()
    for argv in commands:
        assert not client.call(*argv).startswith(b"-")
    return call(client, question)


def put(ctx, key: bytes, value: bytes) -> None:
    ctx.db.put(key, value)
    ctx.changed(NOTIFY_MODULE, b"put", key)


async def twice(ctx, argv):
    put(ctx, argv[1], b"1")
    await sleep(ctx, 1)
    put(ctx, argv[1], b"2")
    return "done"


def test_only_the_calling_client_waits():
    server, client = serving_code(twice=twice)
    assert call(client, "TWICE k") + call(client, "PING") == b""
    assert call(server.connect(), "GET k") == b"$1\r\n1\r\n"
    server.advance(1)
    assert client.received() == b"$4\r\ndone\r\n+PONG\r\n"
    assert client.session.on_closed == []


def test_direct_writes_are_replicated_as_values_at_each_await():
    server, client = serving_code(twice=twice)
    log = recorded(server)
    call(client, "TWICE k")
    assert replayed(log, "GET k") == b"$1\r\n1\r\n"
    server.advance(1)
    assert replayed(log, "GET k") == b"$1\r\n2\r\n"


def test_called_commands_are_replicated_and_wake_other_clients():
    async def push(ctx, argv):
        await sleep(ctx, 1)
        call_commands(ctx, [[b"RPUSH", argv[1], b"a"]])
        call_commands(ctx, [[b"RPUSH", argv[1], b"b"]])

    server, client = serving_code(push=push)
    log = attach_log(server, Recorded())
    other = server.connect()
    call(other, "BLPOP k 0")
    call(client, "PUSH k")
    server.advance(1)
    assert other.received().endswith(b"a\r\n")
    call(other, "SET next 1")
    assert [line.split()[0] for line in log.lines] == ["RPUSH", "LPOP", "RPUSH", "SET"]


def test_every_call_of_commands_is_replicated_also_after_replay_as():
    def several(ctx, argv):
        ctx.replay_as([b"SET", b"a", b"1"])
        call_commands(ctx, [[b"SET", b"b", b"2"]])
        call_commands(ctx, [[b"SET", b"c", b"3"]])

    server, client = serving_code(several=several)
    log = recorded(server)
    call(client, "SEVERAL k")
    assert replayed(log, "EXISTS a b c") == b":3\r\n"


def test_a_write_after_an_await_breaks_a_watch():
    server, client = serving_code(twice=twice)
    other = server.connect()
    call(client, "TWICE k")
    call(other, "WATCH k")
    server.advance(1)
    call(other, "MULTI")
    assert call(other, "EXEC") == b"*-1\r\n"


def test_in_a_transaction_or_script_the_command_ends_at_its_first_wait():
    server, client = serving_code(twice=twice)
    log = recorded(server)
    call(client, "MULTI")
    call(client, "TWICE k")
    assert call(client, "EXEC") == b"*1\r\n" + CANNOT_WAIT
    assert client.call(b"EVAL", b"return redis.pcall('TWICE', 's')", b"0") == CANNOT_WAIT
    server.advance(2)
    assert call(client, "MGET k s") == replayed(log, "MGET k s") == b"*2\r\n$1\r\n1\r\n$1\r\n1\r\n"


def test_a_command_that_does_not_wait_runs_in_a_transaction():
    async def quick(ctx, argv):
        put(ctx, argv[1], b"1")
        return 1

    server, client = serving_code(quick=quick)
    log = recorded(server)
    call(client, "MULTI")
    call(client, "QUICK k")
    assert call(client, "EXEC") == b"*1\r\n:1\r\n"
    assert replayed(log, "GET k") == b"$1\r\n1\r\n"


def test_it_does_not_continue_inside_the_transaction_that_fires_its_deferred():
    signal: Deferred[object] = Deferred()

    async def wait(ctx, argv):
        put(ctx, argv[1], await signal)

    server, client = serving_code(waitfor=wait, fire=lambda ctx, argv: signal.callback(b"v"))
    other = server.connect()
    call(client, "WAITFOR k")
    for text in ("MULTI", "FIRE", "GET k"):
        call(other, text)
    assert call(other, "EXEC") == b"*2\r\n$-1\r\n$-1\r\n"
    server.advance(0)
    assert call(other, "GET k") == b"$1\r\nv\r\n"


def test_a_disconnect_ends_the_command_and_runs_its_finally_blocks():
    lock = DeferredLock()

    async def hold(ctx, argv):
        async with lock:
            try:
                await sleep(ctx, 5)
                put(ctx, b"late", b"1")
            finally:
                put(ctx, argv[1], b"cleaned")

    server, client = serving_code(hold=hold)
    log = recorded(server)
    queued = server.connect()
    call(client, "HOLD k")
    call(queued, "HOLD q")
    for each in (queued, client):
        each.disconnect()
        server.advance(0)
    server.advance(10)
    assert not lock.locked
    assert call(server.connect(), "KEYS *") == replayed(log, "KEYS *") == b"*1\r\n$1\r\nk\r\n"
    assert server.engine.stats.counters.unexpected_errors == 0


@pytest.mark.parametrize(
    ("problem", "reply"),
    [
        (error(b"no"), b"-ERR no\r\n"),
        (ValueError("too small"), b"-ERR too small\r\n"),
        (KeyError("defect"), b"-ERR internal error\r\n"),
        (SystemExit(1), b"-ERR internal error\r\n"),
        (asyncio.CancelledError(), b"-ERR internal error\r\n"),
    ],
)
@pytest.mark.parametrize("waits", [False, True])
def test_an_exception_is_an_error_reply_and_earlier_writes_are_replicated(problem, reply: bytes, waits: bool):
    async def broken(ctx, argv):
        if waits:
            await sleep(ctx, 1)
        put(ctx, argv[1], b"1")
        raise problem

    server, client = serving_code(broken=broken)
    log = recorded(server)
    at_once = call(client, "BROKEN k")
    server.advance(1)
    assert at_once + client.received() == reply
    assert replayed(log, "GET k") == b"$1\r\n1\r\n"


def test_the_failure_of_an_awaited_deferred_can_be_caught():
    signal: Deferred[object] = Deferred()

    async def careful(ctx, argv):
        try:
            await signal
        except OSError:
            return "caught"

    server, client = serving_code(careful=careful)
    call(client, "CAREFUL")
    signal.errback(OSError())
    server.advance(0)
    assert client.received() == b"$6\r\ncaught\r\n"


def test_awaiting_asyncio_is_refused_with_the_reason():
    async def foreign(ctx, argv):
        await asyncio.sleep(0)

    _, client = serving_code(foreign=foreign)
    assert call(client, "FOREIGN") == b"-ERR command 'foreign' can await Twisted's Deferreds, but not asyncio\r\n"


def test_it_does_not_write_during_a_pause():
    server, client = serving_code(twice=twice)
    other = server.connect()
    call(client, "TWICE k")
    call(other, "CLIENT PAUSE 5000 WRITE")
    server.advance(2)
    assert call(other, "GET k") == b"$1\r\n1\r\n"
    call(other, "CLIENT UNPAUSE")
    server.advance(1)
    assert client.received() == b"$4\r\ndone\r\n"


def test_it_ends_if_the_server_has_become_a_replica():
    server, client = serving_code(twice=twice)
    call(client, "TWICE k")
    server.engine.admission.gates |= GATE_REPLICA
    server.advance(1)
    assert client.received().startswith(b"-READONLY")
    assert call(client, "GET k") == b"$1\r\n1\r\n"


def test_it_ends_if_the_user_has_lost_the_permission():
    server, client = serving_code(twice=twice)
    call(client, "TWICE k")
    call(server.connect(), "ACL SETUSER default resetkeys")
    server.advance(1)
    assert client.received().startswith(b"-NOPERM")


def test_it_can_block_on_keys_after_an_await():
    def serve(ctx, key):
        if not ctx.db.exists(key):
            return NOT_READY
        put(ctx, key, b"seen")
        return ("served",)

    async def block(ctx, argv):
        await sleep(ctx, 1)
        return ctx.wait_for_keys([argv[1]], 0, serve, None)

    server, client = serving_code(block=block)
    log = recorded(server)
    call(client, "BLOCK k")
    server.advance(1)
    call(server.connect(), "SET k 1")
    server.advance(0)
    assert client.received() == b"*1\r\n$6\r\nserved\r\n"
    assert replayed(log, "GET k") == b"$4\r\nseen\r\n"


def test_its_module_cannot_be_unloaded_while_it_waits():
    server, client = serving_code(twice=twice)
    call(client, "TWICE k")
    assert b"blocked clients" in call(server.connect(), "MODULE UNLOAD own")


def test_a_timer_that_is_async_is_reported():
    async def tick(ctx): ...

    server, client = serving_code(plan=lambda ctx, argv: bool(server_of(ctx, "own").call_later(1, tick)))
    call(client, "PLAN")
    server.advance(1)
    assert any("only commands can be `async def`" in text for _, text in server.logged)


def test_asking_covers_the_steps_after_a_wait():
    server, client = serving_code(twice=twice)
    engine = server.engine
    routing = Routing(engine.clients, engine.admission, engine.delivery, engine.held_keys, Directory())
    routing.learn(bytearray([COMING]) * SLOTS, is_up=True)
    engine.admission.rules[GATE_CLUSTER] = engine.admission.slot_rule = routing
    engine.admission.gates |= GATE_CLUSTER
    ask_once(client.session)
    call(client, "TWICE k")
    server.advance(1)
    assert client.received() == b"$4\r\ndone\r\n"
    assert not client.session.asking
