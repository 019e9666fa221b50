"""A console for a server in memory, and browsers for it: HTTP requests, and a WebSocket client made with wsproto."""

import json
import re
from typing import Any
from urllib.parse import urlencode

from wsproto import ConnectionType, WSConnection
from wsproto.events import AcceptConnection, BytesMessage, CloseConnection, Ping, Pong, Request, TextMessage

from miniredis.config.config import Config
from miniredis.testing.memory import MemoryServer
from miniredis.web.console import Console
from miniredis.web.figures import ProcessFigures
from web.scrape import Response, Visit, fetch

ORIGIN = "http://127.0.0.1:8081"


class Reactor:
    """The part of a reactor that the console uses, with the server's clock."""

    def __init__(self, server: MemoryServer) -> None:
        self.callLater = server.clock.callLater
        self.seconds = server.clock.seconds


class ConsoleUnderTest:
    """`ConsoleUnderTest(requirepass="secret")`."""

    def __init__(self, **config: str) -> None:
        settings = Config()
        settings.assign("web-port", b"8081")
        for name, value in config.items():
            settings.assign(name.replace("_", "-"), value.encode())
        server = MemoryServer(settings)
        self.serve(server, Reactor(server))

    def serve(self, server: MemoryServer, reactor: object) -> None:
        self.server = server
        self.edge = ProcessFigures()
        self.console = Console(server.engine, reactor, self.edge)
        self.root = self.console.root()

    def fetch(
        self, path: str, method: str = "GET", body: bytes = b"", peer: str = "127.0.0.1", **headers: str
    ) -> Response:
        return fetch(self.root, path, method, body, peer, **headers)

    def log_in(self, password: str, user: str = "default", peer: str = "127.0.0.1", **headers: str) -> Response:
        body = urlencode({"user": user, "password": password}).encode()
        headers["content_type"] = "application/x-www-form-urlencoded"
        return self.fetch("/login", "POST", body, peer, **headers)

    def cookie(self, password: str | None = None, user: str = "default") -> str:
        """The cookie of a logged-in browser."""
        page = self.fetch("/") if password is None else self.log_in(password, user)
        return cookie_of(page)

    def token(self, cookie: str) -> str:
        found = re.search('name="token" value="([^"]+)"', self.fetch("/", cookie=cookie).text)
        assert found
        return found[1]

    def open(self, cookie: str, **headers: str) -> WebSocket:
        return WebSocket(self, cookie, **headers)

    def advance(self, seconds: float) -> None:
        """Advance one second at a time, so that periodic calls run as with a real clock."""
        while seconds > 0:
            step = min(seconds, 0.1)
            self.server.clock.advance(step)
            seconds = round(seconds - step, 6)


def cookie_of(page: Response) -> str:
    return page.header("set-cookie").partition(";")[0]


class WebSocket:
    """The browser's end of a WebSocket."""

    def __init__(self, under_test: ConsoleUnderTest, cookie: str, **headers: str) -> None:
        self.under_test = under_test
        self.visit = Visit(under_test.root)
        self._unfinished = ""
        self.wire = WSConnection(ConnectionType.CLIENT)
        extra = [("Cookie", cookie), *headers.items()]
        request = self.wire.send(
            Request(
                host="127.0.0.1:8081",
                target="/socket",
                extra_headers=[(name.encode(), value.encode()) for name, value in extra],
            )
        )
        self.visit.protocol.dataReceived(request)
        self.closed: int | None = None
        self.pings = 0
        self.number = 0
        answer = self.visit.received()
        self.is_open = answer.startswith(b"HTTP/1.1 101")
        if self.is_open:
            self.wire.receive_data(answer)
            assert [type(event) for event in self.wire.events()] == [AcceptConnection]
        else:
            self.refusal = Response(answer)

    def send(self, message: object) -> None:
        self.send_text(json.dumps(message))

    def send_text(self, text: str) -> None:
        self.visit.protocol.dataReceived(self.wire.send(TextMessage(text)))

    def send_event(self, event: BytesMessage | CloseConnection | Pong) -> None:
        self.visit.protocol.dataReceived(self.wire.send(event))

    def received(self) -> list[Any]:
        """The messages received since the last call."""
        self.wire.receive_data(self.visit.received())
        found = []
        for event in self.wire.events():
            if isinstance(event, TextMessage):
                self._unfinished += event.data
                if event.message_finished:
                    found.append(json.loads(self._unfinished))
                    self._unfinished = ""
            elif isinstance(event, CloseConnection):
                self.closed = event.code
            elif isinstance(event, Ping):
                self.pings += 1
        return found

    def call(self, *argv: object, lane: str = "page", **more: object) -> Any:
        """The reply of a command."""
        self.number += 1
        self.send({"id": self.number, "lane": lane, "argv": list(argv), **more})
        (message,) = self.received()
        assert message["id"] == self.number
        return message["reply"]

    def request(self, **message: object) -> Any:
        """The message that answers a request, for which the server needs some turns."""
        self.number += 1
        self.send({"id": self.number, **message})
        self.under_test.advance(0.1)
        (answer,) = self.received()
        assert answer.pop("id") == self.number
        return answer

    def scan(self, kind: str = "survey", **scan: object) -> Any:
        """The last state of a new survey or removal."""
        scan.setdefault("name", self.number)
        while not (state := self.request(**{kind: scan})["reply"]).get("done", True):
            pass
        return state

    def lose(self) -> None:
        """Disconnect the browser."""
        self.visit.lose()
