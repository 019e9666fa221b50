"""Whole servers in the reactor of pytest-twisted, with txredisapi as their client."""

import pytest_twisted
import txredisapi
from twisted.internet import ssl
from twisted.internet.task import deferLater

from miniredis.app.service import MiniRedisService
from miniredis.testing.server import configuration
from server.tls_edge import make_files

from oracle.servers import free_port

HOST = "127.0.0.1"


class Servers:
    def __init__(self, reactor, folder):
        self.reactor = reactor
        self.folder = folder
        self.services = []
        self.clients = []

    def new(self, sentinel=(), **directives):
        config = configuration({"port": free_port(), "bind": HOST, "dir": self.folder, **directives}, sentinel)
        service = MiniRedisService(config, self.reactor)
        service.tunes_collector = False
        self.services.append(service)
        return service

    def new_with_all_ports(self, **directives):
        files = make_files(self.folder / "tls")
        return self.new(
            tls_port=free_port(),
            tls_cert_file=files / "redis.crt",
            tls_key_file=files / "redis.key",
            tls_ca_cert_file=files / "ca.crt",
            unixsocket="s",
            **directives,
        )

    async def start(self, service):
        ready = []
        service.on_ready.append(lambda: ready.append(True))
        service.startService()
        await self.until(lambda: ready)
        return service

    async def connect(self, service, way="tcp", port=0):
        if way == "unix":
            connecting = txredisapi.UnixConnection("s", reconnect=False)
        elif way == "tls":
            ca, *own = ((self.folder / "tls" / name).read_text() for name in ("ca.crt", "client.crt", "client.key"))
            options = ssl.optionsForClientTLS(
                "localhost", ssl.Certificate.loadPEM(ca), ssl.PrivateCertificate.loadPEM("".join(own))
            )
            connecting = txredisapi.Connection(HOST, service.tls_port(), reconnect=False, ssl_context_factory=options)
        else:
            connecting = txredisapi.Connection(HOST, port or service.tcp_port(), reconnect=False)
        self.clients.append(await connecting)
        return self.clients[-1]

    async def until(self, condition):
        deadline = self.reactor.seconds() + 60
        while not condition():
            assert self.reactor.seconds() < deadline
            await deferLater(self.reactor, 0.002)


@pytest_twisted.async_yield_fixture()
async def servers(global_reactor, tmp_path, monkeypatch):
    """After the test, nothing of the servers may be left in the reactor."""
    monkeypatch.chdir(tmp_path)

    def watched():
        return {*global_reactor.getReaders(), *global_reactor.getWriters(), *global_reactor.getDelayedCalls()}

    before = watched()
    servers = Servers(global_reactor, tmp_path)
    yield servers
    for client in servers.clients:
        await client.disconnect()
    for service in servers.services:
        if service.running:
            await service.stopService()
    await servers.until(lambda: watched() <= before)
