"""Mixins for redis-py's connections: our codec for usual requests and replies, and a quick test for the pools.

The methods that send and receive stay those of redis-py, with their timeouts, errors and hooks.  So do all others while
a tracer or a mock has replaced one that the shortcut would leave out.
"""

from typing import Any, Final

from miniredis.operating_system.sockets import Poll, input_poll
from miniredis.redis_py.originals import Call, Originals, WatchedConnection, originals_of
from miniredis.redis_py.parsers import AsyncParser, BlockingParser, is_drained, quick_parser
from miniredis.redis_py.plain_values import UTF_8, pack_request
from miniredis.redis_py.versions import IS_KNOWN

#: The requests of a pipeline are joined in groups of so many, since the timeout of a socket applies to each write.
REQUESTS_A_WRITE: Final = 64
#: With one of these options, the application encodes or decodes by itself.
OWN_CODEC: Final = ("command_packer", "encoder_class")


class QuickConnection(WatchedConnection):
    """A connection that the pools may lend by their shortcut."""

    #: Only newer versions set these.
    _should_reconnect: Any = False
    _re_auth_token: Any = None

    def __init__(self, **options: Any) -> None:
        self._uses_codec = IS_KNOWN and not any(options.get(name) for name in OWN_CODEC)
        super().__init__(**options)
        self._packing = originals_of((type(self), "pack_command pack_commands"), *self._encoding)
        self._checking: tuple[object, Originals | None] = (None, None)

    def is_idle(self) -> bool:
        """Whether the connection is surely open, and has nothing to read."""
        raise NotImplementedError

    def _may_skip_checks(self) -> bool:
        """False if a test has patched a method that redis-py's pool calls."""
        parser, originals = self._checking
        if parser is not self._parser or originals is None:  # the parser changes with the protocol
            parser, originals = self._checking = self._parser, originals_of(*self._checking_parts())
        return originals.hold(self, parser)

    def _may_pack(self) -> bool:
        return self._uses_codec and self.encoder.encoding in UTF_8 and self._packing.hold(self)

    def pack_commands(self, commands: Any) -> Any:
        if self._may_pack():
            commands = list(commands)
            requests: list[Any] = list(map(pack_request, commands))
            if all(requests):
                starts = range(0, len(requests), REQUESTS_A_WRITE)
                return [b"".join(requests[at : at + REQUESTS_A_WRITE]) for at in starts]
        return super().pack_commands(commands)  # type: ignore[misc]


class Packer:
    """A `command_packer` that leaves unusual requests to that of redis-py."""

    def __init__(self, general: Any, encoder: Any, call: Call, originals: Originals) -> None:
        self._general = general
        self._encoder = encoder
        self._call = call
        self._originals = originals

    def pack(self, *args: Any) -> Any:
        may_pack = self._encoder.encoding in UTF_8 and (self._call.is_checked or self._originals.hold(self._general))
        request = pack_request(args) if may_pack else None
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
            self._command_packer = Packer(self._command_packer, self.encoder, self._call, self._packing)

    def set_parser(self, parser_class: Any) -> None:
        super().set_parser(quick_parser(parser_class, BlockingParser))  # type: ignore[misc]
        if isinstance(self._parser, BlockingParser):
            self._parser.call = self._call

    def is_idle(self) -> bool:
        socket = self._sock
        if socket is None:
            return False
        try:
            if socket is not self._polled:
                self._poll, self._polled = input_poll(socket.fileno()), socket
            return self._poll is not None and is_drained(self._parser) and not self._poll(0)
        except AttributeError, TypeError, ValueError:  # another thread has closed the connection, or it is a mock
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
        request = pack_request(args) if self._may_pack() else None
        return super().pack_command(*args) if request is None else [request]  # type: ignore[misc]

    def is_idle(self) -> bool:
        reader, writer = self._reader, self._writer
        if reader is None or writer is None or reader._buffer or writer.is_closing():
            return False
        socket = writer.get_extra_info("socket")
        if socket is not self._polled:
            self._poll, self._polled = input_poll(socket.fileno()), socket
        return self._poll is not None and is_drained(self._parser) and not self._poll(0)
