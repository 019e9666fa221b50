"""Our clients behave as those of the installed redis-py: `client_shortcuts.py [without-hiredis] [unknown [beta]]`."""

import asyncio
import functools
import inspect
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from unittest import mock

if "without-hiredis" in sys.argv:
    sys.modules["hiredis"] = None
else:
    import hiredis  # noqa: F401

import redis
import redis.asyncio

IS_KNOWN = "unknown" not in sys.argv
if not IS_KNOWN:
    redis.VERSION = (*redis.VERSION[:2], "0b1") if "beta" in sys.argv else (99, 0, 0)

import miniredis  # noqa: E402
from miniredis.testing import FakeAsyncRedis, FakeRedis  # noqa: E402

PROTOCOLS = [{"protocol": 2}, {"protocol": 3}]
ENCODINGS = [
    {},
    {"decode_responses": True},
    {"decode_responses": True, "encoding_errors": "replace"},
    {"decode_responses": True, "encoding": "latin-1"},
]
VALUES = ["text", b"\xff\r\n", "", -7, 1 << 70, 0.1, memoryview(b"view"), b"x" * 100_000, None]
CALLS = [
    lambda r: r.flushall(),
    *[call for value in VALUES for call in (lambda r, value=value: r.set("key", value), lambda r: r.get("key"))],
    lambda r: r.incrby("number", (1 << 63) - 1),
    lambda r: r.dump("number"),
    lambda r: r.hset("hash", mapping={"a": 1, "b": "é".encode()}),
    lambda r: r.hgetall("hash"),
    lambda r: r.hgetall("missing"),
    lambda r: r.get("hash"),
    lambda r: r.mget("missing", "number"),
    lambda r: r.sadd("set", 1),
    lambda r: r.smembers("set"),
    lambda r: r.execute_command("smembers", "set"),
    lambda r: r.zadd("scores", {"a": 0.5, "b": float("inf")}),
    lambda r: r.zrange("scores", 0, -1, withscores=True),
    lambda r: r.xadd("stream", {"a": 1}, id="1-1"),
    lambda r: r.xread({"stream": 0}),
    lambda r: r.xread({"stream": 2}),
    lambda r: r.client_getname(),
    lambda r: r.pipeline().hgetall("hash").get("hash").get("key").execute(raise_on_error=False),
    lambda r: r.pipeline(transaction=False).get("key").get("hash").ping().execute(raise_on_error=False),
    lambda r: functools.reduce(lambda p, n: p.echo(n * "ab"), range(200), r.pipeline(transaction=False)).execute(),
]


async def result(value):
    return await value if inspect.isawaitable(value) else value


@contextmanager
def raises(kind):
    try:
        yield
    except kind:
        return
    raise AssertionError(f"no {kind.__name__}")


async def outcomes(client):
    found = []
    for call in CALLS:
        try:
            found.append(repr(await result(call(client))))
        except (redis.DataError, UnicodeError) as problem:  # hiredis has its own texts
            found.append(type(problem))
        except redis.ResponseError as problem:
            found.append(repr(problem))
    await result(client.connection_pool.disconnect())
    return found


async def check_replies(db):
    for options in [{**protocol, **encoding} for protocol in PROTOCOLS for encoding in ENCODINGS]:
        for library, *kinds in ((redis, db.client, FakeRedis), (redis.asyncio, db.async_client, FakeAsyncRedis)):
            pool = kinds[0](**options).connection_pool
            plain = library.ConnectionPool(connection_class=library.UnixDomainSocketConnection, **plain_options(pool))
            expected = await outcomes(library.Redis(connection_pool=plain))
            for kind in kinds:
                pairs = zip(await outcomes(kind(**options)), expected, strict=True)
                wrong = [(str(ours)[:200], str(theirs)[:200]) for ours, theirs in pairs if ours != theirs]
                assert not wrong, (kind, options, wrong)


def plain_options(pool):
    options = dict(pool.connection_kwargs)
    if "maint_notifications_config" in inspect.signature(pool.library_pool).parameters:
        options["maint_notifications_config"] = redis.maint_notifications.MaintNotificationsConfig(enabled=False)
    return options


async def check_shortcuts_are_taken(client):
    await result(client.ping())
    called = set()
    sys.setprofile(lambda frame, event, _: called.add(frame.f_code.co_name))
    await result(client.hgetall("missing"))
    sys.setprofile(None)
    assert not called & {"connect", "_read_response"} if IS_KNOWN else "connect" in called, client


async def check_tracers_and_mocks(client, library):
    pool = client.connection_pool
    hooks = [(library.Redis, "execute_command"), (library.Redis, "parse_response")]
    hooks += [(library.ConnectionPool, "get_connection"), (library.ConnectionPool, "release")]
    # The blocking connection in memory has its own methods to send and to read.
    owner = pool.connection_class if isinstance(client, FakeRedis) else pool.connection_class.__bases__[-1]
    hooks += [(owner, "send_command"), (owner, "read_response"), (pool.connection_class, "connect")]
    for owner, name in hooks:
        calls = []

        @functools.wraps(getattr(owner, name))
        def traced(*args, _calls=calls, _method=getattr(owner, name), **options):  # noqa: B008
            _calls.append(args)
            return _method(*args, **options)

        with mock.patch.object(owner, name, traced):
            assert await result(client.echo("traced")) == b"traced"
        assert len(calls) == 1, (client, name)
    with mock.patch.object(library.Redis, "execute_command", side_effect=KeyError), raises(KeyError):
        await result(client.get("key"))
    if providers := sys.modules.get("redis.observability.providers"):
        with (
            mock.patch.object(providers.get_observability_instance(), "_provider_manager"),
            mock.patch.object(pool, "prepare_connection", side_effect=KeyError, create=True),
        ):
            if IS_KNOWN:
                with raises(KeyError):
                    await result(client.ping())


async def use(client):
    """Calls whose connection is open already."""
    await result(client.set("key", "é"))
    await result(client.get("key"))
    await result(client.pipeline(transaction=False).echo("a").echo("b").execute())


async def check_every_patch_is_seen(client, plain):
    """Each public method that plain redis-py calls, patched in its class and in its object."""
    for each in (client, plain):
        await use(each)
    ours, theirs = (each.connection_pool._available_connections[-1] for each in (client, plain))
    pairs = [(ours, theirs), (client.connection_pool, plain.connection_pool), (ours.encoder, theirs.encoder)]
    if type(ours._parser).__name__ == type(theirs._parser).__name__:  # the fakes cannot have that of hiredis
        pairs.append((ours._parser, theirs._parser))
    unseen = []
    for own, other in pairs:
        library = next(each for each in type(own).__mro__ if each.__module__.startswith("redis."))
        if isinstance(own, redis.connection.Encoder) and redis.utils.HIREDIS_AVAILABLE:
            continue  # hiredis does not call it
        for name in dir(type(other)):
            if name.startswith("_") or not inspect.isfunction(inspect.getattr_static(other, name)):
                continue
            if name in UNWATCHED or not await is_called(type(other), name, plain):
                continue
            owners = [library] if own is ours.encoder or not hasattr(own, "__dict__") else [library, own]
            unseen += [(owner, name) for owner in owners if not await is_called(owner, name, client)]
    assert not unseen, unseen


#: What a pool asks only to keep its books.
UNWATCHED = ("owns_connection", "get_available_connection", "maint_notifications_enabled")


async def is_called(owner, name, client):
    method, calls = getattr(owner, name), []

    def traced(*args, **options):
        calls.append(name)
        return method(*args, **options)

    with mock.patch.object(owner, name, traced):
        await use(client)
    return bool(calls)


async def check_unread_reply_is_noticed(client):
    pool = client.connection_pool
    connection = await result(pool.get_connection())
    await result(connection.send_packed_command([b"ECHO first\r\nECHO second\r\n"]))
    assert await result(connection.read_response()) == b"first"
    await result(pool.release(connection))
    assert not connection.is_idle()
    await result(pool.disconnect())


def check_retries_on_request(client):
    for retries in (0, 1):
        if retries:
            client.set_retry(redis.retry.Retry(redis.backoff.NoBackoff(), retries))
        reading = mock.Mock(side_effect=redis.ConnectionError)
        with mock.patch.object(client, "parse_response", reading), raises(redis.ConnectionError):
            client.echo("lost")
        # Before version 6 a retry needs retry_on_error too.
        assert reading.call_count == 1 + retries * (redis.VERSION >= (6,))
        assert client.echo("next") == b"next"


def count_up(client, name):
    assert [client.incr(name) for _ in range(100)] == list(range(1, 101))


def check_threads(client):
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(functools.partial(count_up, client), "abcd"))


def check_fork(client):
    own_id = client.client_id()
    if (child := os.fork()) == 0:
        try:
            count_up(client, "child")
            os._exit(client.client_id() == own_id)
        finally:
            os._exit(1)
    count_up(client, "parent")
    assert os.waitpid(child, 0)[1] == 0
    assert client.client_id() == own_id


async def check_cancellation(client):
    for turns in range(8):
        for call in (lambda: client.blpop("empty", 0), lambda: client.echo("stale")):
            task = asyncio.ensure_future(call())
            for _ in range(turns):
                await asyncio.sleep(0)
            task.cancel()
            await asyncio.wait([task])
            assert await client.echo(turns) == b"%d" % turns
    assert await asyncio.gather(*map(client.echo, range(20))) == [b"%d" % number for number in range(20)]


async def check_nothing_is_sent_twice(new_client, admin):
    client = new_client()
    admin.client_kill_filter(_id=await result(client.client_id()))
    admin.delete("runs")
    for _ in range(3):  # asyncio sees the end in a later turn
        await asyncio.sleep(0)
    assert await result(client.incr("runs")) == 1
    with raises(redis.ConnectionError):
        await result(client.pipeline(transaction=False).incr("runs").execute_command("QUIT").ping().execute())
    assert await result(client.get("runs")) == b"2"
    hasty = new_client(socket_timeout=0.2)
    with raises(redis.TimeoutError):
        await result(hasty.pipeline(transaction=False).incr("runs").blpop("empty", 0).execute())
    assert admin.get("runs") in (b"2", b"3")
    for each in (client, hasty):
        await result(each.connection_pool.disconnect())


def check_close_ends_a_wait(db):
    client, admin = db.client(client_name="waiting"), db.client()
    with ThreadPoolExecutor(1) as threads:
        waiting = threads.submit(client.blpop, "empty", 0)
        while not any(each["name"] == "waiting" and "b" in each["flags"] for each in admin.client_list()):
            pass
        while not any("read_from_socket" in frame.f_code.co_name for frame in sys._current_frames().values()):
            admin.ping()
        client.connection_pool.disconnect()
        # Older versions let the error of their closed buffer through; with hiredis it depends on the moment.
        older = Exception if redis.utils.HIREDIS_AVAILABLE else (ValueError, redis.ConnectionError)
        with raises(redis.ConnectionError if redis.VERSION[:2] >= (8, 2) else older):
            waiting.result()


async def main(db):
    await check_replies(db)
    for library, *kinds in ((redis, db.client, FakeRedis), (redis.asyncio, db.async_client, FakeAsyncRedis)):
        await check_nothing_is_sent_twice(kinds[0], db.client())
        for client in [kind() for kind in kinds]:
            assert isinstance(client, library.Redis)
            await check_shortcuts_are_taken(client)
            await check_tracers_and_mocks(client, library)
            options = plain_options(kinds[0]().connection_pool)
            pool = library.ConnectionPool(connection_class=library.UnixDomainSocketConnection, **options)
            await check_every_patch_is_seen(client, library.Redis(connection_pool=pool))
            await result(pool.disconnect())
            await result(check_threads(client) if library is redis else check_cancellation(client))
            await check_unread_reply_is_noticed(client)


with miniredis.open(":memory:") as database:
    asyncio.run(main(database))
    check_fork(database.client())
    check_retries_on_request(database.client())
    check_retries_on_request(FakeRedis())
    check_close_ends_a_wait(database)
print("all well")
