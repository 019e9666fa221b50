"""The admin console: its pages, and who may see them.

    GET  /              a page in any case: the console for users who are logged in, else the login form
    POST /login         user and password, checked by the engine like those of AUTH
    POST /logout
    GET  /static/NAME   the console's files; they need no login, since they contain no data
    GET  /api/status    INFO as JSON
    GET  /api/directives  what each directive is for
    POST /api/command   {"argv": [...], "db": 0}
    POST /api/upload, /api/import   a file for `miniredis import`; see uploads.py
    GET  /socket        the console's WebSocket

Without a login, pages with data and unknown paths answer 401.  Requests with an unknown Host, or from a page of another
origin, are refused before anything else is checked.  If the default user has no password, people at the server's
machine are logged in as that user automatically; from other machines a password is always required.

The port of `miniredis console` has a secret, which the engine checks as the default user's password.  The link that the
program prints is `/login?secret=...`.
"""

import json
import secrets
from collections.abc import Callable
from functools import partial
from http import HTTPStatus
from typing import Any, Final

from twisted.internet.address import IPv4Address, IPv6Address
from twisted.internet.defer import Deferred
from twisted.internet.interfaces import IAddress
from twisted.web.http import Request as HTTPRequest
from twisted.web.resource import Resource
from twisted.web.server import NOT_DONE_YET, Request
from twisted.web.websocket import WebSocketResource

from miniredis import __version__
from miniredis.dispatch.executor import Engine
from miniredis.private_names import has_disconnected
from miniredis.server.protocol import SessionFactory
from miniredis.web.assets import Assets
from miniredis.web.conversation import Conversation
from miniredis.web.edits import Edit, Editor
from miniredis.web.figures import ProcessFigures
from miniredis.web.live import LiveFigures
from miniredis.web.local_client import LocalClient
from miniredis.web.logins import Login, Logins
from miniredis.web.origin import host_is_ours, is_at_this_machine, origin_is_ours
from miniredis.web.replies import command_of, error_of
from miniredis.web.site import Page, answer
from miniredis.web.uploads import UploadError, Uploads

POLICY: Final = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
)
SECURITY_HEADERS: Final = {
    "content-security-policy": POLICY,
    # With `no-referrer`, browsers would send "null" as the Origin of our own form.
    "referrer-policy": "same-origin",
    "x-frame-options": "DENY",
    "cross-origin-opener-policy": "same-origin",
    "cross-origin-resource-policy": "same-origin",
    "cache-control": "no-store",
}
NO_PASSWORD_HERE: Final = "The default user has no password: everybody on this machine can use this console. "
SET_PASSWORD: Final = "Set a password with CONFIG SET requirepass."
#: The server of a folder may restart at any time, and then forgets what CONFIG SET did.
PASS_PASSWORD: Final = "Use `miniredis console PATH` instead of web_port=, or pass requirepass= to miniredis.open."
OPEN_LINK: Final = "Open the link that `miniredis console` has printed."
NO_PASSWORD_THERE: Final = (
    "The default user has no password, so it can only be used on the machine of the server. From other machines, "
    "log in as a user with a password."
)


def _nothing() -> None:
    """The default for callbacks that are not needed."""


def address_of(address: IAddress | None) -> str:
    return str(address.host) if isinstance(address, IPv4Address | IPv6Address) else ""


class Console:
    """The console of one server."""

    def __init__(self, engine: Engine, reactor: Any, figures: ProcessFigures) -> None:
        self.engine = engine
        self.reactor = reactor
        self.logins = Logins(lambda: engine.time.monotonic_ns() / 1e9)
        self.factory = SessionFactory(engine, partial(reactor.callLater, 0))
        self.live = LiveFigures(engine, figures, reactor)
        self.assets = Assets()
        self.uploads = Uploads(self.factory, reactor)
        self.port = engine.config.int("web-port")
        #: Whether its port has a secret.
        self.needs_link = False
        self.is_closed = False
        engine.acl.on_revoked.append(self._end_logins_of)

    @property
    def cookie(self) -> bytes:
        """Browsers send cookies to all ports of a host, so each console needs a cookie name of its own."""
        return f"miniredis-{self.port}".encode()

    def root(self) -> Resource:
        """The tree of pages for web-port."""
        root = Root(self)
        root.putChild(b"login", LoginPage(self))
        root.putChild(b"logout", LogoutPage(self))
        root.putChild(b"static", StaticFiles(self))
        root.putChild(b"socket", SocketPage(self))
        api = Nowhere(self)
        api.putChild(b"status", StatusPage(self))
        api.putChild(b"command", CommandPage(self))
        api.putChild(b"directives", DirectivesPage(self))
        api.putChild(b"upload", UploadPage(self))
        api.putChild(b"import", ImportPage(self))
        root.putChild(b"api", api)
        return root

    def close(self) -> None:
        """End all logins and close their WebSockets."""
        if not self.is_closed:
            self.engine.acl.on_revoked.remove(self._end_logins_of)
        self.is_closed = True
        self.logins.end_all()
        self.live.stop()

    # -- logins

    def login_of(self, request: Request) -> Login | None:
        cookie = request.getCookie(self.cookie)
        return self.logins.find(cookie.decode("latin-1")) if cookie else None

    def _end_logins_of(self, user: bytes) -> None:
        """They end after the running command, which may be that of a page."""
        for login in self.logins.of_user(user):
            self.reactor.callLater(0, self.logins.end, login)

    def has_no_password(self) -> bool:
        return not (self.needs_link or self.engine.acl.needs_authentication())

    def is_here(self, request: Request) -> bool:
        """Whether the request comes from the server's machine."""
        names = [name.decode("latin-1").lower() for name, _ in request.requestHeaders.getAllRawHeaders()]
        return is_at_this_machine(address_of(request.getClientAddress()), header(request, "host"), names)

    def begin(self, request: Request, user: str, password: str | None) -> Login:
        """Create a login and set its cookie."""
        login = self.logins.begin(user, password)
        # Behind a proxy with TLS, the Origin of the form shows that the connection is secure.
        is_secure = header(request, "origin").startswith("https://")
        request.addCookie(
            self.cookie, login.cookie.encode(), path=b"/", secure=is_secure, httpOnly=True, sameSite=b"strict"
        )
        return login

    def lane(
        self, request: Request, user: str, password: str | None, refused: Callable[[], None] = _nothing
    ) -> LocalClient:
        """A connection to the engine for a single request."""
        return LocalClient(self.factory, addresses(request), user, password, lambda event: None, refused, _nothing)

    def lane_of(self, request: Request, login: Login) -> LocalClient:
        """Open a lane for a logged-in user; end the login if the engine refuses it."""
        return self.lane(request, login.user, login.password, partial(self.logins.end, login))

    def try_login(self, request: Request, user: str, password: str) -> Deferred[object]:
        """Let the engine check the password; the Deferred gets its reply, which is an error if the login is refused."""
        lane = self.lane(request, user, password)

        def tried(reply: object) -> object:
            if error_of(reply) or self.is_here(request):
                return reply
            if not password or (user == "default" and self.has_no_password()):
                return {"error": NO_PASSWORD_THERE}
            # From other machines, refuse users for whom any password is valid (nopass).
            lane_with_wrong = self.lane(request, user, secrets.token_hex(16))
            return lane_with_wrong.log_in().addCallback(tried_wrong, reply, lane_with_wrong)

        def tried_wrong(reply: object, first: object, lane_with_wrong: LocalClient) -> object:
            lane_with_wrong.close()
            return first if error_of(reply) else {"error": NO_PASSWORD_THERE}

        def over(reply: object) -> object:
            lane.close()
            return reply

        return lane.log_in().addCallback(tried).addBoth(over)


def header(request: Request, name: str) -> str:
    return request.getHeader(name) or ""


def addresses(request: Request) -> tuple[IAddress, IAddress]:
    return request.getClientAddress(), request.getHost()


class ConsolePage(Page):
    """A page that checks the Host, the Origin and the login before it answers."""

    isLeaf = True
    is_open = False  # whether the page needs no login

    def __init__(self, console: Console) -> None:
        super().__init__()
        self.console = console

    def render(self, request: Request) -> Any:
        for name, value in SECURITY_HEADERS.items():
            request.setHeader(name.encode(), value.encode())
        if self.console.is_closed:  # a connection outlasts its port, and the secret of that port
            return refuse(request, HTTPStatus.SERVICE_UNAVAILABLE, "The console has ended.")
        origins = [word.decode("utf-8", "replace") for word in self.console.engine.config.words("web-origins")]
        host = header(request, "host")
        if not host_is_ours(host, origins):
            return refuse(request, HTTPStatus.FORBIDDEN, "The console does not accept this host name; see web-origins.")
        if not origin_is_ours(header(request, "origin"), host, origins):
            return refuse(
                request, HTTPStatus.FORBIDDEN, "The console does not accept requests of other sites; see web-origins."
            )
        login = self.console.login_of(request)
        if login is None and not self.is_open:
            return refuse(request, HTTPStatus.UNAUTHORIZED, "Log in first.")
        method = request.method.decode("latin-1")
        if method in ("GET", "HEAD"):
            return self.get(request, login)
        if method == "POST":
            return self.post(request, login)
        return refuse(request, HTTPStatus.METHOD_NOT_ALLOWED, "This page does not support the request's method.")

    def get(self, request: Request, login: Login | None) -> Any:
        return refuse(request, HTTPStatus.METHOD_NOT_ALLOWED, "This page does not support the request's method.")

    def post(self, request: Request, login: Login | None) -> Any:
        return refuse(request, HTTPStatus.METHOD_NOT_ALLOWED, "This page does not support the request's method.")


class Nowhere(ConsolePage):
    """A path without a page.  Without a login the answer is 401, which does not show whether a page exists."""

    isLeaf = False

    def getChild(self, path: bytes, request: Request) -> Resource:
        return Nowhere(self.console)

    def get(self, request: Request, login: Login | None) -> Any:
        return refuse(request, HTTPStatus.NOT_FOUND, "There is no such page.")


class Root(Nowhere):
    """The page at /."""

    is_open = True

    def getChild(self, path: bytes, request: Request) -> Resource:
        return self if path == b"" else super().getChild(path, request)

    def get(self, request: Request, login: Login | None) -> Any:
        console = self.console
        notice = OPEN_LINK if console.needs_link and login is None else ""
        if console.has_no_password():
            if console.is_here(request):
                notice = NO_PASSWORD_HERE + (PASS_PASSWORD if console.engine.acl.private_addresses else SET_PASSWORD)
                login = login or console.begin(request, "default", None)
            else:
                notice = NO_PASSWORD_THERE
        if login is None:
            return login_page(console, request, HTTPStatus.OK, "", notice)
        values = {"user": login.user, "token": login.token, "notice": notice, "version": __version__}
        return answer_page(request, HTTPStatus.OK, console.assets.page("console.html", **values))


class LoginPage(ConsolePage):
    """Handles the login form."""

    is_open = True

    def get(self, request: Request, login: Login | None) -> Any:
        if self.console.needs_link and (secret := field(request, "secret")):
            return self._log_in(request, "default", secret)
        return redirect_home(request)

    def post(self, request: Request, login: Login | None) -> Any:
        return self._log_in(request, field(request, "user") or "default", field(request, "password"))

    def _log_in(self, request: Request, user: str, password: str) -> Any:
        peer = address_of(request.getClientAddress())
        if self.console.logins.must_wait(peer):
            request.setHeader(b"retry-after", b"60")
            return login_page(self.console, request, HTTPStatus.TOO_MANY_REQUESTS, "Too many failures: wait a minute.")
        self.console.try_login(request, user, password).addCallback(self._tried, request, user, password).addErrback(
            broken, request, self.console.engine
        )
        return NOT_DONE_YET

    def _tried(self, reply: object, request: Request, user: str, password: str) -> None:
        console = self.console
        peer = address_of(request.getClientAddress())
        refusal = error_of(reply)
        if refusal:
            console.logins.note_failure(peer)
            console.engine.log("warning", f"Console: the login of {user!r} from {peer} was refused")
            text = refusal.removeprefix("WRONGPASS ").removeprefix("ERR ")
            body = login_page(console, request, HTTPStatus.UNAUTHORIZED, text)
        else:
            console.engine.log("notice", f"Console: {user!r} has logged in from {peer}")
            console.begin(request, user, password)
            body = redirect_home(request)
        finish(request, body)


class LogoutPage(ConsolePage):
    """Ends the login."""

    def post(self, request: Request, login: Login | None) -> Any:
        assert login is not None
        if not login.has_token(field(request, "token")):
            return refuse(request, HTTPStatus.FORBIDDEN, "The request does not have the token of this login.")
        self.console.logins.end(login)
        return redirect_home(request)


class StaticFiles(ConsolePage):
    """Styles and scripts."""

    is_open = True

    def get(self, request: Request, login: Login | None) -> Any:
        asset = self.console.assets.find(b"/".join(request.postpath or []).decode("latin-1"))
        if asset is None:
            return refuse(request, HTTPStatus.NOT_FOUND, "There is no such file.")
        request.setHeader(b"cache-control", b"no-cache")
        if request.setETag(asset.etag.encode()):
            return b""
        return answer(request, HTTPStatus.OK, asset.content_type, asset.data)


class StatusPage(ConsolePage):
    """INFO as JSON, if the user may run INFO."""

    def get(self, request: Request, login: Login | None) -> Any:
        assert login is not None
        lane = self.console.lane_of(request, login)
        lane.call([b"INFO"]).addCallback(self._answer, request, lane).addErrback(broken, request, self.console.engine)
        return NOT_DONE_YET

    def _answer(self, reply: object, request: Request, lane: LocalClient) -> None:
        lane.close()
        refusal = error_of(reply)
        if refusal:
            code = HTTPStatus.UNAUTHORIZED if refusal.startswith("NOAUTH") else HTTPStatus.FORBIDDEN
            finish(request, answer_json(request, code, {"error": refusal}))
            return
        text = reply["text"] if isinstance(reply, dict) else ""
        sections: dict[str, dict[str, str]] = {}
        for line in text.splitlines():
            if line.startswith("# "):
                section = sections.setdefault(line[2:].lower(), {})
            elif line:
                name, _, value = line.partition(":")
                section[name] = value
        finish(request, answer_json(request, HTTPStatus.OK, sections))


class DirectivesPage(ConsolePage):
    """A summary of each directive by its name, which the console shows beside the values of CONFIG GET."""

    def get(self, request: Request, login: Login | None) -> Any:
        summaries = {
            name: directive.summary if directive.used else f"No effect in miniredis. {directive.summary}"
            for directive in self.console.engine.config.directives()
            for name in (directive.name, *directive.aliases)
        }
        return answer_json(request, HTTPStatus.OK, summaries)


class ActionPage(ConsolePage):
    """A page that changes something, and so needs the token of the login in the header x-token."""

    def post(self, request: Request, login: Login | None) -> Any:
        assert login is not None
        if not login.has_token(header(request, "x-token")):
            return refuse(request, HTTPStatus.FORBIDDEN, "The header x-token must hold the token of the login.")
        return self.act(request, login)

    def act(self, request: Request, login: Login) -> Any:
        raise NotImplementedError


class UploadPage(ActionPage):
    """Takes a piece of a file."""

    def act(self, request: Request, login: Login) -> Any:
        try:
            self.console.uploads.append(login, int(field(request, "offset")), body_of(request))
        except ValueError:
            return refuse(request, HTTPStatus.BAD_REQUEST, "The offset must be a number.")
        except (UploadError, OSError) as problem:
            return answer_json(request, HTTPStatus.OK, {"error": str(problem)})
        return answer_json(request, HTTPStatus.OK, {})


class ImportPage(ActionPage):
    """Imports the uploaded file, and answers when that is done."""

    def act(self, request: Request, login: Login) -> Any:
        try:
            asked = json.loads(body_of(request))
            running = self.console.uploads.run(login, asked["name"], asked["options"], addresses(request))
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as invalid:
            return refuse(request, HTTPStatus.BAD_REQUEST, f"Invalid import: {invalid}")
        except (UploadError, OSError) as problem:
            return answer_json(request, HTTPStatus.OK, {"error": str(problem)})
        running.addCallback(lambda result: finish(request, answer_json(request, HTTPStatus.OK, result)))
        running.addErrback(broken, request, self.console.engine)
        return NOT_DONE_YET


class CommandPage(ActionPage):
    """Runs one command for scripts: JSON in, JSON out."""

    def act(self, request: Request, login: Login) -> Any:
        try:
            asked = json.loads(body_of(request))
            argv = command_of(asked["argv"])
            db = int(asked.get("db", 0))
        except (ValueError, KeyError, TypeError, AttributeError) as problem:
            return refuse(request, HTTPStatus.BAD_REQUEST, f"Invalid command: {problem}")
        lane = self.console.lane_of(request, login)

        def replied(reply: object) -> None:
            lane.close()
            finish(request, answer_json(request, HTTPStatus.OK, {"reply": reply}))

        def over(result: object) -> None:
            lane.close()
            if lane.close in login.on_end:
                login.on_end.remove(lane.close)

        login.on_end.append(lane.close)  # the command may block
        request.notifyFinish().addBoth(over)
        # As an edit without checks, the command waits until its database is selected.
        running = Editor(lane, self.console.reactor).apply(Edit(db, None, [], [argv]))
        Deferred.fromCoroutine(running).addCallback(replied).addErrback(broken, request, self.console.engine)
        return NOT_DONE_YET


class SocketPage(ConsolePage):
    """The WebSocket."""

    def get(self, request: Request, login: Login | None) -> Any:
        assert login is not None
        if header(request, "upgrade").lower() != "websocket":
            return refuse(request, HTTPStatus.UPGRADE_REQUIRED, "This address is for WebSockets only.")
        factory = _Conversations(self.console, login)
        return WebSocketResource(factory).render_GET(request)


class _Conversations:
    """Creates the protocol for the WebSocket of one request."""

    def __init__(self, console: Console, login: Login) -> None:
        self._console = console
        self._login = login

    def buildProtocol(self, request: Request) -> Conversation:
        console = self._console
        end = partial(console.logins.end, self._login)
        return Conversation(
            self._login,
            console.factory,
            addresses(request),
            console.live,
            console.reactor,
            end,
            is_at_this_machine=console.is_here(request),
        )


# -- responses


def field(request: Request, name: str) -> str:
    """The value of a form field; empty if it is missing."""
    values = request.args.get(name.encode()) if request.args else None
    return values[0].decode("utf-8", "replace") if values else ""


def body_of(request: Request) -> bytes:
    return b"" if request.content is None else bytes(request.content.read())


def refuse(request: Request, code: HTTPStatus, text: str) -> bytes:
    return answer(request, code, "text/plain; charset=utf-8", text.encode() + b"\n")


def answer_page(request: Request, code: HTTPStatus, page: bytes) -> bytes:
    return answer(request, code, "text/html; charset=utf-8", page)


def answer_json(request: Request, code: HTTPStatus, value: object) -> bytes:
    return answer(request, code, "application/json", json.dumps(value).encode())


def login_page(console: Console, request: Request, code: HTTPStatus, problem: str, notice: str = "") -> bytes:
    user = field(request, "user") or "default"
    page = console.assets.page("login.html", user=user, problem=problem, notice=notice, version=__version__)
    return answer_page(request, code, page)


def redirect_home(request: Request) -> bytes:
    request.setHeader(b"location", b"/")
    return answer(request, HTTPStatus.SEE_OTHER, "text/plain; charset=utf-8", b"")


def finish(request: HTTPRequest, body: bytes) -> None:
    """Finish a delayed request, unless the browser has disconnected."""
    if not has_disconnected(request):
        if request.method != b"HEAD":
            request.write(body)
        request.finish()


def broken(failure: Any, request: Request, engine: Engine) -> None:
    """Log an internal error and answer 500, without details for the browser."""
    engine.log.defect("the console failed", failure.value)
    finish(request, refuse(request, HTTPStatus.INTERNAL_SERVER_ERROR, "Internal error; the log has the reason."))
