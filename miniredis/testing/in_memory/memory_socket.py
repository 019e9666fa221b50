"""A socket and a buffer for blocking client libraries, connected to a server in memory."""

from __future__ import annotations

import errno
import sys
from functools import cache
from typing import Any, ClassVar, Final

from miniredis.dispatch.gates import GATE_SUBSCRIBED
from miniredis.redis_py.plain_values import UTF_8, Parsed, parse_reply
from miniredis.testing.in_memory.memory_stage import MemoryStage
from miniredis.testing.memory import MemoryClient

HOST: Final = "memory"
CLOSED: Final = "the server has closed the connection"
LINE_END: Final = b"\r\n"


class MemorySocket:
    """One connection without a network: `sendall` runs the commands, and `recv` returns their replies.

    While the stage `is_cut`, `failure` is raised.
    """

    def __init__(self, stage: MemoryStage, failure: Exception | None = None) -> None:
        self._stage = stage
        self._failure = failure or ConnectionResetError(errno.ECONNRESET, "the server cannot be reached")
        if stage.is_cut:
            raise self._failure
        self.client: MemoryClient = stage.connect()
        self._unread = bytearray()
        self._timeout_s: float | None = None

    def settimeout(self, seconds: float | None) -> None:
        self._timeout_s = seconds

    def gettimeout(self) -> float | None:
        return self._timeout_s

    def getpeername(self) -> tuple[str, int]:
        return (HOST, 0)

    def getsockname(self) -> tuple[str, int]:
        return (HOST, 0)

    def sendall(self, data: bytes) -> None:
        with self._stage.lock:
            if self._stage.is_cut:
                raise self._failure
            if self.client.is_closed:
                raise BrokenPipeError(errno.EPIPE, CLOSED)
            self._stage.catch_up()
            self.client.send_in_turn(bytes(data))
            self._stage.wake_waiting()

    def send_words(self, words: list[bytes]) -> None:
        """Run a request that has not been encoded."""
        stage = self._stage
        with stage.lock:
            if stage.is_cut:
                raise self._failure
            if self.client.is_closed:
                raise BrokenPipeError(errno.EPIPE, CLOSED)
            stage.catch_up()
            self.client.run_in_turn(words)
            stage.wake_waiting()

    def recv(self, size: int, flags: int = 0) -> bytes:
        """Receive data, or wait for it.  With MSG_PEEK as `flags` clients check whether the connection is closed."""
        with self._stage.lock:
            timeout_s = None if self._stage.outlasts_socket_timeout(self.client) else self._timeout_s
            if not self._wait(0 if self._timeout_s == 0 else timeout_s):
                if self._timeout_s == 0:
                    raise BlockingIOError(errno.EWOULDBLOCK, "nothing has been received")
                raise TimeoutError("timed out")
            data = bytes(self._unread[:size])
            if not flags:
                del self._unread[:size]
            return data

    def _is_readable(self) -> bool:
        """Whether `recv` ends at once: with data, or because the connection has ended or fails."""
        if not self._unread:
            self._unread += self.client.received()
        return bool(self._unread) or self.client.is_closed or self._stage.is_cut

    def _wait(self, timeout_s: float | None) -> bool:
        """Wait for data or for the end of the connection, with the lock held; False after the timeout."""
        stage = self._stage
        if not self._is_readable() and self.client.session.gates & GATE_SUBSCRIBED:
            stage.catch_up()  # expired keys cause messages
        if not self._is_readable() and (timeout_s == 0 or not stage.wait_until(self._is_readable, timeout_s)):
            return False
        if stage.is_cut and not self._unread:
            raise self._failure
        return True

    def recv_into(self, buffer: bytearray, size: int = 0, flags: int = 0) -> int:
        data = self.recv(size or len(buffer), flags)
        buffer[: len(data)] = data
        return len(data)

    def shutdown(self, how: int) -> None:
        """Does nothing: `close` ends the connection."""

    def close(self) -> None:
        self._stage.disconnect(self.client)

    def take(self) -> bytes:
        """All data that is available without waiting."""
        with self._stage.lock:
            if not self._unread:
                return self.client.received()
            data = bytes(self._unread)
            self._unread.clear()
            return data

    def is_idle(self) -> bool:
        """Whether the connection works, and has nothing to read."""
        return not (self._unread or self._stage.is_cut) and self.client.is_idle()

    def can_read(self, timeout_s: float | None = 0) -> bool:
        """Wait for data or for the end of the connection, for at most `timeout_s` seconds."""
        with self._stage.lock:
            return self._wait(timeout_s)


class MemoryBuffer:
    """Replaces the socket buffer of redis-py's and valkey-py's parsers.  Replies always arrive whole."""

    def __init__(self, socket: MemorySocket) -> None:
        self._socket: MemorySocket | None = socket
        self._data = b""
        self._at = 0

    def unread_bytes(self) -> int:
        return len(self._data) - self._at

    def can_read(self, timeout: float | None = 0) -> bool:
        if self._at < len(self._data):
            return True
        if self._socket is None or not self._socket.can_read(timeout):
            return False
        self._receive(None)
        return True

    def readline(self, timeout: object = None) -> bytes:
        end = self._data.find(LINE_END, self._at)
        while end < 0:
            self._receive(timeout)
            end = self._data.find(LINE_END, self._at)
        line = self._data[self._at : end]
        self._at = end + 2
        return line

    def read(self, length: int, timeout: object = None) -> bytes:
        end = self._at + length
        while len(self._data) < end + 2:
            self._receive(timeout)
        data = self._data[self._at : end]
        self._at = end + 2
        return data

    def _receive(self, timeout: object) -> None:
        """Receive more data.  A number as `timeout` applies to this call only; other values keep the socket's."""
        socket = self._socket
        if socket is None:
            raise ConnectionResetError(errno.ECONNRESET, CLOSED)
        before = socket.gettimeout()
        if isinstance(timeout, int | float):
            socket.settimeout(timeout)
        try:
            data = socket.recv(sys.maxsize)  # in small parts, `_data` would be copied again and again
        except BlockingIOError as problem:
            raise TimeoutError("nothing has been received") from problem
        finally:
            socket.settimeout(before)
        if not data:
            raise ConnectionResetError(errno.ECONNRESET, CLOSED)
        self._data += data

    def plain_reply(self, decodes: bool, sets_are_lists: bool) -> Parsed | None:
        """The next reply if it has arrived and is a usual one.  Otherwise the library's parser has to read it."""
        if self._at == len(self._data) and self._socket is not None:
            self._data = self._socket.take()
            self._at = 0
        found = parse_reply(self._data, self._at, decodes, sets_are_lists)
        if found is not None:
            self._at = found[1]
        return found

    def is_idle(self) -> bool:
        return self._at == len(self._data) and self._socket is not None and self._socket.is_idle()

    def get_pos(self) -> int:
        return self._at

    def rewind(self, position: int) -> None:
        self._at = position

    def purge(self) -> None:
        if self._at == len(self._data):
            self._data = b""
            self._at = 0

    def close(self) -> None:
        self._socket = None
        self._data = b""
        self._at = 0


@cache
def memory_parser(parser_class: type[Any]) -> type[Any]:
    """A subclass of this parser that reads from a server in memory."""

    def on_connect(self: Any, connection: Any) -> None:
        parser_class.on_connect(self, connection)
        self._buffer = MemoryBuffer(connection._sock)

    return type(f"Memory{parser_class.__name__}", (parser_class,), {"on_connect": on_connect})


class DirectConnection:
    """Mixin for a library's blocking connection: passes arguments and replies directly, without encoding."""

    failure: ClassVar[type[Exception]]
    #: The parser in pure Python; others poll a file descriptor.
    plain_parser: ClassVar[Any]
    #: Whether the library is known to return a set of RESP3 as a list.
    sets_are_lists: ClassVar[bool] = False
    socket_timeout: Any
    health_check_interval: Any
    encoder: Any
    _parser: Any
    _sock: Any

    def set_parser(self, parser_class: Any) -> None:
        if any(each.__name__.endswith("HiredisParser") for each in parser_class.__mro__):
            # The cluster of older versions sets a parser for its errors: that of hiredis, if it is installed.
            errors = {"EXCEPTION_CLASSES": parser_class.EXCEPTION_CLASSES}
            chosen = type("MemoryParser", (memory_parser(self.plain_parser),), errors)
        else:
            chosen = memory_parser(parser_class)
        super().set_parser(chosen)  # type: ignore[misc]

    def is_idle(self) -> bool:
        buffer = self._parser._buffer
        return isinstance(buffer, MemoryBuffer) and buffer.is_idle()

    def send_command(self, *args: Any, **options: Any) -> None:
        """Pass the arguments to the server directly, unless the library has to do more."""
        socket = self._sock
        if socket is None or self.health_check_interval or not isinstance(args[0], str) or " " in args[0]:
            super().send_command(*args, **options)  # type: ignore[misc]
            return
        encoder, is_encoded = self.encoder, False
        try:
            # The name of the command does not have the encoding of the client's values.
            words = [args[0].encode()]
            for word in args[1:]:
                if type(word) is str:
                    word = word.encode(encoder.encoding, encoder.encoding_errors)
                words.append(word if type(word) is bytes else bytes(encoder.encode(word)))
            is_encoded = True
            socket.send_words(words)
        except OSError as problem:
            self.disconnect()  # type: ignore[attr-defined]
            raise self.failure(f"Error while writing to socket. {problem}.") from problem
        except BaseException:
            if is_encoded:  # a signal has interrupted the command, whose reply must not answer the next one
                self.disconnect()  # type: ignore[attr-defined]
            raise

    def read_response(self, *args: Any, **options: Any) -> Any:
        """Read usual replies directly; the library's parser reads the others."""
        encoder = self.encoder
        if self._sock is not None and not (args or options or self.health_check_interval) and encoder.encoding in UTF_8:
            found = self._parser._buffer.plain_reply(bool(encoder.decode_responses), self.sets_are_lists)
            if found is not None:
                return found[0]
        return super().read_response(*args, **options)  # type: ignore[misc]
