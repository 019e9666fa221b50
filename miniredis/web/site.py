"""The HTTP server: sends no banner of the library and no tracebacks, and logs requests only at the debug level."""

from io import BytesIO
from typing import Any, Final

from twisted.logger import Logger
from twisted.web.resource import IResource, Resource
from twisted.web.server import Request, Site

_log = Logger(namespace="miniredis.web")
#: The maximum length of a request body; a connection that sends more is closed.
MAX_BODY: Final = 1024 * 1024
#: Seconds without data after which a connection is closed.
IDLE_S: Final = 60


class BoundedRequest(Request):
    """A request whose body is kept in memory, since it is short."""

    def gotLength(self, length: int | None) -> None:
        self.content = BytesIO()
        if length is not None and length > MAX_BODY:
            self.loseConnection()  # type: ignore[no-untyped-call]

    def handleContentChunk(self, data: bytes) -> None:
        assert self.content is not None
        if self.content.tell() + len(data) > MAX_BODY:
            self.loseConnection()  # type: ignore[no-untyped-call]
            return
        self.content.write(data)


class QuietSite(Site):
    """A site that logs its requests at the debug level, as values of the event and never as a format string."""

    noisy = False

    def __init__(self, resource: IResource, reactor: Any) -> None:
        super().__init__(resource, timeout=IDLE_S, reactor=reactor)  # type: ignore[no-untyped-call]
        self.displayTracebacks = False
        self.requestFactory = BoundedRequest

    def log(self, request: Request) -> None:  # type: ignore[override]  # all requests are of this class
        _log.debug(
            "{peer} {method} {path} {code}",
            peer=str(request.getClientAddress()),
            method=request.method.decode("latin-1"),
            path=request.path.decode("latin-1"),
            code=request.code,
        )


def answer(request: Request, code: int, content_type: str, body: bytes) -> bytes:
    """Set the headers that every response has, and return its body; Twisted omits it for HEAD."""
    request.setResponseCode(code)
    request.setHeader(b"server", b"miniredis")
    request.setHeader(b"content-type", content_type.encode())
    request.setHeader(b"content-length", b"%d" % len(body))
    request.setHeader(b"x-content-type-options", b"nosniff")
    return body


class Page(Resource):
    """A page at a path."""

    def __init__(self) -> None:
        super().__init__()  # type: ignore[no-untyped-call]


class ErrorPage(Page):
    """A page that only returns an error."""

    isLeaf = True

    def __init__(self, code: int, text: str) -> None:
        super().__init__()
        self.code = code
        self.text = text

    def render(self, request: Request) -> bytes:
        return answer(request, self.code, "text/plain; charset=utf-8", self.text.encode() + b"\n")


class Tree(Page):
    """Pages by their path; other paths return 404."""

    def getChild(self, path: bytes, request: Request) -> Resource:
        return ErrorPage(404, "There is no such page.")
