"""A client's connection.  It compares each reply with what the checker of the server has told it to expect."""

from dataclasses import dataclass, field

from twisted.internet.defer import Deferred
from twisted.internet.protocol import Protocol

from simulation.excuses import excuse_for
from simulation.network import Connector
from simulation.story import shown, shown_difference
from simulation.wire import LOST, Error, Push, encode, parse, words_of

OPERATOR = "AUTH operator secret"


class ClientHost:
    """The machine of all clients, which is never busy and never fails."""

    host, is_alive, lacks_descriptors = "10.0.1.1", True, False

    @staticmethod
    def post(call, *arguments) -> None:
        call(*arguments)


@dataclass(eq=False)
class Request:
    argv: list[bytes]
    sent_s: float
    #: The raw bytes that the client sends instead of the encoded request.
    data: bytes = b""
    #: The beginnings of the errors that its client has caused on purpose, and whether it has turned the reply off.
    foreseen: tuple[bytes, ...] = ()
    is_silent: bool = False
    has_run: bool = False
    has_changed: bool = False
    #: As it ran: whether it waited for other nodes, and whether its reply was made in pieces.
    is_spread: bool = False
    is_drawn: bool = False
    #: The error of the plain engine for a command whose other replies are not compared.
    plain_error: bytes = b""
    #: What the server showed of its state when it had refused this command of the operator.
    reports: bytes = b""
    #: Whether it was blocked and got what it waited for.
    was_served: bool = False
    #: It has begun, but has changed nothing, and may still be refused.
    is_refusable: bool = False
    #: The ledger's number of its change, and the replication offset before it.
    change: int = 0
    offset: int = 0
    #: The replies that are right; None if any is.  They are compared after `normal`, or else byte by byte.
    expected: list[bytes] | None = None
    normal: object = None
    #: Called when its client has the reply.
    on_acknowledged: list = field(default_factory=list)
    reply: object = None
    is_excused: bool = False


class Connection(Protocol):
    def __init__(self, site, machine, name: str) -> None:
        self.site, self.world, self.machine, self.name = site, site.world, machine, name
        #: Whether its client has closed it, and whether that was because the server did not answer.
        self.is_closed = self.has_timed_out = False
        self.process, self.made_s = None, 0.0
        self.requests: list[Request] = []
        self.is_lost, self.lost_s = False, float("inf")
        self.on_push = None
        #: For a session: its ID on the server, and the messages that it has got.
        self.id, self.pushes = 0, []
        #: The messages that the server has published to it, and that have not arrived.
        self.due_messages: list[bytes] = []
        self.checker = None
        self._answered = 0
        self._done: Deferred | None = None
        self._buffer = b""
        self._connector = Connector(site.network, ClientHost, (machine.host, 6379), self, 1.0)

    def buildProtocol(self, address) -> Protocol:
        return self

    def clientConnectionFailed(self, connector, reason) -> None:
        self.connectionLost(reason)

    def connectionMade(self) -> None:
        address = self.transport.getHost()
        self.site.connections[b"%b:%d" % (address.host.encode(), address.port)] = self
        self.checker, self.process, self.made_s = self.machine.checker, self.transport.other.owner, self.world.now
        self._send(self.requests)

    def _send(self, requests: list[Request]) -> None:
        self.transport.write(b"".join([request.data or encode(request.argv) for request in requests]))

    async def ask(self, commands: list, foreseen: tuple[bytes, ...] = ()) -> list:
        """Send a pipeline, and return its replies."""
        requests = [
            each if isinstance(each, Request) else Request(words_of(each), self.world.now, foreseen=foreseen)
            for each in commands
        ]
        if self.is_lost:
            for request in requests[:1] if self.id and not self.is_closed else ():
                self._judge(request, LOST, b"")
            return [LOST] * len(commands)
        self.requests += requests
        if self.connected:
            self._send(requests)
        self._done = Deferred()
        await self._done
        return [request.reply for request in requests]

    def unanswered(self) -> Request | None:
        return next((each for each in self.requests[self._answered :] if not each.is_silent), None)

    def is_irreplaceable(self) -> bool:
        """Whether it gets pushed messages, or waits for a reply that is made in pieces."""
        verbs = [b" ".join(request.argv[:2]) for request in self.requests]
        lost = [request for request in self.requests[: self._answered] if request.reply is LOST]
        is_drawn = any(request.is_drawn for request in [*lost, *self.requests[self._answered :]])
        return is_drawn or any(b"SUBSCRIBE" in verb or verb == b"CLIENT TRACKING" for verb in verbs)

    def was_broken_early(self) -> bool:
        """Whether a fault has reset it before its client knew that it was made."""
        return self._connector.transport is not None and self._connector.transport.was_broken

    def stop_reading(self) -> None:
        self.transport.pauseProducing()
        self.transport.other.window_bytes = 1000

    def time_out(self) -> None:
        self.has_timed_out = True
        self.close()

    def close(self) -> None:
        self.is_closed = not self.has_timed_out
        if self.connected:
            self.transport.abortConnection()
        else:
            self._connector.stopConnecting()

    def connectionLost(self, reason=None) -> None:
        self.is_lost, self.lost_s = True, self.world.now
        while request := self.unanswered():
            self._answer(request, LOST, b"")

    def dataReceived(self, data: bytes) -> None:
        self._buffer += data
        while self._buffer:
            try:
                reply, end = parse(self._buffer)
            except EOFError:
                return
            raw, self._buffer = self._buffer[:end], self._buffer[end:]
            if self._is_message(reply):
                self.on_push(reply)
            elif request := self.unanswered():
                self._answer(request, reply, raw)
            else:
                self.world.fail(f"{self.name} gets a reply without a request from {self.machine}: {shown(raw)}")

    def _is_message(self, reply) -> bool:
        """Only visitors subscribe with RESP2, where a message is an array."""
        if not isinstance(reply, Push if not self.id else list) or not reply:
            return False
        if reply[0] == b"sunsubscribe":  # also sent unasked, when the slot of the channel has moved
            request = self.unanswered()
            return request is None or request.argv != [b"SUNSUBSCRIBE", reply[1]] or not request.has_run
        if isinstance(reply, Push):
            return not reply[0].endswith(b"subscribe")
        return reply[0] in (b"message", b"pmessage", b"smessage")

    def _answer(self, request: Request, reply, raw: bytes) -> None:
        request.reply = reply
        self._judge(request, reply, raw)
        self._answered = self.requests.index(request, self._answered) + 1
        if self.unanswered() is None:
            self._done.callback(None)

    def _judge(self, request: Request, reply, raw: bytes) -> None:
        world, expected = self.world, request.expected
        world.digest.update(b"%f %b %b" % (world.now, request.argv[0], raw if expected else raw[:1]))
        world.counts["commands"] += 1
        if isinstance(reply, Error) and reply.startswith(request.foreseen):
            return
        if expected is None:
            is_right = not isinstance(reply, Error) and (request.has_run or reply == b"QUEUED" or not self.checker)
        elif request.normal is not None and raw not in expected:
            is_right = request.normal(reply) in [request.normal(parse(each)[0]) for each in expected]
        else:
            is_right = raw in expected
        if is_right:
            world.counts["errors of commands" if isinstance(reply, Error) else "right replies"] += 1
            for call in request.on_acknowledged:
                call()
            return
        asked = f"{self.name} sends {shown(request.argv)} to {self.machine}"
        if not isinstance(reply, Error):
            normal = request.normal or (lambda reply: reply)
            wanted = normal(parse(expected[-1])[0]) if expected else "no reply yet"
            world.fail(f"Wrong reply: {asked}{shown_difference(normal(reply), wanted)}", *self._keys_of(request))
        elif excuse := "client_has_left" if self.is_closed else excuse_for(reply, request, self, self.machine):
            request.is_excused = True
            world.counts[f"excused: {excuse.replace('_', ' ')}"] += 1
        else:
            world.fail(f"Nothing explains {shown(reply)}: {asked}; expected {shown(expected)}", *self._keys_of(request))

    def transaction_of(self, request: Request) -> list[Request]:
        """The requests between MULTI and this EXEC."""
        end = start = self.requests.index(request, max(self._answered - 20, 0))
        while start > 0 and self.requests[start - 1].argv != [b"MULTI"]:
            start -= 1
        return self.requests[start:end]

    def _keys_of(self, request: Request) -> list[bytes]:
        requests = self.transaction_of(request) if request.argv[0] == b"EXEC" else [request]
        return [word for each in requests for word in each.argv if word.startswith(b"{")]
