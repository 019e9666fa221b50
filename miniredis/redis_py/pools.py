"""Pools that lend an idle connection, and take it back, without redis-py's events, metrics and retries.

In every other case redis-py's own method runs: after a fork, without an idle
connection, with listeners or metrics, and while a tracer or a mock has replaced a method that the shortcut leaves out.
A pool sends nothing, so it cannot repeat a command.  It closes a connection that an interrupted call gives back.
"""

import os
import sys
from functools import wraps
from typing import Any, ClassVar, Final, cast

from miniredis.redis_py.classes import AsyncConnectionPool, ConnectionPool
from miniredis.redis_py.connections import QuickConnection
from miniredis.redis_py.interruptions import is_interruption
from miniredis.redis_py.originals import Originals, originals_of
from miniredis.redis_py.versions import IS_KNOWN, metrics

#: The methods of redis-py's pools that the shortcuts leave out.
POOL_METHODS: Final = "get_connection release ensure_connection"


class Shortcuts:
    """What the blocking pool and that of asyncio share.  It is the last base, or `__class__` could not be set."""

    library_pool: ClassVar[Any]
    connection_class: Any
    connection_kwargs: Any
    _in_use_connections: Any
    #: The methods that the shortcuts leave out; None without shortcuts.
    _originals: Originals | None = None
    #: Only newer versions set it.
    _retired = False

    def allow_shortcuts(self) -> None:
        """Call this when the pool has its options."""
        has_listeners = any(self.connection_kwargs.get(name) for name in ("event_dispatcher", "credential_provider"))
        if IS_KNOWN and not has_listeners and QuickConnection in getattr(self.connection_class, "__mro__", ()):
            self._originals = originals_of((type(self), POOL_METHODS))

    def _may_lend(self) -> bool:
        return self._originals is not None and self._originals.hold(self) and metrics() is None

    def _may_take_back(self, connection: object) -> bool:
        return (
            self._may_lend()
            and isinstance(connection, QuickConnection)
            and not (connection._should_reconnect or connection._re_auth_token or self._retired)
            and connection in self._in_use_connections
            and connection._may_skip_checks()
        )


class QuickPool(ConnectionPool, Shortcuts):
    library_pool = ConnectionPool

    def may_retry(self) -> object:
        """Something true if the application has asked for retries."""
        options = self.connection_kwargs
        return options.get("retry") or options.get("retry_on_error") or options.get("retry_on_timeout")

    @wraps(ConnectionPool.get_connection, (), ())  # callers inspect the signature, which differs between versions
    def get_connection(self, *args: Any, **options: Any) -> Any:  # type: ignore[override]
        lent: list[Any] = []
        try:
            may_lend = not (args or options) and self._may_lend()
            if may_lend and self.take_latest(lent) and lent[0]._may_skip_checks() and lent[0].is_idle():
                return lent.pop()
        finally:
            if lent:
                self.put_back(lent[0])
        return self.prepare_connection(*args, **options)

    def take_latest(self, lent: list[Any]) -> bool:
        """Move the connection that was used last to `lent`.  If it were returned, a signal could lose it on the way."""
        if self.pid != os.getpid():
            return False
        with self._lock:
            available: list[Any] = self._available_connections
            if not (available and isinstance(available[-1], QuickConnection)):
                return False
            lent.append(available[-1])
            self._in_use_connections.add(available.pop())
        return True

    def prepare_connection(self, *args: Any, **options: Any) -> Any:
        """Get a connection in redis-py's way."""
        return super().get_connection(*args, **options)

    def release(self, connection: Any) -> None:
        if is_interruption(sys.exception()):
            connection.disconnect()
        if self._may_take_back(connection) and self.pid == os.getpid():
            self.put_back(connection)
        else:
            super().release(connection)

    def put_back(self, connection: Any) -> None:
        with self._lock:
            if connection in self._in_use_connections:  # another thread may have reset the pool
                self._in_use_connections.remove(connection)
                self._available_connections.append(connection)


class QuickAsyncPool(AsyncConnectionPool, Shortcuts):
    """The shortcuts never suspend their task, so they need no lock and cannot be cancelled."""

    library_pool = AsyncConnectionPool
    #: Not all versions set these.
    _lock: Any = None
    pid: int | None = None

    def _is_free(self) -> bool:
        return (self._lock is None or not self._lock.locked()) and (self.pid is None or self.pid == os.getpid())

    @wraps(AsyncConnectionPool.get_connection, (), ())
    async def get_connection(self, *args: Any, **options: Any) -> Any:  # type: ignore[override]
        if not (args or options) and self._may_lend() and self._is_free():
            available: list[Any] = self._available_connections
            if (
                available
                and isinstance(available[-1], QuickConnection)
                and available[-1]._may_skip_checks()
                and available[-1].is_idle()
            ):
                connection = available.pop()
                self._in_use_connections.add(connection)
                return connection
        return await self.prepare_connection(*args, **options)

    async def prepare_connection(self, *args: Any, **options: Any) -> Any:
        """Get a connection in redis-py's way."""
        return await super().get_connection(*args, **options)  # type: ignore[no-untyped-call]

    async def release(self, connection: Any) -> None:
        if is_interruption(sys.exception()):
            await connection.disconnect(nowait=True)
        if self._may_take_back(connection) and self._is_free():
            self._in_use_connections.remove(connection)
            self._available_connections.append(connection)
        else:
            await super().release(connection)


def add_shortcuts(pool: Any) -> None:
    """Give the shortcuts to a pool that redis-py has made.  Other classes of pools stay as they are."""
    for quick in (QuickPool, QuickAsyncPool):
        if IS_KNOWN and type(pool) is quick.library_pool:
            pool.__class__ = quick
            cast(Shortcuts, pool).allow_shortcuts()
