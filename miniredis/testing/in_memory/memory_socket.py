"""A socket for blocking client libraries, connected to a server in memory."""

import errno
from typing import Any, ClassVar, Final

from miniredis.dispatch.gates import GATE_SUBSCRIBED
from miniredis.operating_system import has_alarm_callback
from miniredis.redis_py.originals import Originals, WatchedConnection, originals_of
from miniredis.redis_py.plain_values import UTF_8, Parsed, parse_reply
from miniredis.testing.in_memory.alarms import uninterrupted
from miniredis.testing.in_memory.memory_stage import MemoryStage
from miniredis.testing.memory import MemoryClient

HOST: Final = "memory"
CLOSED: Final = "the server has closed the connection"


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

    @uninterrupted
    def sendall(self, data: bytes) -> None:
        self._stage.refuse_if_stuck()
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
        stage.refuse_if_stuck()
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
        self._stage.refuse_if_stuck()
        with self._stage.lock:
            if not self._wait(self._timeout_s):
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

    def plain_reply(self, decodes: bool, sets_are_lists: bool) -> Parsed | None:
        """The only reply that has arrived, if it is a usual one.  Anything else is left for `recv`."""
        with self._stage.lock:
            if self._unread:
                return None
            data = self.client.received()
            found = parse_reply(data, 0, decodes, sets_are_lists)
            if found is not None and found[1] == len(data):
                return found
            self._unread += data
            return None

    def is_idle(self) -> bool:
        """Whether the connection works, and has nothing to read."""
        return not (self._unread or self._stage.is_cut) and self.client.is_idle()


_send_uninterrupted: Final = uninterrupted(MemorySocket.send_words)


class DirectConnection(WatchedConnection):
    """Mixin for a library's blocking connection whose socket is a `MemorySocket`.

    It passes arguments and usual replies directly, unless something is patched.  All waits, with their timeouts and
    errors, are those of the library.
    """

    failure: ClassVar[type[Exception]]
    #: The parser in pure Python; that of hiredis polls a file descriptor.
    plain_parser: ClassVar[Any]
    #: Whether the library is known to return a set of RESP3 as a list.
    sets_are_lists: ClassVar[bool] = False
    _exchange_methods = "send_command send_packed_command check_health pack_command read_response"
    #: The parser, which changes with the protocol, and the originals with it.
    _exchange: tuple[object, Originals | None] = (None, None)
    socket_timeout: Any
    health_check_interval: Any
    _sock: Any

    def is_idle(self) -> bool:
        """Whether the connection is surely open, and has nothing to read."""
        try:
            return bool(self._sock.is_idle()) and not self._parser._buffer._buffer.getvalue()
        except AttributeError, ValueError:  # it is closed, maybe just now by another thread
            return False

    def set_parser(self, parser_class: Any) -> None:
        if any(each.__name__.endswith(("HiredisParser", "LibvalkeyParser")) for each in parser_class.__mro__):
            # The cluster of older versions sets a parser for its errors: that of hiredis, if it is installed.
            errors = {"EXCEPTION_CLASSES": parser_class.EXCEPTION_CLASSES}
            parser_class = type("MemoryParser", (self.plain_parser,), errors)
        super().set_parser(parser_class)  # type: ignore[misc]

    def _is_unpatched(self) -> bool:
        parser, originals = self._exchange
        if parser is not self._parser or originals is None:
            parser, originals = self._exchange = self._parser, originals_of(*self._exchange_parts())
        return originals.hold(self, parser)

    def send_command(self, *args: Any, **options: Any) -> None:
        """Pass the arguments to the server directly, unless the library has to do more."""
        socket = self._sock
        if (
            socket is None
            or not (self._call.is_checked or self._is_unpatched())
            or self.health_check_interval
            or not isinstance(args[0], str)
            or " " in args[0]
        ):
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
            if has_alarm_callback():  # the usual call saves the wrapper
                _send_uninterrupted(socket, words)
            else:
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
        is_plain = not (args or options or self.health_check_interval) and encoder.encoding in UTF_8
        if is_plain and (self._call.is_checked or self._is_unpatched()):
            try:
                is_drained = not self._parser._buffer._buffer.getvalue()
                found = is_drained and self._sock.plain_reply(bool(encoder.decode_responses), self.sets_are_lists)
            except AttributeError, ValueError:  # another thread has closed it, for which the library has its error
                found = None
            if found:
                return found[0]
        return super().read_response(*args, **options)  # type: ignore[misc]
