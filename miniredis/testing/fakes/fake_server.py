"""`FakeServer`: the server of `FakeRedis` and similar clients; takes the arguments of fakeredis's class.

It is a `MiniRedis` in memory whose clock runs, so it has `db`, `faults`, `calls` and `fast_forward`.
"""

import gc
import threading
from typing import Any, ClassVar, Final

from miniredis.config.config import Config
from miniredis.private_names import is_held_by_this_thread
from miniredis.testing.data import Databases
from miniredis.testing.fakes.fake_replies import Variant, Version, version_numbers
from miniredis.testing.fakes.fake_stage import FakeStage
from miniredis.testing.forks import free_in_children
from miniredis.testing.in_memory.memory_stage import MemoryStage, Stage
from miniredis.testing.server import MiniRedis, as_word

__all__ = ["FakeServer", "Version", "server_of"]

SERVER_TYPES: Final = ("redis", "valkey", "dragonfly", "kividb")
#: Options of a connection that are meant for its server.
SERVER_OPTIONS: Final = ("version", "server_type", "lua_modules", "connected", "client_class", "writer")
#: Clients without a version share the server of their address with those of this version, as in fakeredis.
SHARED_VERSION: Final = 7

#: (address, major version, type) -> server.
_by_address: dict[tuple[str, int, str], FakeServer] = {}


class FakeServer(MiniRedis):
    """A server in memory.  `version`: commands that newer versions of Redis added are unknown; 7 and (7,) mean 7.x.

    `config` has directives like those of `MiniRedis`.  After `connected = False` the connections of all clients fail.
    """

    #: Set it to False if tests measure how long a wait takes.
    skips_waits: ClassVar[bool] = True
    #: Suites clear this attribute of fakeredis between their tests.
    _servers_map = _by_address

    def __init__(
        self,
        version: Version | str | int | None = None,
        server_type: str = "redis",
        config: dict[bytes, bytes] | dict[str, str] | None = None,
        **directives: object,
    ) -> None:
        if server_type not in SERVER_TYPES:
            raise ValueError(f"the type of a server is one of {', '.join(SERVER_TYPES)}, not {server_type}")
        self.config = config or {}
        given = {as_word(name).decode(): value for name, value in self.config.items()}
        super().__init__("memory", **given, **directives)  # type: ignore[arg-type]
        self.version = None if version is None else version_numbers(version)
        self.server_type = server_type
        self._is_plain = not given and not directives
        self._connected = True
        self._starting = free_in_children(threading.RLock())

    @property
    def connected(self) -> bool:
        return self._connected

    @connected.setter
    def connected(self, value: bool) -> None:
        self._connected = value
        self._connected_changed()

    def _connected_changed(self) -> None:
        if isinstance(self._stage, MemoryStage):
            self._stage.cut(not self._connected)

    @property
    def dbs(self) -> Databases:
        """`db`, by its name in fakeredis."""
        return self.db

    @property
    def stage(self) -> Stage:
        """The stage; the server starts at its first use."""
        if self._stage is None:
            self._start_once()
        return super().stage

    def _start_once(self) -> None:
        if is_held_by_this_thread(self._starting):
            raise RuntimeError("a signal handler or a destructor has interrupted the start of this server")
        with self._starting:
            # A destructor may send a command, which the server cannot answer yet.
            collects = gc.isenabled()
            try:
                gc.disable()
                self.start()
            finally:
                if collects:
                    gc.enable()

    def _new_stage(self, config: Config) -> Stage:
        kind = type(self)
        variant = Variant(self.version, self.server_type)
        stage = FakeStage(config, self._seed, variant, self._is_plain, lambda: kind.skips_waits)
        stage.is_cut = not self._connected
        return stage

    def __getattr__(self, name: str) -> Any:
        if name in ("db", "calls", "faults"):  # these are created when the server starts
            _ = self.stage
            return self.__dict__[name]
        raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")

    @staticmethod
    def get_server(key: str, version: Version | str | int | None = None, server_type: str = "redis") -> FakeServer:
        """The server for an address: the same for all clients that use the address, until the process ends."""
        known = (key, SHARED_VERSION if version is None else version_numbers(version)[0], server_type)
        found = _by_address.get(known)
        return _by_address.setdefault(known, FakeServer(version, server_type)) if found is None else found

    @staticmethod
    def put_server(key: str, server: FakeServer) -> None:
        """Use this server for clients that connect to this address."""
        _by_address[key, SHARED_VERSION, "redis"] = server

    @staticmethod
    def forget_server(key: str) -> None:
        """Remove the server of this address; the next client that uses it gets a new one."""
        for known in [known for known in _by_address if known[0] == key]:
            del _by_address[known]


def server_of(options: dict[str, Any]) -> MiniRedis:
    """Remove the options about the server from those of a connection, and return the server that they describe."""
    server = options.pop("server", None)
    about = {name: options.pop(name, None) for name in SERVER_OPTIONS}
    if server is None:
        place = options.get("path") or f"{options.get('host', 'localhost')}:{options.get('port', 6379)}"
        server = FakeServer.get_server(str(place), about["version"], about["server_type"] or "redis")
    if about["connected"] is False and isinstance(server, FakeServer):
        server.connected = False
    if not isinstance(server, MiniRedis):
        raise TypeError(f"a server is a FakeServer or a MiniRedis in memory, not {type(server).__name__}")
    return server
