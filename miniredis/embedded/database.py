"""`open` and the `Database` that it returns.

This module imports all that its functions need, redis-py too.  An import at the first use would fail while Python ends,
and would hang a child that another thread forks meanwhile.  Only while a test has replaced redis-py is that import left
to the first client.
"""

from __future__ import annotations

import os
import sys
import warnings
from contextlib import suppress
from functools import cache
from importlib import import_module
from types import ModuleType, TracebackType
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import quote
from weakref import WeakSet, finalize

from miniredis.data_folder.folder import Folder, Purpose
from miniredis.embedded import places
from miniredis.embedded.celery_scheme import register_scheme
from miniredis.embedded.channel import WORKER_SUFFIX
from miniredis.embedded.errors import OpenError
from miniredis.embedded.handles import Handle
from miniredis.embedded.keywords import NO_SNAPSHOT, directives_of, opens_port
from miniredis.embedded.membership import Membership
from miniredis.embedded.tcp_port import LOOPBACK
from miniredis.embedded.threads import log_warning
from miniredis.private_names import late_thread_pools

if TYPE_CHECKING:
    import redis
    import redis.asyncio

MAX_LINGER_S: Final = 365 * 24 * 3600
#: The classes of redis-py that tests also replace by a function or a fake.
_BASE_CLASSES: Final = frozenset(["Redis", "Connection", "UnixDomainSocketConnection", "ConnectionPool", "Retry"])


@cache
def _with_redis_py(name: str) -> ModuleType:
    """A module of this package that imports redis-py."""
    with late_thread_pools():  # redis-py 8 imports them
        return import_module(f"miniredis.embedded.{name}")


def _is_redis_py_replaced() -> bool:
    """Whether a test has put a mock in place of a module or a class.  Our classes would keep it for good."""
    present = [(name, module) for name, module in sys.modules.copy().items() if name.partition(".")[0] == "redis"]
    if any(getattr(getattr(module, "__spec__", None), "name", None) != name for name, module in present):
        return True
    members = [each for name, module in present if name != "redis" for each in vars(module).copy().items()]
    return any(
        type(value).__module__ in ("unittest.mock", "mock.mock")
        or (name in _BASE_CLASSES and not (isinstance(value, type) and value.__module__.startswith("redis.")))
        for name, value in members
    )


if not _is_redis_py_replaced():
    with suppress(ImportError):  # the first client raises it; the URLs work without redis-py
        _with_redis_py("clients")
        _with_redis_py("backup")


def open(
    path: str | os.PathLike[str],
    *,
    readonly: bool = False,
    linger: float | None = None,
    snapshot: bool | None = None,
    override: bool = False,
    **directives: object,
) -> Database:
    """Open the database in the folder `path`, which is made if it is missing, and wait until its server is ready.

    Any number of processes of one user may open the same path.  A write that was answered survives the kill of any
    process.  `directives` are those of redis.conf, with underscores: `appendfsync="always"`, `port=6379`.  A list has
    the words of a directive, a list of lists several lines.

    `":memory:"` is a new database that stores nothing.  With `readonly` the folder is only read: the database has the
    data of this moment, and refuses writes.  With `linger` the server stays for so many seconds after the last close,
    so that the next `open` is quick.  With `snapshot=False` the last close writes no dump.rdb if the log has all data.

    Raises `OpenError` with the cause, also if another process has the database open with another value of a keyword.
    With `override` the values of this call replace those of the others, as reloaders and notebooks need it.  If a
    value needs a new server and no other process has the database open, the server is restarted.
    """
    for keyword, flag in (("readonly", readonly), ("snapshot", snapshot), ("override", override)):
        if not isinstance(flag, int) and not (keyword == "snapshot" and flag is None):
            raise TypeError(f"{keyword} must be True or False, not {type(flag).__name__}")
    if linger is not None:
        if isinstance(linger, bool) or not isinstance(linger, int | float):
            raise TypeError(f"linger must be a number of seconds, not {type(linger).__name__}")
        if not 0 <= linger <= MAX_LINGER_S:
            raise ValueError(f"linger must be between 0 and {MAX_LINGER_S} seconds")
    name = places.name_of(path)
    if snapshot is not None and (not snapshot or (override and _leaves_out_snapshot(name))):
        directives[NO_SNAPSHOT] = not snapshot
    given = directives_of(directives)
    handle = Handle(linger, bool(override))
    try:
        places.join(handle, name, given, readonly)
        membership = handle.membership
        if membership.welcome.warning:
            _warn_once(membership.welcome.warning)
        if handle.renaming:
            warnings.warn(f"{name}: {handle.renaming}", stacklevel=2)
        database = Database(membership, name, handle=handle)
        if membership.purpose is not Purpose.STORAGE and not opens_port(given):
            database._finalizer = finalize(database, handle.abandon)
            database._finalizer.atexit = False  # exit handlers may still use the database
    except BaseException:
        handle.abandon()
        raise
    return database


def _leaves_out_snapshot(name: str) -> bool:
    with suppress(OSError, ValueError):
        return NO_SNAPSHOT in Folder(name).kept_keywords()
    return False


@cache
def _warn_once(text: str) -> None:
    log_warning(text)


def _open_again(name: str, temporary_path: str) -> Database:
    handle = Handle()
    try:
        places.join_again(handle, name, temporary_path)
        return Database(handle.membership, name, handle=handle)
    except BaseException:
        handle.abandon()
        raise


class Database:
    """An open database.  It stays open until `close` or the end of the process; threads and forked children can use it.

    `open` creates it.  A temporary database also ends when this object and all its clients are garbage, unless its
    address was handed out.
    """

    def __init__(self, membership: Membership, name: str = "", *, handle: Handle) -> None:
        self._name = name or membership.folder.path
        self._membership = membership
        self._handle = handle
        self._pools: WeakSet[redis.ConnectionPool] = WeakSet()
        self._finalizer: finalize[[], Database] | None = None

    @property
    def path(self) -> str:
        """The absolute path of the folder, or `:memory:`."""
        return self._name

    @property
    def tcp_url(self) -> str:
        """The address for libraries that take a URL: `redis://:SECRET@127.0.0.1:PORT/0`.

        The port opens at the first use, and only the secret lets a client in.  The URL is the same in all processes,
        and stays valid as long as any of them has the database open, also if the server is killed.  Raises `OpenError`.
        """
        handle = self._open_handle()
        if not self._membership.socket_path:
            return self.url
        self._detach_finalizer()
        return handle.tcp_url()

    @property
    def worker_url(self) -> str:
        """A URL like `tcp_url` for the workers of a job queue.  Raises `OpenError`.

        Its clients may use the reserve beyond maxdisk and maxmemory.  Clients of the other URLs stop at the limit.
        """
        login, _, address = self.tcp_url.rpartition("@")
        return f"{login}{WORKER_SUFFIX}@{address}"

    @property
    def url(self) -> str:
        """The address of the Unix socket, `unix://...`, which needs no port.  On Windows it is `tcp_url`.

        It stays valid as long as any process has the database open, also if the server is killed.
        """
        membership = self._open_handle().membership
        self._detach_finalizer()
        password = quote(membership.welcome.password, safe="", errors="surrogateescape")
        login = f":{password}@" if password else ""
        if not membership.socket_path:
            return f"redis://{login}{LOOPBACK}:{membership.welcome.port}/0"
        if "celery" in sys.modules:
            register_scheme()
        return f"unix://{login}{quote(membership.socket_path)}"

    def client(self, **options: Any) -> redis.Redis:
        """A client of redis-py; `options` are those of `redis.Redis` or its pool, except for the address.

        It waits for a server that restarts, but never sends a command twice: after a `ConnectionError` the command has
        run once or not at all.  `close` closes its connections.
        """
        client: redis.Redis = _with_redis_py("clients").new_client(self._open_handle(), options)
        self._pools.add(client.connection_pool)
        self._keep_alive_with(client.connection_pool)
        return client

    def async_client(self, **options: Any) -> redis.asyncio.Redis:
        """A client of redis-py for asyncio; see `client`.  The caller closes it, in the event loop that used it."""
        client: redis.asyncio.Redis = _with_redis_py("clients").new_async_client(self._open_handle(), options)
        self._keep_alive_with(client.connection_pool)
        return client

    def _keep_alive_with(self, pool: Any) -> None:
        pool.miniredis_database = self

    def _detach_finalizer(self) -> None:
        if self._finalizer is not None:
            self._finalizer.detach()

    def backup(self, path: str | os.PathLike[str]) -> None:
        """Write all data to a new or empty folder, which `open` can open.  The database goes on serving meanwhile.

        The backup has the data of one moment during this call.  Raises `OSError`, such as `FileExistsError`, and the
        errors of redis-py; ValueError for a path that names no folder.
        """
        try:
            target = places.name_of(path)
        except OpenError as problem:
            raise ValueError(f"cannot back up to {problem.path}: {problem.cause}") from None
        if target == places.MEMORY:
            raise ValueError(f"cannot back up to {target}: a backup needs a folder")
        encoding = {"encoding": sys.getfilesystemencoding(), "encoding_errors": sys.getfilesystemencodeerrors()}
        with self.client(decode_responses=True, **encoding) as client:
            _with_redis_py("backup").back_up(client, self._membership.folder, target)

    def close(self) -> None:
        """End this use of the database.  The last close returns when the data is saved and the server has ended.

        Raises `OSError` if the data could not be saved; the database is closed all the same.
        """
        try:
            self._detach_finalizer()
            for pool in list(self._pools):
                pool.disconnect()
            self._handle.close()
        except BaseException:
            self._handle.abandon()
            raise

    def _open_handle(self) -> Handle:
        if not self._handle.is_open:
            raise ValueError(f"the database {self.path} is closed")
        self._handle.note_use()
        return self._handle

    def __enter__(self) -> Database:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.close()

    def __reduce__(self) -> tuple[object, ...]:
        """Another process that receives this object, as an argument of multiprocessing, opens the same path."""
        if self._membership.purpose is not Purpose.STORAGE:
            self._detach_finalizer()
            return _open_again, (self.path, self._membership.folder.path)
        return open, (self.path,)

    def __repr__(self) -> str:
        return f"<miniredis.Database {self.path!r}{'' if self._handle.is_open else ', closed'}>"
