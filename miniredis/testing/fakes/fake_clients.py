"""Common code of the clients for servers in memory: redis-py's and valkey-py's, blocking and asyncio.

The client, its pool and its protocol code are those of the library; the socket is replaced.  redis-py also gets the
shortcuts of `miniredis.redis_py`.
"""

import inspect
from collections.abc import Callable
from functools import cache
from typing import Any, ClassVar, Final, Self

from miniredis.dispatch.clients.session import Session
from miniredis.testing.fakes.fake_server import FakeServer, Version, server_of
from miniredis.testing.in_memory.memory_socket import DirectConnection, MemorySocket
from miniredis.testing.in_memory.memory_stage import MemoryStage
from miniredis.testing.in_memory.memory_streams import StreamConnection
from miniredis.testing.server import MiniRedis

#: Options about the network: encryption, and notifications of server maintenance.
NETWORK_OPTIONS: Final = ("path", "ssl", "maint_notifications_config", "maint_notifications_pool_handler")
#: Options about the server, which are not passed to the client.
ABOUT_SERVER: Final[tuple[str, ...]] = ("server", "version", "server_type", "lua_modules", "connected", "client_class")
#: Options with which a client tells the server the name and version of its library.
ABOUT_LIBRARY: Final = ("driver_info", "lib_name", "lib_version")
CONNECTION_FAILS: Final = "FakeRedis is emulating a connection error."
#: The default limit of a pool protects a server's sockets; connections in memory need none.
MAX_CONNECTIONS: Final = 1 << 31


def parameters_of(function: Callable[..., object]) -> tuple[str, ...]:
    code = getattr(inspect.unwrap(function), "__code__", None)
    return () if code is None else code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]


@cache
def known_options(client_class: Any) -> frozenset[str]:
    """The names of the arguments that the class and its base classes take."""
    constructors = [vars(each)["__init__"] for each in client_class.__mro__ if "__init__" in vars(each)]
    return frozenset(name for constructor in constructors for name in parameters_of(constructor))


def quiet_options_of(client: Callable[..., object], maintenance: Any) -> dict[str, Any]:
    """Options that make a client send fewer commands when it connects, and not retry.

    `maintenance` is the library's module for maintenance notifications, or None.
    """
    names = parameters_of(client)
    options: dict[str, Any] = dict.fromkeys(["driver_info"] if "driver_info" in names else ["lib_name", "lib_version"])
    options["retry"] = None  # by default the library may retry for some seconds
    if maintenance is not None:
        options["maint_notifications_config"] = maintenance.MaintNotificationsConfig(enabled=False)
    return {name: value for name, value in options.items() if name in names}


def connection_options(server: MiniRedis, options: dict[str, Any]) -> dict[str, Any]:
    """The options for a connection, without those that have no meaning in memory."""
    kept = {name: value for name, value in options.items() if name not in NETWORK_OPTIONS}
    kept = {name: value for name, value in kept.items() if not name.startswith(("ssl_", "orig_"))}
    kept.setdefault("socket_timeout", None)  # the library's default would end long blocking commands
    acl = server.engine.acl
    if len(acl.users) <= 1 and not acl.needs_authentication():
        # The options may have the password of a real server, but this server has no users and no password.
        for name in ("username", "password", "credential_provider"):
            kept.pop(name, None)
    return kept


def memory_stage_of(server: MiniRedis) -> MemoryStage:
    stage = server.stage
    if not isinstance(stage, MemoryStage):
        raise TypeError("this server is not in memory: connect to its host and port")
    return stage


class ServerConnection:
    """Mixin for a library's connections of both kinds: finds their server."""

    failure: ClassVar[type[Exception]]
    #: The `socket_timeout` that the library's client gives to its pool by itself.
    default_timeout_s: ClassVar[float | None] = None
    #: The name and version of the library.
    library: ClassVar[tuple[str, str]] = ("", "")
    #: The library's own class, for a server with a port.
    tcp_class: ClassVar[Any]

    def __new__(cls, **options: Any) -> Any:
        """The connection to the `fake_server` of a `TcpFakeServer` is an ordinary one."""
        server = options.get("server")
        if not isinstance(server, FakeServer) or server.mode == "memory":
            return super().__new__(cls)
        server_of(options)
        options = connection_options(server, options)
        return cls.tcp_class(**{**options, "host": server.host, "port": server.port})

    def __init__(self, **options: Any) -> None:
        self.server = server_of(options)
        super().__init__(**connection_options(self.server, options))

    def _name_library(self, session: Session) -> None:
        """Do what CLIENT SETINFO does, without the time of two requests."""
        session.library_name, session.library_version = (text.encode() for text in self.library)


class BlockingConnection(ServerConnection, DirectConnection):
    """Mixin for a library's `Connection`."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**{**options, "parser_class": self.plain_parser})

    def _connect(self) -> Any:
        connected = MemorySocket(memory_stage_of(self.server), self.failure(CONNECTION_FAILS))
        connected.settimeout(self.socket_timeout)
        self._name_library(connected.client.session)
        return connected


class AsyncConnection(ServerConnection, StreamConnection):
    """Mixin for a library's asyncio `Connection`."""

    async def _connect(self) -> None:
        streams = self._open(memory_stage_of(self.server), self.failure(CONNECTION_FAILS))
        self._name_library(streams.client.session)


class FakeClient:
    """Mixin for a library's client.  It connects to `server`, or to the server of its `host`, or to a new server.

    Options that the library does not know are ignored, as by fakeredis.
    """

    connection_class: ClassVar[Any]
    pool_class: ClassVar[Any]
    default_server_type: ClassVar[str] = "redis"
    #: Options that stop the library from sending its name and from requesting maintenance notifications.
    quiet_options: ClassVar[dict[str, Any]] = {}
    connection_pool: Any

    def __init__(
        self,
        *args: Any,
        server: MiniRedis | None = None,
        version: Version | str | int | None = None,
        server_type: str | None = None,
        lua_modules: set[str] | None = None,
        connected: bool = True,
        connection_class: Any = None,
        connection_pool_class: Any = None,
        **options: Any,
    ) -> None:
        server_type = server_type or self.default_server_type
        client_class: Any = type(self)
        known = known_options(client_class)
        options = {name: value for name, value in options.items() if name in known}
        if options.get("connection_pool") is not None:
            super().__init__(*args, **options)
            return
        super().__init__(*args, **self._quietly(options))
        settings = self.connection_pool.connection_kwargs
        if (
            "socket_timeout" not in options
            and settings.get("socket_timeout") == self.connection_class.default_timeout_s
        ):
            settings["socket_timeout"] = None
        if server is None and not (args or "host" in options or options.get("unix_socket_path")):
            server = FakeServer(version, server_type)
        if connection_pool_class is not None:
            limit = {"max_connections": options["max_connections"]} if options.get("max_connections") else {}
            self.connection_pool = connection_pool_class(**self.connection_pool.connection_kwargs, **limit)
        about = {"server": server, "version": version, "server_type": server_type, "connected": connected}
        self._move_to_memory(self.connection_pool, about, options, connection_class)

    @classmethod
    def from_url(cls, url: str, *args: Any, **options: Any) -> Self:
        # Not by the library's method, which a test may have replaced by this one.
        about = {name: options.pop(name) for name in ABOUT_SERVER if name in options}
        about.setdefault("server_type", cls.default_server_type)
        connection_class = options.pop("connection_class", None)
        pool_class = options.pop("connection_pool_class", cls.pool_class)
        single = options.pop("single_connection_client", bool(args and args[0]))
        closes_pool = options.pop("auto_close_connection_pool", None)
        pool = pool_class.from_url(url, **cls._quietly(options))
        cls._move_to_memory(pool, about, options, connection_class)
        client: Any = cls(connection_pool=pool, single_connection_client=single)
        client.auto_close_connection_pool = closes_pool is not False
        return client  # type: ignore[no-any-return]

    @classmethod
    def _quietly(cls, options: dict[str, Any]) -> dict[str, Any]:
        """Add the quiet options, except those about the library if the test names one."""
        left_out = ABOUT_LIBRARY if any(name in options for name in ABOUT_LIBRARY) else ()
        return {**{name: value for name, value in cls.quiet_options.items() if name not in left_out}, **options}

    @classmethod
    def _move_to_memory(cls, pool: Any, about: dict[str, Any], options: dict[str, Any], connection_class: Any) -> None:
        """Make the library's connection pool connect to a server in memory.  `options` are those of the test."""
        known = {**pool.connection_kwargs, **about}
        server = server_of(dict(known))
        known.pop("connected", None)  # it is the initial state, not that of each new connection
        if "retry" not in options:
            # By default the library may retry for some seconds.
            known["retry"] = None
        if pool.max_connections == _default_limit(cls.pool_class) and type(pool) is cls.pool_class:
            pool.max_connections = options.get("max_connections") or MAX_CONNECTIONS
        is_fake = isinstance(connection_class, type) and issubclass(connection_class, ServerConnection)
        pool.connection_class = connection_class if is_fake else cls.connection_class
        pool.connection_kwargs = {**known, "server": server}
        if not is_fake and not options.get("event_dispatcher"):
            cls.adapt_pool(pool)

    @staticmethod
    def adapt_pool(pool: Any) -> None:
        """The clients of redis-py add its shortcuts here."""


@cache
def _default_limit(pool_class: Any) -> int:
    limit: int = pool_class().max_connections
    return limit


def kept_connection(pool: Any) -> Any:
    """A connection for one client alone; valkey-py requires a command name as an argument."""
    parameters = inspect.signature(pool.get_connection).parameters.values()
    needed = [each for each in parameters if each.default is each.empty and each.kind is each.POSITIONAL_OR_KEYWORD]
    return pool.get_connection(*["_" for _ in needed])


class BlockingClient(FakeClient):
    """A FakeClient with the option `single_connection_client`."""

    connection: Any

    def __init__(self, *args: Any, **options: Any) -> None:
        single = options.pop("single_connection_client", False)
        super().__init__(*args, **options)
        if single:
            self.connection = kept_connection(self.connection_pool)
