"""Makes a child process a client of the engine, through its standard output and input.

A thread waits at each pipe, since no reactor can do that on Windows.  The child reads all replies to a batch of
commands before it sends the next, so neither direction needs a limit.
"""

from __future__ import annotations

import subprocess
from contextlib import suppress
from queue import SimpleQueue
from threading import Thread
from typing import IO, Any, Final

from twisted.internet.defer import Deferred
from twisted.internet.interfaces import IAddress

from miniredis.server.protocol import SessionFactory

READ_BYTES: Final = 64 * 1024


class PipeTransport:
    """The pipes of `process` must be unbuffered.  CLIENT LIST shows the connection with `addresses`."""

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
        self._protocol: Any = factory.buildProtocol(None)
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
