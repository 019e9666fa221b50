"""Connections of MIGRATE: reused while they work, closed when idle or silent."""

from typing import Any

from twisted.internet.defer import Deferred
from twisted.internet.protocol import Factory, Protocol

from miniredis.cluster.migration.link import KEPT_S, ReactorLinks, TargetProtocol
from miniredis.cluster.migration.moving import Listener, NotConnected, NotSent, Target
from miniredis.resp.encoder import encode_command
from miniredis.resp.replies import Status

from cluster.wires import Wires


class Scripted(Protocol):
    """Sends the next of `answers` for each request."""

    def __init__(self, answers: list[bytes]) -> None:
        self.answers = answers

    def dataReceived(self, data: bytes) -> None:
        if self.answers:
            transport: Any = self.transport
            transport.write(self.answers.pop(0))


class Listening(Factory):
    def __init__(self, *answers: bytes) -> None:
        self.answers = list(answers)
        self.built = 0

    def buildProtocol(self, addr: Any) -> Any:
        self.built += 1
        return Scripted(self.answers)


def result_of(deferred: Deferred[Any]) -> Any:
    found: list[Any] = []
    deferred.addBoth(found.append)
    return found[0] if found else None


def connected(wires: Wires, links: ReactorLinks) -> Target:
    deferred = links.connect(b"127.0.0.1", 7001, 1)
    wires.run(0.2)
    target: Target = result_of(deferred)
    return target


def test_replies_are_parsed_however_they_are_split(wires: Wires) -> None:
    wires.listeners[7001] = Listening(b"+OK\r\n$3\r\nab")
    asking = connected(wires, ReactorLinks(wires)).ask([[b"SELECT", b"0"], [b"GET", b"k"]], 1)
    replies: list[object] = []
    asking.addCallback(replies.extend)
    wires.flow()
    assert replies == []
    wires.ends[-1].write(b"c\r\n")
    wires.flow()
    assert replies[1] == b"abc"


def test_status_and_integer_replies_are_parsed(wires: Wires) -> None:
    wires.listeners[7001] = Listening(b"+OK\r\n:1\r\n")
    asking = connected(wires, ReactorLinks(wires)).ask([[b"SELECT", b"0"], [b"EXISTS", b"k"]], 1)
    wires.flow()
    status, number = result_of(asking)
    assert isinstance(status, Status)
    assert number == 1


def test_a_timeout_or_an_invalid_reply_ends_the_connection(wires: Wires) -> None:
    for answer in (b"", b"nonsense\r\n"):
        wires.listeners[7001] = Listening(answer)
        target = connected(wires, ReactorLinks(wires))
        asking = target.ask([[b"PING"]], 1)
        wires.run(1.2)
        assert result_of(asking).check(NotSent)
        assert target.has_timed_out == (answer == b"")
        assert result_of(target.ask([[b"PING"]], 1)).check(NotSent)


def test_a_refused_connection_is_reported(wires: Wires) -> None:
    deferred = ReactorLinks(wires).connect(b"127.0.0.1", 7001, 1)
    wires.run(0.1)
    assert result_of(deferred).check(NotConnected)


def test_a_connection_is_reused_and_closed_when_it_stays_idle(wires: Wires) -> None:
    listening = wires.listeners[7001] = Listening()
    links = ReactorLinks(wires)
    target = connected(wires, links)
    links.give_back(target)
    again = connected(wires, links)
    assert again is target
    assert again.is_reused
    links.give_back(again)
    other = ReactorLinks(wires)
    extra = connected(wires, other)
    links.give_back(extra)  # the pool has one already
    wires.run(0.1)
    links.give_back(extra)  # so this one is closed
    wires.run(KEPT_S + 1)
    assert connected(wires, links) is not target
    assert listening.built == 3


def test_idle_connections_are_closed_with_the_server(wires: Wires) -> None:
    wires.listeners[7001] = Listening()
    links = ReactorLinks(wires)
    target = connected(wires, links)
    links.give_back(target)
    links.stop()
    wires.run(0.1)
    assert result_of(target.ask([[b"PING"]], 1)).check(NotSent)


class Heard(Listener):
    def __init__(self) -> None:
        self.words: list[object] = []
        self.is_lost = False

    def receive(self, word: object) -> None:
        self.words.append(word)

    def lost(self) -> None:
        self.is_lost = True


def test_a_listener_receives_messages_sent_without_a_request(wires: Wires) -> None:
    """A message that arrives together with the last reply belongs to the listener."""
    wires.listeners[7001] = Listening(b"+OK\r\n*1\r\n$3\r\nACK\r\n", b"*1\r\n$3\r\nEND\r\n")
    target = connected(wires, ReactorLinks(wires))
    asking = target.ask([[b"BEGIN"]], 1)
    listener = Heard()
    asking.addCallback(lambda _: target.listen(listener))
    wires.run(2)
    assert listener.words == [[b"ACK"]], "and silence does not end it"
    assert target.send([[b"SET", b"k", b"v"]]) == len(encode_command([b"SET", b"k", b"v"]))
    wires.run(0.1)
    assert listener.words == [[b"ACK"], [b"END"]]
    assert target.heard_bytes == 5 + 2 * 13
    assert isinstance(target, TargetProtocol)
    target.pauseProducing()
    assert target.is_full
    target.resumeProducing()
    assert not target.is_full
    wires.ends[-1].write(b"nonsense\r\n")
    wires.run(0.1)
    assert listener.is_lost
