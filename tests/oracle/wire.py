"""Raw RESP over a socket: sends commands and returns the unchanged bytes of each reply.

Replies are interpreted only to find their end; tests compare the bytes as received.  The splitter accepts any split of
the stream.  `Frame` trees are for normalisers only.
"""

import select
import socket
import time
from collections.abc import Sequence

type Command = Sequence[bytes]
#: A client's number and its command.
type Step = tuple[int, str | Command]

#: Seconds to wait for a reply before the test fails: many, because several processes share two cores.
REPLY_SECONDS = 30.0

_AGGREGATES = {ord("*"): 1, ord("~"): 1, ord(">"): 1, ord("%"): 2, ord("|"): 2}
_BULKS = frozenset(b"$=!")


def encode(command: Command) -> bytes:
    """One command as the multibulk a client sends."""
    parts = [b"*%d\r\n" % len(command)]
    parts += [b"$%d\r\n%s\r\n" % (len(word), word) for word in command]
    return b"".join(parts)


def words(command: str | Command) -> list[bytes]:
    """A command as a list of words; text is split at spaces (no quoting: use a list for words with spaces)."""
    if isinstance(command, str):
        return [word.encode() for word in command.split()]
    return list(command)


def script(text: str) -> list[str]:
    """Commands written as lines; `|` separates several commands of a line."""
    return [command.strip() for line in text.split("\n") for command in line.split("|") if command.strip()]


def steps(text: str) -> list[Step]:
    """Lines of `client: command`; `|` separates several commands of a client."""
    lines = [line.strip().partition(": ") for line in text.strip().split("\n")]
    return [(int(client), command) for client, _, commands in lines for command in script(commands)]


def _skip(data: bytes | bytearray, position: int, pending: int) -> tuple[int, int]:
    """Skip `pending` values as far as they are complete.  Returns the new position and the number that are missing."""
    while pending and (line_end := data.find(b"\r\n", position)) >= 0:
        kind, end = data[position], line_end + 2
        if kind in _BULKS:
            length = int(data[position + 1 : line_end])
            end += length + 2 if length >= 0 else 0
            if end > len(data):
                break
        elif kind in _AGGREGATES:
            pending += max(int(data[position + 1 : line_end]), 0) * _AGGREGATES[kind]
            if kind == ord("|"):
                pending += 1  # an attribute precedes the reply it belongs to
        position, pending = end, pending - 1
    return position, pending


def frame_end(data: bytes | bytearray, start: int = 0) -> int:
    """The end of the reply that starts at `start`, or -1 while it is incomplete.  Iterative, so any depth is possible."""
    position, pending = _skip(data, start, 1)
    return -1 if pending else position


class Splitter:
    """Splits received bytes into complete reply frames."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        #: Where `_skip` goes on, so that a long reply is read only once.
        self._position, self._pending = 0, 1

    def feed(self, data: bytes) -> list[bytes]:
        self._buffer += data
        frames = []
        start = 0
        position, pending = _skip(self._buffer, self._position, self._pending)
        while not pending:
            frames.append(bytes(self._buffer[start:position]))
            start = position
            position, pending = _skip(self._buffer, start, 1)
        del self._buffer[:start]
        self._position, self._pending = position - start, pending
        return frames

    @property
    def rest(self) -> bytes:
        """The bytes of an incomplete reply."""
        return bytes(self._buffer)


class Connection:
    """A client of a server, over a socket or in this process."""

    def send(self, data: bytes) -> None:
        raise NotImplementedError

    def frames(self, count: int) -> list[bytes]:
        """The next `count` frames, including pushes; fails when they do not arrive."""
        raise NotImplementedError

    def drain(self) -> list[bytes]:
        """Every frame that has arrived, without waiting."""
        raise NotImplementedError

    def close(self) -> None:
        raise NotImplementedError

    @property
    def closed_by_server(self) -> bool:
        raise NotImplementedError

    def __call__(self, *command: bytes) -> bytes:
        """Send one command and return its raw reply."""
        return self.pipeline([command])[0]

    def pipeline(self, commands: Sequence[Command]) -> list[bytes]:
        """Send all commands at once and return one raw reply for each."""
        self.send(b"".join(map(encode, commands)))
        return self.frames(len(commands))


class SocketConnection(Connection):
    """A client of a real server."""

    reply_seconds = REPLY_SECONDS

    def __init__(self, address: tuple[str, int] | str) -> None:
        if isinstance(address, str):
            self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            self._socket.settimeout(REPLY_SECONDS)
            self._socket.connect(address)
        else:
            self._socket = socket.create_connection(address, timeout=REPLY_SECONDS)
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._splitter = Splitter()
        self._ready: list[bytes] = []
        self._ended = False

    def send(self, data: bytes) -> None:
        """Write everything and read meanwhile, so that two full socket buffers cannot block each other."""
        view = memoryview(data)
        deadline = time.monotonic() + REPLY_SECONDS
        while view:
            readable, writable, _ = select.select([self._socket], [self._socket], [], REPLY_SECONDS)
            if readable:
                self._receive()
                if self._ended:
                    return
            if writable:
                view = view[self._socket.send(view[:65536]) :]
            if time.monotonic() > deadline:
                raise TimeoutError(f"the server took {len(data) - len(view)} of {len(data)} bytes")

    def _receive(self) -> None:
        try:
            data = self._socket.recv(262144)
        except ConnectionResetError:
            data = b""
        if data:
            self._ready += self._splitter.feed(data)
        else:
            self._ended = True

    def frames(self, count: int) -> list[bytes]:
        deadline = time.monotonic() + self.reply_seconds
        while len(self._ready) < count:
            readable, _, _ = select.select([self._socket], [], [], max(0.0, deadline - time.monotonic()))
            if readable:
                self._receive()
            if self._ended or not readable:
                why = "the server closed the connection" if self._ended else "no reply came"
                raise AssertionError(f"{why}: {count} replies wanted, {self._ready!r} {self._splitter.rest!r} came")
        found, self._ready = self._ready[:count], self._ready[count:]
        return found

    def drain(self) -> list[bytes]:
        while not self._ended and select.select([self._socket], [], [], 0)[0]:
            self._receive()
        found, self._ready = self._ready, []
        return found

    def close(self) -> None:
        self._socket.close()

    @property
    def closed_by_server(self) -> bool:
        if not self._ended and select.select([self._socket], [], [], 0)[0]:
            self._receive()
        return self._ended
