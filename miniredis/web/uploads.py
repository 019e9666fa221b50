"""Imports a file that a page has uploaded, by running `miniredis import`.

    POST /api/upload?offset=N     the next piece of the file; offset 0 begins a new one
    POST /api/import              {"name": "shop.csv", "options": {"dry-run": true, "type": ["zip=text"]}}
                                  ->  what `miniredis import --json` prints, or {"error": ...}

The program is a process of its own, so that reading a large or a damaged file cannot delay or end the server.  It is
connected by pipes, and logs in as the user of the page, whose permissions therefore apply.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from queue import SimpleQueue
from threading import Thread
from typing import IO, Any, Final

from twisted.internet.defer import Deferred
from twisted.internet.interfaces import IAddress

from miniredis.server.protocol import SessionFactory
from miniredis.web.logins import Login

MAX_FILE_MB: Final = 256
MAX_UNPACKED_MB: Final = 1024
#: Files that are kept at a time; each login has at most one.
MAX_UPLOADS: Final = 4
KEPT_S: Final = 15 * 60
READ_BYTES: Final = 64 * 1024
#: A page may set only these options, none of which names a file or a server.
SWITCHES: Final = ("dry-run", "index", "replace", "append", "row-keys", "all-text", "keep-rows")
OPTIONS: Final = (
    *("prefix", "as", "key", "type", "decimal", "language"),
    *("encoding", "delimiter", "quoting", "header-line", "columns", "sheet", "records"),
)


class UploadError(Exception):
    """The message is for the user."""


def words_of(options: Mapping[str, Any]) -> list[str]:
    """The command line for the options of a page.  Each value is joined to its option, so it cannot become one."""
    words = []
    for name, value in options.items():
        values = value if isinstance(value, list) else [value]
        if name in SWITCHES:
            words += [f"--{name}"] * bool(value)
        elif name in OPTIONS and all(isinstance(each, str) for each in values):
            words += [f"--{name}={each}" for each in values]
        else:
            raise UploadError(f"There is no option {name} with such a value.")
    return words


class PipeTransport:
    """Makes a process a client of the engine, through its unbuffered standard output and input.

    A thread waits at each pipe, since no reactor can do that on Windows.  The process reads all replies to a batch of
    commands before it sends the next, so neither direction needs a limit.  CLIENT LIST shows it with `addresses`.
    """

    def __init__(
        self,
        process: subprocess.Popen[bytes],
        factory: SessionFactory,
        addresses: tuple[IAddress, IAddress],
        reactor: Any,
    ) -> None:
        #: Gets the exit status.
        self.ended: Deferred[int] = Deferred()
        self._process = process
        self._reactor = reactor
        self._peer, self._host = addresses
        self._replies: SimpleQueue[bytes | None] = SimpleQueue()
        protocol: Any = factory.buildProtocol(None)
        self._protocol = protocol
        self._protocol.makeConnection(self)
        for work, pipe in ((self._read, process.stdout), (self._write, process.stdin)):
            Thread(target=work, args=[pipe], name="miniredis import", daemon=True).start()

    def kill(self) -> None:
        self._process.kill()
        self.loseConnection()

    def _received(self, data: bytes) -> None:
        if self._protocol is not None:
            self._protocol.dataReceived(data)

    def _exited(self, status: int) -> None:
        self.loseConnection()
        self.ended.callback(status)

    # -- in the threads

    def _read(self, pipe: IO[bytes]) -> None:
        with suppress(OSError), pipe:
            while data := pipe.read(READ_BYTES):
                self._reactor.callFromThread(self._received, data)
        self._reactor.callFromThread(self._exited, self._process.wait())

    def _write(self, pipe: IO[bytes]) -> None:
        with suppress(OSError), pipe:  # the child has ended
            while (data := self._replies.get()) is not None:
                while data:
                    data = data[pipe.write(data) :]

    # -- called by the protocol

    def write(self, data: bytes) -> None:
        self._replies.put(data)

    def loseConnection(self) -> None:
        protocol, self._protocol = self._protocol, None
        if protocol is not None:
            protocol.connectionLost()
            self._replies.put(None)

    def abortConnection(self) -> None:
        self.loseConnection()

    def registerProducer(self, producer: object, streaming: bool) -> None:
        """Ignored: `write` never has to wait."""

    def unregisterProducer(self) -> None:
        """Ignored, like `registerProducer`."""

    def getPeer(self) -> IAddress:
        return self._peer

    def getHost(self) -> IAddress:
        return self._host


class _Upload:
    """One file in a temporary folder, and the process that reads it."""

    def __init__(self, timer: Any) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="miniredis-upload-"))
        self.path = self.folder / "upload"
        self.size = 0
        self.timer = timer
        self.process: PipeTransport | None = None

    def result(self, status: int) -> dict[str, Any]:
        if status in (0, 1) and (output := (self.folder / "output").read_bytes()):
            return dict(json.loads(output))
        errors = (self.folder / "errors").read_text("utf-8", "replace")
        _, is_ours, cause = errors.rpartition("miniredis import: ")
        return {"error": cause.strip() if is_ours else f"The import ended with status {status}: {errors[-300:]}"}


class Uploads:
    """The uploaded files of one console.  Methods raise `UploadError` and `OSError`."""

    def __init__(self, factory: SessionFactory, reactor: Any) -> None:
        self._factory = factory
        self._reactor = reactor
        self._by_login: dict[Login, _Upload] = {}
        self._watched: set[Login] = set()

    def append(self, login: Login, offset: int, piece: bytes) -> None:
        if offset == 0:
            self._begin(login)
        upload = self._idle(login)
        if offset != upload.size:
            raise UploadError("A piece of the file is missing; choose the file again.")
        if upload.size + len(piece) > MAX_FILE_MB << 20:
            self._remove(login)
            raise UploadError(f"The console takes files of up to {MAX_FILE_MB} MB; use miniredis import.")
        with upload.path.open("ab") as file:
            upload.size += file.write(piece)

    def _begin(self, login: Login) -> None:
        if login in self._by_login:
            self._idle(login)
            self._remove(login)
        if len(self._by_login) >= MAX_UPLOADS:
            idle = [each for each, upload in self._by_login.items() if upload.process is None]
            if not idle:
                raise UploadError("Too many imports are running; try again later.")
            self._remove(idle[0])
        self._by_login[login] = _Upload(self._reactor.callLater(KEPT_S, self._expire, login))
        if login not in self._watched:
            self._watched.add(login)
            login.on_end.append(partial(self._logged_out, login))

    def _idle(self, login: Login) -> _Upload:
        upload = self._by_login.get(login)
        if upload is None:
            raise UploadError("The server no longer has the file; choose it again.")
        if upload.process is not None:
            raise UploadError("The last file is still being read.")
        upload.timer.reset(KEPT_S)
        return upload

    def run(
        self, login: Login, name: str, options: Mapping[str, Any], addresses: tuple[IAddress, IAddress]
    ) -> Deferred[dict[str, Any]]:
        upload = self._idle(login)
        words = ["--json", f"--max-size={MAX_UNPACKED_MB}", *words_of(options)]
        # Of the name, only its endings tell something about the format.
        endings = re.search(r"(\.\w{1,10}){0,2}\Z", name[-30:], re.ASCII)
        path = upload.folder / f"upload{endings[0] if endings else ''}"
        if path != upload.path:
            upload.path = Path(shutil.move(upload.path, path))
        environment = {**os.environ, "PYTHONIOENCODING": "utf-8", "REDISCLI_AUTH": login.password or ""}
        environment["PYTHONPATH"] = os.pathsep.join(os.path.abspath(place) for place in sys.path if place)
        report, user = upload.folder / "output", "" if login.password is None else login.user
        report.write_bytes(b"")
        with (upload.folder / "errors").open("wb") as errors:
            process = subprocess.Popen(
                [sys.executable, "-P", "-m", "miniredis.transfer.piped", str(report), user, str(path), *words],
                bufsize=0,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                env=environment,
            )
        upload.process = PipeTransport(process, self._factory, addresses, self._reactor)
        return upload.process.ended.addCallback(self._ended, login, upload)

    def _ended(self, status: int, login: Login, upload: _Upload) -> dict[str, Any]:
        upload.process = None
        if self._by_login.get(login) is not upload:
            shutil.rmtree(upload.folder, ignore_errors=True)  # Windows kept the files while they were open
            return {"error": "The import was stopped, because the login has ended."}
        return upload.result(status)

    def _expire(self, login: Login) -> None:
        upload = self._by_login[login]
        if upload.process is None:
            self._remove(login)
        else:
            upload.timer = self._reactor.callLater(KEPT_S, self._expire, login)

    def _logged_out(self, login: Login) -> None:
        self._watched.discard(login)
        if login in self._by_login:
            self._remove(login)

    def _remove(self, login: Login) -> None:
        upload = self._by_login.pop(login)
        if upload.timer.active():
            upload.timer.cancel()
        if upload.process is not None:
            upload.process.kill()
        shutil.rmtree(upload.folder, ignore_errors=True)
