"""Each client of a running server has a Protocol from the Factory, on every transport."""

import pytest
import txredisapi
from pytest_twisted import ensureDeferred
from twisted.application.internet import StreamServerEndpointService
from twisted.internet.defer import gatherResults
from twisted.internet.protocol import Factory, Protocol
from twisted.internet.task import Clock
from twisted.protocols import policies
from zope.interface import implementer

from miniredis.server.endpoint import HubEndpoint
from miniredis.server.interfaces import IDirectSessions
from miniredis.server.protocol import SessionProtocol
from miniredis.server.transport_loop import HubTransport

from oracle.servers import free_port

# Twisted causes these for the certificate of the client.
pytestmark = pytest.mark.filterwarnings("ignore:Passing pyOpenSSL:DeprecationWarning")

WAYS = ("tcp", "unix", "tls")
LARGE = "v" * 1_000_000
with_and_without_hub = pytest.mark.parametrize("has_hub", [True, False])


class Counting(SessionProtocol):
    received = 0
    reason = None

    def dataReceived(self, data):
        self.received += len(data)
        if b"defect" in data:
            raise ZeroDivisionError
        super().dataReceived(data)

    def connectionLost(self, reason):
        assert self.reason is None
        self.reason = reason
        super().connectionLost(reason)


@with_and_without_hub
@ensureDeferred
async def test_a_subclass_sees_all_bytes_and_the_end_of_each_client(servers, has_hub):
    service = servers.new_with_all_ports(fast_endpoint=has_hub)
    service.factory.protocol = Counting
    await servers.start(service)
    clients = [await servers.connect(service, way) for way in WAYS]
    for client in clients:
        await client.set("k", LARGE)
        assert await client.get("k") == LARGE
    protocols = list(service.factory.protocols)
    assert [each.session for each in protocols] == list(service.engine.clients.sessions.values())
    assert [each.connection.is_tls for each in protocols] == [False, False, True]
    for each in protocols:
        assert isinstance(each, Protocol) and each.factory is service.factory
        assert isinstance(each.transport, HubTransport) == has_hub
        assert each.received == each.session.bytes_in > len(LARGE)
    await clients[0].disconnect()
    await clients[2].execute_command("CLIENT", "KILL", "ID", protocols[1].session.id)
    await service.stopService()
    await servers.until(lambda: all(each.reason for each in protocols))


@with_and_without_hub
@ensureDeferred
async def test_a_wrapping_factory_governs_all_ports(servers, has_hub):
    service, clock = servers.new_with_all_ports(fast_endpoint=has_hub), Clock()
    wrapping = service.ports.factory = policies.TimeoutFactory(service.factory, 60)
    wrapping.callLater = clock.callLater
    await servers.start(service)
    for way in WAYS:
        client = await servers.connect(service, way)
        await client.set("k", LARGE)
        assert await gatherResults([client.get("k") for _ in range(8)]) == [LARGE] * 8
    assert [isinstance(each.transport, HubTransport) for each in wrapping.protocols] == [has_hub] * 3
    clock.advance(59)
    await client.ping()
    clock.advance(1)
    await servers.until(lambda: len(wrapping.protocols) == 1)
    assert len(service.engine.clients.sessions) == 1
    assert await client.ping() == "PONG"


@with_and_without_hub
@ensureDeferred
async def test_a_subclass_that_closes_behind_a_wrapper_sends_its_long_reply_first(servers, has_hub):
    class Closing(SessionProtocol):
        def dataReceived(self, data):
            super().dataReceived(data)
            if b"GET" in data:
                self.transport.loseConnection()

    service = servers.new_with_all_ports(fast_endpoint=has_hub)
    service.factory.protocol, service.ports.factory = Closing, policies.WrappingFactory(service.factory)
    await servers.start(service)
    client = await servers.connect(service, "tcp")
    await client.execute_command("SETRANGE", "k", 20_000_000, "x")
    assert len(await client.get("k")) == 20_000_001
    await servers.until(lambda: not service.engine.clients.sessions)


@ensureDeferred
async def test_a_port_of_the_application_is_a_child_and_may_refuse_clients(servers):
    service, port = servers.new(), free_port()
    limited = policies.ThrottlingFactory(service.factory, maxConnectionCount=1)
    StreamServerEndpointService(HubEndpoint(servers.reactor, port, "127.0.0.1"), limited).setServiceParent(service)
    await servers.start(service)
    first = await servers.connect(service, port=port)
    with pytest.raises(txredisapi.ConnectionError):
        await (await servers.connect(service, port=port)).ping()
    limited.throttleReads()
    counted, other = first.incr("n"), await servers.connect(service)
    assert [await other.incr("n"), await other.incr("n")] == [1, 2]
    limited.unthrottleReads()
    assert await counted == 3


@ensureDeferred
async def test_an_exception_in_a_subclass_closes_only_its_connection(servers):
    service = servers.new()
    service.factory.protocol = Counting
    await servers.start(service)
    broken, other = await servers.connect(service), await servers.connect(service)
    await other.ping()
    protocol, _ = service.factory.protocols
    with pytest.raises(txredisapi.ConnectionError):
        await broken.get("defect")
    assert protocol.reason.check(ZeroDivisionError)
    assert (await other.info("clients"))["connected_clients"] == "1"


@ensureDeferred
async def test_a_provider_of_direct_sessions_needs_no_protocol(servers):
    service, hosts = await servers.start(servers.new()), []

    @implementer(IDirectSessions)
    class Direct(Factory):
        engine, hub = service.engine, service.factory.hub

        def keepalive_s(self):
            return 0

        def admit(self, host):
            hosts.append(host)
            return b""

    port = await HubEndpoint(servers.reactor, 0, "127.0.0.1").listen(Direct())
    assert await (await servers.connect(service, port=port.getHost().port)).ping() == "PONG"
    assert hosts == ["127.0.0.1"]
    await port.stopListening()
