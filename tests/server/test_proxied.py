"""Behind the PROXY protocol a client has its own address, and the rights that belong to that address."""

import pytest
from twisted.internet.address import IPv4Address, UNIXAddress
from twisted.internet.endpoints import serverFromString
from twisted.internet.testing import MemoryReactorClock, StringTransport

from miniredis.app.service import MiniRedisService
from miniredis.testing.server import configuration

LOCAL, REMOTE = IPv4Address("TCP", "127.0.0.1", 4000), IPv4Address("TCP", "192.0.2.9", 4000)
TEXT = b"PROXY TCP4 192.0.2.1 192.0.2.2 258 259\r\n"
BINARY = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c" + bytes([192, 0, 2, 1, 192, 0, 2, 2, 1, 2, 1, 3])
FROM_LOOPBACK = b"PROXY TCP4 127.0.0.1 127.0.0.1 258 259\r\n"


def reply_through(proxy, *pieces, **directives):
    reactor = MemoryReactorClock()
    service = MiniRedisService(configuration({"protected_mode": False, **directives}, ()), reactor)
    serverFromString(reactor, "haproxy:tcp:0").listen(service.factory)
    protocol, transport = reactor.tcpServers[0][1].buildProtocol(proxy), StringTransport(proxy, proxy)
    protocol.makeConnection(transport)
    for piece in pieces:
        protocol.dataReceived(piece)
        reactor.advance(0)
    return transport.value()


@pytest.mark.parametrize("proxy", [LOCAL, UNIXAddress(b"s")])
@pytest.mark.parametrize("header", [TEXT, BINARY], ids=["text", "binary"])
def test_a_client_has_the_addresses_of_the_header(proxy, header):
    for pieces in ([header, b"CLIENT INFO\r\n"], [header + b"CLIENT INFO\r\n"]):
        assert b" addr=192.0.2.1:258 laddr=192.0.2.2:259 " in reply_through(proxy, *pieces, maxclients=1)


def test_a_header_without_addresses_leaves_those_of_the_proxy():
    assert b" addr=127.0.0.1:4000 " in reply_through(LOCAL, b"PROXY UNKNOWN \r\nCLIENT INFO\r\n")


@pytest.mark.parametrize(
    ("proxy", "header", "is_local"),
    [
        (LOCAL, FROM_LOOPBACK, True),
        (LOCAL, TEXT, False),
        (UNIXAddress(b"s"), TEXT, False),
        (REMOTE, FROM_LOOPBACK, False),
    ],
)
def test_a_client_is_local_only_if_its_proxy_is_too(proxy, header, is_local):
    reply = reply_through(proxy, header, b"DEBUG SET-ACTIVE-EXPIRE 1\r\n", enable_debug_command="local")
    assert reply.startswith(b"+OK" if is_local else b"-ERR DEBUG command not allowed")
    reply = reply_through(proxy, header, b"PING\r\n", b"PING\r\n", protected_mode=True)
    assert (b"+PONG" in reply, reply.startswith(b"-DENIED")) == (is_local, not is_local)
