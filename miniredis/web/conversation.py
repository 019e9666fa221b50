"""The console's WebSocket: requests and replies, events, and a sample per second while charts are shown.

Messages are JSON.  From the page:

    {"id": 1, "lane": "page", "db": 0, "argv": ["GET", "key"]}      ->  {"id": 1, "reply": ...}
    {"id": 2, "edit": {...}}                                        ->  {"id": 2, "reply": ...}; see edits.py
    {"id": 3, "survey": {...}}, {"id": 4, "remove": {...}}          ->  {"id": 3, "reply": ...}; see scans.py
    {"id": 5, "similar": {...}}                                     ->  {"id": 5, "reply": ...}; see similar.py
    {"id": 6, "decode": {...}}                                      ->  {"id": 6, "reply": ...}; see readable/layers.py
    {"watch": true}                                                 ->  {"sample": {...}} once a second

and events without a request: `{"lane": "feed", "events": [...], "skipped": 0}`.  Each lane is a separate connection to
the engine, so that MULTI at the command line does not affect the key browser.  While a page does not read, events and
samples are dropped and its requests wait in a queue, so that no output piles up in memory.  The lane "large" is for an
element that is too large for the others.

In a cluster a command runs where its keys are; one without keys runs here, or on the node whose ID is given as "node".
A reply from another node has that node's address as "node".
"""

import json
from collections import deque
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Final

from twisted.internet.defer import Deferred, DeferredLock
from twisted.internet.interfaces import IAddress, IPushProducer
from twisted.internet.task import LoopingCall, deferLater
from twisted.python.failure import Failure
from wsproto.utilities import LocalProtocolError
from zope.interface import implementer

from miniredis.server.protocol import SessionFactory
from miniredis.web.edits import Edit, parse_edit
from miniredis.web.live import LiveFigures, Sample
from miniredis.web.local_client import LocalClient
from miniredis.web.logins import Login
from miniredis.web.node_client import Endpoint, NodeClient
from miniredis.web.readable.layers import Stored, parse_stored, readable
from miniredis.web.replies import command_of, error_of
from miniredis.web.router import CHANGE_USER, HERE, LineRouter, Nodes, Router
from miniredis.web.scans import Scanner, Scans, parse_scan
from miniredis.web.similar import parse_example, similar_documents

LANES: Final = ("page", "large", "line", "feed")
#: Events are collected and sent ten times a second; at most MAX_EVENTS are kept.
EVENTS_EVERY_S: Final = 0.1
MAX_EVENTS: Final = 200
PING_EVERY_S: Final = 20
PROBE_AFTER_S: Final = 0.5
#: Requests without a reply, and the characters of those among them that wait in the queue.
MAX_WAITING: Final = 1000
MAX_QUEUED_LENGTH: Final = 16 << 20
#: Our own status codes for closing a WebSocket.
LOGGED_OUT: Final = 4401
BAD_MESSAGE: Final = 4400
TOO_MANY: Final = {"error": "ERR too many pending commands: replies are not read"}
KEEPS_USER: Final = {"error": "ERR other machines cannot change their user while the default user has no password"}

#: Runs a request, and returns the message for the page without its "id".
type Run = Callable[[], Coroutine[Any, Any, dict[str, object]]]


@implementer(IPushProducer)
class Conversation:
    """The WebSocket of one page.  Implements WebSocketProtocol of twisted.web.websocket."""

    def __init__(
        self,
        login: Login,
        factory: SessionFactory,
        addresses: tuple[IAddress, IAddress],
        live: LiveFigures,
        reactor: Any,
        end_login: Callable[[], None],
        *,
        is_at_this_machine: bool,
    ) -> None:
        self._is_at_this_machine = is_at_this_machine
        self.login = login
        self._end_login = end_login
        self._factory = factory
        self._addresses = addresses
        self._live = live
        self._reactor = reactor
        self._transport: Any = None
        self._nodes = Nodes(factory.engine.commands, factory.engine.config, factory.engine.parts)
        self._routers: dict[str, Router] = {}
        #: The routers of edits and scans.
        self._own_routers: set[Router] = set()
        self._scans: Scans | None = None
        self._events: dict[str, list[object]] = {}
        self._skipped = 0
        self._flush: Any = None
        self._probe: Any = None
        self._is_paused = False
        self._is_over = False
        self._waiting = 0
        #: The requests that have not begun, with their numbers and lengths.
        self._queue: deque[tuple[int, Run, int]] = deque()
        self._queued_length = 0
        #: Values are decoded one at a time, because each may take much memory.
        self._decoding = DeferredLock()
        self._undecoded_bytes = 0
        self._heard = True
        self._pings = LoopingCall(self._ping)
        self._pings.clock = reactor

    # -- called by the WebSocket

    def negotiationStarted(self, transport: Any) -> None:
        self._transport = transport

    def negotiationFinished(self) -> None:
        # The connection would still call the HTTP channel that handled the upgrade: replace it.
        self._transport.detachProducer()
        self._transport.attachProducer(self)
        self.login.on_end.append(self._logged_out)
        self._pings.start(PING_EVERY_S, now=False).addErrback(lambda failure: None)

    def textMessageReceived(self, message: str) -> None:
        if self._is_over:
            return
        self._heard = True
        try:
            request = json.loads(message)
            if "watch" in request:
                self._watch(bool(request["watch"]))
                return
            number = int(request["id"])
            run = self._checked(request)
        except ValueError, KeyError, TypeError, AttributeError, OverflowError, RecursionError:
            self._end(BAD_MESSAGE)
            return
        if self._waiting >= MAX_WAITING or self._queued_length >= MAX_QUEUED_LENGTH:
            self._send({"id": number, "reply": TOO_MANY})
            return
        self._waiting += 1
        self._queue.append((number, run, len(message)))
        self._queued_length += len(message)
        self._run_queue()

    def bytesMessageReceived(self, data: bytes | bytearray) -> None:
        self._end(BAD_MESSAGE)

    def pongReceived(self, payload: bytes) -> None:
        self._heard = True

    def connectionLost(self, reason: Failure) -> None:
        self._release()

    def _release(self) -> None:
        """Stop all work for the page, and close its lanes."""
        self._is_over = True
        self._queue.clear()
        if self._pings.running:
            self._pings.stop()
        for call in (self._flush, self._probe):
            if call is not None:
                call.cancel()
        self._flush = self._probe = None
        if self._logged_out in self.login.on_end:
            self.login.on_end.remove(self._logged_out)
        self._live.remove(self._sampled)
        for router in [*self._routers.values(), *self._own_routers]:
            router.close()
        self._routers, self._own_routers, self._scans = {}, set(), None

    # -- backpressure

    def pauseProducing(self) -> None:
        self._is_paused = True

    def resumeProducing(self) -> None:
        self._is_paused = False
        self._run_queue()

    def stopProducing(self) -> None:
        self._is_paused = True

    # -- internal methods

    def _run_queue(self) -> None:
        """A long reply pauses the connection until it is sent, also if the page reads at once."""
        while self._queue and not self._is_paused and not self._is_over:
            number, run, length = self._queue.popleft()
            self._queued_length -= length
            Deferred.fromCoroutine(run()).addErrback(self._failed).addCallback(self._replied, number)

    def _send(self, message: dict[str, object]) -> None:
        self._write(lambda: self._transport.sendTextMessage(json.dumps(message, separators=(",", ":"))))

    def _write(self, send_frame: Callable[[], None]) -> None:
        """Twisted does not report the close frame of the page, only the end of the connection a little later."""
        try:
            if not self._is_over:
                send_frame()
        except LocalProtocolError:
            self._is_over = True

    def _router(self, name: str) -> Router:
        if name not in LANES:
            raise ValueError("no such lane")
        if name not in self._routers:
            self._routers[name] = self._new_router(name)
        return self._routers[name]

    def _page_scans(self) -> Scans:
        if self._scans is None:
            router = self._new_router("page")
            self._own_routers.add(router)
            self._scans = Scans(Scanner(self._factory.engine, router, self.login.user))
        return self._scans

    def _new_router(self, name: str) -> Router:
        """Its lanes connect when they are first used."""
        user, password = self.login.user, self.login.password
        on_event = partial(self._event, name)
        is_of_page, is_large = name in ("page", "large"), name == "large"
        here = LocalClient(
            self._factory, self._addresses, user, password, on_event, self._end_login, self._closed, is_of_page,
            is_large=is_large,
        )  # fmt: skip

        def open_lane(endpoint: Endpoint) -> NodeClient:
            return NodeClient(
                self._reactor, endpoint, user, password, on_event, may_block=not is_of_page, is_large=is_large
            )

        return (LineRouter if name == "line" else Router)(self._nodes, here, open_lane, self._reactor)

    def _checked(self, request: Any) -> Run:
        """Check a request; returns the function that runs it."""
        if "edit" in request:
            edit = parse_edit(request["edit"])
            if any(argv[0].lower() in CHANGE_USER for argv in (*edit.commands, *(each.argv for each in edit.checks))):
                raise ValueError("an edit keeps its user")
            return partial(_as_message, self._edit, edit)
        if "survey" in request:
            return partial(_as_message, self._page_scans().survey, parse_scan(request["survey"]))
        if "remove" in request:
            return partial(_as_message, self._page_scans().remove, parse_scan(request["remove"]))
        if "similar" in request:
            search = partial(similar_documents, self._router("page"))
            return partial(_as_message, search, parse_example(request["similar"]))
        if "decode" in request:
            return partial(_as_message, self._decode, parse_stored(request["decode"]))
        db, node_id = request.get("db"), request.get("node", "")
        if (db is not None and not isinstance(db, int)) or not isinstance(node_id, str):
            raise ValueError("db is a number, and node a text")
        return partial(self._command, self._router(request["lane"]), command_of(request["argv"]), db, node_id)

    async def _command(self, router: Router, argv: list[bytes], db: int | None, node_id: str) -> dict[str, object]:
        if argv[0].lower() in CHANGE_USER and not (
            self._is_at_this_machine or self._factory.engine.acl.needs_authentication()
        ):
            return {"reply": KEEPS_USER}
        place = self._nodes.named(node_id) if node_id else HERE
        if place is None:
            return {"reply": {"error": "ERR the cluster has no such node"}}
        routed = await router.call(argv, db, place)
        self.login.users.add(router.here.user_name())
        if routed.place.node is None:
            return {"reply": routed.reply}
        return {"reply": routed.reply, "node": str(self._nodes.endpoint(routed.place.node))}

    async def _edit(self, edit: Edit) -> object:
        """An edit has new lanes, so that no other command of the page gets into its transaction."""
        router = self._new_router("large")  # a check may read a large element
        self._own_routers.add(router)
        try:
            return await router.edit(edit)
        finally:
            self._own_routers.discard(router)
            router.close()

    async def _decode(self, stored: Stored) -> object:
        if self._undecoded_bytes > 2 * MAX_QUEUED_LENGTH:
            return TOO_MANY
        self._undecoded_bytes += len(stored.data)
        async with self._decoding:
            self._undecoded_bytes -= len(stored.data)
            if self._is_over:
                return None
            steps = readable(stored)
            while True:
                try:
                    next(steps)
                except StopIteration as end:
                    return end.value
                await deferLater(self._reactor, 0)

    def _failed(self, failure: Failure) -> dict[str, object]:
        assert failure.value is not None
        self._factory.engine.log.defect("the console failed", failure.value)
        return {"reply": {"error": "ERR internal error; the log has the reason"}}

    def _replied(self, message: dict[str, object], number: int) -> None:
        self._waiting -= 1
        self._send({"id": number, **message})

    def _event(self, lane: str, event: object) -> None:
        if self._is_paused or sum(map(len, self._events.values())) >= MAX_EVENTS:
            self._skipped += 1
            return
        self._events.setdefault(lane, []).append(event)
        if self._flush is None:
            self._flush = self._reactor.callLater(EVENTS_EVERY_S, self._send_events)

    def _send_events(self) -> None:
        self._flush = None
        events, self._events = self._events, {}
        skipped, self._skipped = self._skipped, 0
        for lane, gathered in events.items():
            self._send({"lane": lane, "events": gathered, "skipped": skipped})
            skipped = 0

    def _closed(self) -> None:
        """The server has closed a lane: check soon whether its user may still log in."""
        if self._probe is None and not self._is_over:
            self._probe = self._reactor.callLater(PROBE_AFTER_S, self._try_again)

    def _try_again(self) -> None:
        self._probe = None
        self._router("page").here.call([b"PING"])

    def _watch(self, wanted: bool) -> None:
        self._live.remove(self._sampled)
        if wanted:
            self._live.add(self._sampled)

    def _sampled(self, sample: Sample) -> None:
        """Send the sample only if the user may run INFO; this is checked each time, since permissions can change."""
        if not self._is_paused:
            self._router("page").here.call([b"INFO", b"server"]).addCallback(self._may_see, sample)

    def _may_see(self, reply: object, sample: Sample) -> None:
        refusal = error_of(reply)
        self._send({"refused": refusal} if refusal else {"sample": sample})

    def _ping(self) -> None:
        if not self._heard:
            self._end(1001)
        if self._is_over:
            return
        self._heard = False
        self._write(self._transport.ping)

    def _logged_out(self) -> None:
        self._end(LOGGED_OUT)
        self._release()  # a page can delay the end of its connection, and a blocked command would still run

    def _end(self, code: int) -> None:
        """Close the WebSocket from this side: nothing is sent afterwards, though more messages may arrive."""
        self._write(lambda: self._transport.loseConnection(code))
        self._is_over = True


async def _as_message[Asked](run: Callable[[Asked], Coroutine[Any, Any, object]], asked: Asked) -> dict[str, object]:
    return {"reply": await run(asked)}
