"""The asynchronous client, the blocking client, and the way of a command through a cluster."""

from types import SimpleNamespace

import pytest
from twisted.internet.task import Clock
from twisted.internet.testing import StringTransport

from miniredis.remote.blocking import BlockingClient, ServerClosed
from miniredis.remote.protocol import ClientProtocol, Request
from miniredis.remote.redirections import Route, slot_map
from miniredis.replication.synchronous.peers import LONGEST_REPLY, Peer, Standing
from miniredis.resp.encoder import encode_reply
from miniredis.testing.memory import MemoryServer


def test_requests_wait_for_the_connection_and_for_a_condition():
    client, transport, answered = ClientProtocol(), StringTransport(), []
    login = Request(b"login ", 1, answered.append)
    login.is_condition = True
    client.request(login)
    client.request(Request(b"two commands", 2, answered.append))
    client.makeConnection(transport)
    assert transport.value() == b"login "
    for byte in b":1\r\n:2\r\n:3\r\n":
        client.dataReceived(bytes([byte]))
    assert (transport.value(), answered) == (b"login two commands", [[1], [2, 3]])


def test_a_client_that_ends_in_a_callback_takes_no_further_reply_and_leaves_no_timer():
    client, left, second = ClientProtocol(Clock()), [], Request(b"b", 1)
    client.makeConnection(StringTransport())
    client.set_timeout(1)
    client.request(Request(b"a", 1, lambda replies: left.extend(client.end())))
    client.request(second)
    client.dataReceived(b":1\r\n:2\r\ninvalid\r\n")
    client.request(Request(b"c", 1))
    assert (left, second.replies, client.transport.value()) == ([[second], []], [], b"ab")
    assert not client.clock.getDelayedCalls()


@pytest.mark.parametrize(
    ("data", "standing"),
    [
        (b"HTTP/1.1 400\r\n", Standing.BUSY),
        (b"*2\r\n$%d\r\n%s\r\n" % (LONGEST_REPLY, bytes(LONGEST_REPLY)), Standing.UNREACHABLE),
    ],
    ids=["invalid", "too long"],
)
def test_a_member_with_an_unusable_reply_is_disconnected(data, standing):
    events = []
    link = SimpleNamespace(local=b"10.0.0.1:2", send=len, close=lambda: events.append("closed"))
    network = SimpleNamespace(connect=lambda *arguments: link)
    peer = Peer(MemoryServer().engine, network, b"10.0.0.2:6379", 1, lambda: events.append("changed"))
    peer.link_made()
    peer.link_received(data)
    assert (events, peer.is_waiting, peer.standing) == (["closed", "changed"], False, standing)


@pytest.mark.parametrize("size", [1, 7, 1000])
def test_the_blocking_client_reads_resp3_in_any_pieces(size):
    replies = [b"%1\r\n$3\r\na\r\n\r\n*1\r\n,1.5\r\n", b"*3\r\n_\r\n+OK\r\n-ERR no\r\n", b"=7\r\ntxt:\r\n\r\r\n"]
    data = b"".join(replies)
    pieces = (data[at : at + size] for at in range(0, len(data), size))
    client = BlockingClient(SimpleNamespace(recv=lambda _: next(pieces, b"")))
    assert [encode_reply(reply, 3) for reply in client.read_many(3)] == replies
    with pytest.raises(ServerClosed):
        client.read()


def test_only_moved_changes_the_map_and_redirections_are_limited():
    slots = slot_map([[0, 16383, [b"a", 1, b"id"]]], lambda host, port: (host, port))
    route = Route(("a", 1), lambda to, sender: (to.host or sender[0], to.port), 2)
    for error in ("", "ERR MOVED 5 b:2", "MOVED 16384 b:2", "MOVED 5 b"):
        assert not route.follow(error, slots)
    assert route.follow("ASK 5 ::1:2", slots)
    assert (route.node, route.is_asking, slots.primaries[5]) == (("::1", 2), True, ("a", 1))
    assert route.follow("MOVED 5 ?:3", slots)
    assert (route.node, route.is_asking, slots.primaries[5]) == (("::1", 3), False, ("::1", 3))
    assert not route.follow("MOVED 5 a:1", slots)
