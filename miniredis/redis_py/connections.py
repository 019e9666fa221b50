"""Mixins for redis-py's connections: our codec for usual requests and replies, and a quick test for the pools.

The methods that send and receive stay those of redis-py, with their timeouts, errors and hooks.
"""

from __future__ import annotations

from typing import Any, Final

from miniredis.operating_system.sockets import Poll, input_poll
from miniredis.redis_py.parsers import AsyncParser, BlockingParser, is_drained, quick_parser
from miniredis.redis_py.plain_values import UTF_8, pack_request
from miniredis.redis_py.versions import IS_KNOWN

#: The requests of a pipeline are joined in groups of so many, since the timeout of a socket applies to each write.
REQUESTS_A_WRITE: Final = 64
#: With one of these options, the application encodes or decodes by itself.
OWN_CODEC: Final = ("command_packer", "encoder_class")


class QuickConnection:
    """A connection that the pools may lend by their shortcut."""

    encoder: Any
    _parser: Any
    #: Only newer versions set these.
    _should_reconnect: Any = False
    _re_auth_token: Any = None

    def __init__(self, **options: Any) -> None:
        self._uses_codec = IS_KNOWN and not any(options.get(name) for name in OWN_CODEC)
        super().__init__(**options)

    def is_idle(self) -> bool:
        """Whether the connection is surely open, and has nothing to read."""
        raise NotImplementedError

    def pack_commands(self, commands: Any) -> Any:
        if self._uses_codec and self.encoder.encoding in UTF_8:
            commands = list(commands)
            requests: list[Any] = list(map(pack_request, commands))
            if all(requests):
                starts = range(0, len(requests), REQUESTS_A_WRITE)
                return [b"".join(requests[at : at + REQUESTS_A_WRITE]) for at in starts]
        return super().pack_commands(commands)  # type: ignore[misc]


class Packer:
    """A `command_packer` that leaves unusual requests to that of redis-py."""

    def __init__(self, general: Any, encoder: Any) -> None:
        self._general = general
        self._encoder = encoder

    def pack(self, *args: Any) -> Any:
        request = pack_request(args) if self._encoder.encoding in UTF_8 else None
        return self._general.pack(*args) if request is None else [request]


class QuickSocketConnection(QuickConnection):
    """Mixin for a blocking connection with a socket."""

    _command_packer: Any
    _sock: Any
    _polled: object = None
    _poll: Poll | None = None

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        if self._uses_codec:
            self._command_packer = Packer(self._command_packer, self.encoder)

    def set_parser(self, parser_class: Any) -> None:
        super().set_parser(quick_parser(parser_class, BlockingParser))  # type: ignore[misc]

    def is_idle(self) -> bool:
        socket = self._sock
        if socket is None:
            return False
        try:
            if socket is not self._polled:
                self._poll, self._polled = input_poll(socket.fileno()), socket
            return self._poll is not None and is_drained(self._parser) and not self._poll(0)
        except (AttributeError, TypeError, ValueError):  # another thread has closed the connection, or it is a mock
            return False


class QuickAsyncConnection(QuickConnection):
    """Mixin for a connection of asyncio."""

    _reader: Any
    _writer: Any
    _polled: object = None
    _poll: Poll | None = None

    def set_parser(self, parser_class: Any) -> None:
        chosen = quick_parser(parser_class, AsyncParser) if self._uses_codec else parser_class
        super().set_parser(chosen)  # type: ignore[misc]

    def pack_command(self, *args: Any) -> Any:
        request = pack_request(args) if self._uses_codec and self.encoder.encoding in UTF_8 else None
        return super().pack_command(*args) if request is None else [request]  # type: ignore[misc]

    def is_idle(self) -> bool:
        reader, writer = self._reader, self._writer
        if reader is None or writer is None or reader._buffer or writer.is_closing():
            return False
        socket = writer.get_extra_info("socket")
        if socket is not self._polled:
            self._poll, self._polled = input_poll(socket.fileno()), socket
        return self._poll is not None and is_drained(self._parser) and not self._poll(0)
