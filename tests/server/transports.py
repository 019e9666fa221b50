"""Every way to reach a server, each as a `Transport` whose connections behave like blocking sockets."""

import socket
import ssl
import sys
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import pytest
import redis

import miniredis
from embedded.processes import ENVIRONMENT
from miniredis.config.config import Config
from miniredis.data_folder.folder import LOG_FILE
from miniredis.testing.in_memory.memory_socket import MemorySocket
from miniredis.testing.in_memory.memory_stage import MemoryStage
from miniredis.testing.in_memory.sockets import memory_pool
from server.tls_edge import make_files, trusting

from oracle.servers import ServerProcess, free_port

#: A call that takes this long hangs.
PATIENCE_S = 60
#: The size of a client's socket buffers, so that a few megabytes fill all buffers on the way.
BUFFER_BYTES = 64 * 1024
DIRECTIVES = {"appendonly": "yes", "rdbcompression": "no", "save": "", "auto-aof-rewrite-percentage": "0"}


class Way(NamedTuple):
    server: str
    socket: str

    def __str__(self) -> str:
        return f"{self.server}-{self.socket}"


WAYS = [
    *(Way(server, kind) for server in ("hub", "twisted") for kind in ("tcp", "unix", "tls")),
    Way("open", "unix"),
    Way("open_without_epoll", "unix"),
    Way("memory", "memory"),
]


@dataclass
class Transport:
    """`admin` is another client of the same server, and `log` returns the server's log."""

    connect: Callable[[], Any]
    admin: redis.Redis
    log: Callable[[], str]
    #: The server's plain TCP port, if it has one.
    port: int = 0


def connected(address: tuple[str, int] | str, context: ssl.SSLContext | None = None) -> socket.socket:
    client = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
    for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        client.setsockopt(socket.SOL_SOCKET, option, BUFFER_BYTES)
    client.settimeout(PATIENCE_S)
    client.connect(address)
    return client if context is None else context.wrap_socket(client, server_hostname="localhost")


class Servers:
    """Starts each server at its first use; `stack` ends them."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._folder = folder
        self._stack = stack
        self._transports: dict[Way, Transport] = {}

    def transport(self, way: Way) -> Transport:
        if way not in self._transports:
            start = {"hub": self._run, "twisted": self._run, "memory": self._make}.get(way.server, self._open)
            start(way.server)
        return self._transports[way]

    def _run(self, name: str) -> None:
        files = make_files(self._folder / name)
        tls_port = free_port()
        directives = {
            **DIRECTIVES,
            "port": "{port}",
            "bind": "127.0.0.1",
            "dir": "{dir}",
            "unixsocket": "{dir}/s",
            "tls-port": str(tls_port),
            "tls-ca-cert-file": f"{files}/ca.crt",
            "tls-cert-file": f"{files}/redis.crt",
            "tls-key-file": f"{files}/redis.key",
            "fast-endpoint": "yes" if name == "hub" else "no",
        }
        words = [word for directive, value in directives.items() for word in (f"--{directive}", value)]
        process = ServerProcess([sys.executable, "-m", "miniredis", *words], env=ENVIRONMENT)
        self._stack.callback(process.remove)
        process.wait_ready()
        admin = self._stack.enter_context(redis.Redis("127.0.0.1", process.port, socket_timeout=PATIENCE_S))
        for kind, connect in {
            "tcp": partial(connected, ("127.0.0.1", process.port)),
            "unix": partial(connected, f"{process.folder}/s"),
            "tls": partial(connected, ("127.0.0.1", tls_port), trusting(files)),
        }.items():
            self._transports[Way(name, kind)] = Transport(connect, admin, lambda: process.output, process.port)

    def _open(self, name: str) -> None:
        with pytest.MonkeyPatch.context() as patched:
            if name == "open_without_epoll":
                site = self._folder / "site"
                site.mkdir()
                (site / "sitecustomize.py").write_text("import select\nvars(select).pop('epoll', None)\n")
                patched.syspath_prepend(site)  # the server gets this path
            keywords = {directive.replace("-", "_"): value for directive, value in DIRECTIVES.items()}
            db = self._stack.enter_context(miniredis.open(self._folder / name, **keywords))
        admin = db.client(socket_timeout=PATIENCE_S)
        assert (admin.info("server")["multiplexing_api"] == "epoll") == (name == "open")
        connect = partial(connected, db.url.removeprefix("unix://"))
        self._transports[Way(name, "unix")] = Transport(connect, admin, Path(db.path, LOG_FILE).read_text)

    def _make(self, name: str) -> None:
        stage = MemoryStage(Config(), seed=0)
        stage.start(lambda: None)
        self._stack.callback(stage.stop)
        admin = redis.Redis(connection_pool=memory_pool(stage))
        self._transports[Way(name, "memory")] = Transport(
            partial(MemorySocket, stage), admin, lambda: "\n".join(text for _, text in stage.server.logged)
        )
