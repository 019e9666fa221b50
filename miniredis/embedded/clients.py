"""Clients of redis-py for an open database.

redis-py has one policy for two kinds of retries: of a connection that was refused, and of a command whose reply was
lost.  The second kind can apply a write twice.  So these clients have no retries, and their pools wait for a restarting
server themselves, before the command is sent.
"""

import asyncio
import errno
import inspect
import re
from contextlib import suppress
from functools import cache
from typing import Any, Final

import redis
import redis.asyncio

from miniredis.embedded import threads
from miniredis.embedded.handles import Handle
from miniredis.embedded.membership import Membership, State
from miniredis.embedded.tcp_port import LOOPBACK
from miniredis.operating_system.descriptors import Descriptor
from miniredis.redis_py import classes
from miniredis.redis_py.client import QuickRedis
from miniredis.redis_py.connections import QuickAsyncConnection, QuickSocketConnection
from miniredis.redis_py.pools import QuickAsyncPool, QuickPool

with suppress(ImportError):  # redis-py has it since 7.0
    from redis import maint_notifications

PAUSE_S: Final = 0.01
#: The most attempts to connect while no reason for the missing server is known.  They take at least half a minute.
MAX_ATTEMPTS: Final = 3000
#: The error numbers which say that the system lacks a socket option.  Waiting for a server would not help.
REFUSED_OPTION: Final = (errno.ENOPROTOOPT, errno.EOPNOTSUPP)
#: The options that only the client takes, not its pool.
OF_CLIENT: Final = ("single_connection_client",)
#: The options that both the client and its pool need.
OF_BOTH: Final = ("event_dispatcher", "credential_provider")
#: Options that mean nothing for a Unix socket.
OF_TCP: Final = ("socket_keepalive", "socket_keepalive_options", "socket_type")
#: The socket of each `UnixConnection` by the id() of that, until it disconnects, at the latest in its destructor.
#: Otherwise the garbage collector could close the socket first, whatever its descriptor means by then.
_connected: Final[dict[int, tuple[Any, Descriptor]]] = {}


class TcpConnection(QuickSocketConnection, classes.Connection):
    pass


class AsyncTcpConnection(QuickAsyncConnection, classes.AsyncConnection):
    pass


class AsyncUnixConnection(QuickAsyncConnection, classes.AsyncUnixDomainSocketConnection):
    pass


class UnixConnection(QuickSocketConnection, classes.UnixDomainSocketConnection):
    """A connection on a Unix socket.  It has a host and a port because redis-py's cache of replies needs both."""

    host = "localhost"
    port = 0

    def _connect(self) -> Any:
        sock = super()._connect()  # type: ignore[no-untyped-call]
        with suppress(TypeError, AttributeError):  # a test's stand-in for a socket
            _connected[id(self)] = sock, Descriptor.of_socket(sock)
        return sock

    def disconnect(self, *args: Any, **kwargs: Any) -> None:
        """Leave the descriptor alone if a daemon has closed it: the number may belong to another file by now."""
        if (found := _connected.pop(id(self), None)) is not None and not found[1].is_open():
            found[0].detach()
        super().disconnect(*args, **kwargs)  # type: ignore[no-untyped-call]


class Pool(QuickPool):
    handle: Handle

    def prepare_connection(self, *args: Any, **kwargs: Any) -> Any:
        self.handle.note_use()
        failures = 0
        while True:
            try:
                return super().prepare_connection(*args, **kwargs)
            except redis.ConnectionError as problem:
                failures += 1
                _raise_if_lasting(self.handle, problem, failures)
            threads.pause(PAUSE_S)


class AsyncPool(QuickAsyncPool):
    handle: Handle

    async def prepare_connection(self, *args: Any, **kwargs: Any) -> Any:
        self.handle.note_use()
        failures = 0
        while True:
            try:
                return await super().prepare_connection(*args, **kwargs)
            except redis.ConnectionError as problem:
                failures += 1
                _raise_if_lasting(self.handle, problem, failures)
            await asyncio.sleep(PAUSE_S)


def new_client(handle: Handle, options: dict[str, Any]) -> redis.Redis:
    membership = handle.membership
    kind = UnixConnection if membership.socket_path else TcpConnection
    pool = Pool(**_pool_options(membership, redis.ConnectionPool, kind, options))
    pool.handle = handle
    pool.allow_shortcuts()
    client_class = QuickRedis if redis.Redis in QuickRedis.__bases__ else redis.Redis  # a test may have patched it
    client = client_class(connection_pool=pool, **_client_options(options))
    client.auto_close_connection_pool = True
    return client


def new_async_client(handle: Handle, options: dict[str, Any]) -> redis.asyncio.Redis:
    membership = handle.membership
    kind = AsyncUnixConnection if membership.socket_path else AsyncTcpConnection
    pool = AsyncPool(**_pool_options(membership, redis.asyncio.ConnectionPool, kind, options))
    pool.handle = handle
    pool.allow_shortcuts()
    client = redis.asyncio.Redis(connection_pool=pool, **_client_options(options))
    client.auto_close_connection_pool = True
    return client


def _client_options(options: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in options.items() if name in OF_CLIENT or name in OF_BOTH}


def _pool_options(membership: Membership, pool: type, kind: type, options: dict[str, Any]) -> dict[str, Any]:
    """Translate the options as `redis.Redis` does, so that an application can keep those that it has."""
    left_out = [*OF_CLIENT, *(OF_TCP if membership.socket_path else ())]
    if not options.get("ssl"):
        left_out += [name for name in options if name == "ssl" or name.startswith("ssl_")]
    left_out += [name for name in ("cache", "cache_config", "retry_on_error") if options.get(name) is None]
    given = {name: value for name, value in options.items() if name not in left_out}
    settings = _settings(membership)
    if "credential_provider" in given:
        settings.pop("password", None)
    if _has_maintenance_notifications(pool):
        # Maintenance notifications are for managed servers that move.  Some versions of redis-py fail with them on a
        # Unix socket.
        settings["maint_notifications_config"] = maint_notifications.MaintNotificationsConfig(enabled=False)
    return {"connection_class": kind, **settings, **given}


@cache
def _has_maintenance_notifications(pool: type) -> bool:
    return "maint_notifications_config" in inspect.signature(pool).parameters


def _settings(membership: Membership) -> dict[str, Any]:
    # No timeout: the system reports the end of a local server, and a timeout would cut long blocking commands short.
    settings: dict[str, Any] = {"socket_timeout": None}
    if membership.welcome.password:
        settings["password"] = membership.welcome.password.encode("utf-8", "surrogateescape")
    if membership.socket_path:
        return {**settings, "path": membership.socket_path}
    # Keepalive is of no use on one machine, and older Windows refuses the options that redis-py 8 sets for it.
    return {**settings, "host": LOOPBACK, "port": membership.welcome.port, "socket_keepalive": False}


def is_server_missing(problem: redis.ConnectionError) -> bool:
    """The other errors are refusals of a running server or of the pool: a wrong password, too many connections."""
    if isinstance(cause := problem.__context__, OSError):
        return cause.errno not in REFUSED_OPTION
    # Under uvloop the context is an earlier error of redis-py, so only the text has the system's number.
    if failed := re.match(r"Error (\d+) connecting to ", str(problem)):
        return int(failed[1]) not in REFUSED_OPTION
    return str(problem).startswith("Connection closed by server")


def _raise_if_lasting(handle: Handle, problem: redis.ConnectionError, failures: int) -> None:
    """Raise the connection error, unless the server is missing and another server is expected."""
    membership = handle.membership
    if membership.state is State.CLOSED:
        raise redis.ConnectionError(f"the database {membership.folder.path} is closed") from problem
    # A destructor that runs within a step would wait for the server that this step is starting.
    if not is_server_missing(problem) or failures == MAX_ATTEMPTS or threads.is_within_step():
        raise problem
    handle.revive()
    if (failure := membership.failure) is not None:
        raise redis.ConnectionError(str(failure)) from problem
