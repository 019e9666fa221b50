"""Mixins for the parsers that redis-py has in Python: they read a usual reply in one call.

They keep no data of their own.  A reply that they decline is still in redis-py's buffer, and the waits, with their
timeouts and errors, are those of redis-py.  They decline every reply while a tracer or a mock has replaced a method of
redis-py's parser.  The parsers of hiredis are quick as they are.
"""

from functools import cache
from typing import Any, Final

from miniredis.redis_py.originals import Call, Originals, parts_of_parser
from miniredis.redis_py.plain_values import UTF_8, parse_reply
from miniredis.redis_py.versions import IS_KNOWN

#: redis-py returns a set of RESP3 as a list.
SETS_ARE_LISTS: Final = True
IN_PYTHON: Final = ("_RESP2Parser", "_RESP3Parser", "_AsyncRESP2Parser", "_AsyncRESP3Parser")


class BlockingParser:
    encoder: Any
    _buffer: Any
    originals: Originals
    call = Call()

    def read_response(self, disable_decoding: bool = False, *args: Any, **options: Any) -> Any:
        buffer, encoder = self._buffer, self.encoder
        received: Any = None if buffer is None or encoder is None else buffer._buffer
        is_plain = received is not None and encoder.encoding in UTF_8 and not args
        if is_plain and (self.call.is_checked or self.originals.hold(self)):
            if not received.closed and not received.getvalue():
                # It waits, and raises redis-py's errors, also for a connection that another thread closes.
                if "timeout" in options:
                    buffer._read_from_socket(timeout=options["timeout"])
                else:
                    buffer._read_from_socket()
            try:
                decodes = bool(encoder.decode_responses) and not disable_decoding
                found = parse_reply(received.getvalue(), received.tell(), decodes, SETS_ARE_LISTS)
                if found is not None:
                    if received.seek(found[1]) == len(received.getvalue()):
                        received.truncate(received.seek(0))
                    return found[0]
            except ValueError:  # another thread has closed the connection, for which redis-py has its error
                pass
        return super().read_response(disable_decoding, *args, **options)  # type: ignore[misc]


class AsyncParser:
    encoder: Any
    _buffer: Any
    _chunks: Any
    _connected: bool
    _stream: Any
    originals: Originals

    async def read_response(self, disable_decoding: bool = False, *args: Any, **options: Any) -> Any:
        is_empty = self._connected and not (self._buffer or self._chunks)
        if is_empty and self.encoder.encoding in UTF_8 and self.originals.hold(self):
            stream = self._stream
            decodes = bool(self.encoder.decode_responses) and not disable_decoding
            data, first = stream._buffer, b""
            if not data:
                first = await stream.read(1)
                data = first + stream._buffer
            found = parse_reply(data, 0, decodes, SETS_ARE_LISTS)
            if found is not None:
                await stream.readexactly(found[1] - len(first))  # does not wait
                return found[0]
            self._chunks.append(first)  # there redis-py keeps what an interrupted call has read
        return await super().read_response(disable_decoding, *args, **options)  # type: ignore[misc]


@cache
def quick_parser(parser_class: Any, mixin: type) -> Any:
    """A subclass with the mixin for one of redis-py's parsers in Python; any other class as it is."""
    if IS_KNOWN and getattr(parser_class, "__name__", "") in IN_PYTHON and parser_class.__module__.startswith("redis."):
        quick: Any = type(parser_class.__name__, (mixin, parser_class), {"__module__": __name__})
        quick.originals = Originals(*parts_of_parser(quick))
        return quick
    return parser_class


def is_drained(parser: Any) -> bool:
    """Whether a parser surely holds no part of a reply."""
    if isinstance(parser, BlockingParser):
        return not parser._buffer._buffer.getvalue()
    if isinstance(parser, AsyncParser):
        return not (parser._buffer or parser._chunks)
    if not type(parser).__name__.endswith("HiredisParser"):
        return False
    # Older versions keep a reply that `can_read` has parsed.  False or a plain object stands for none.
    kept = getattr(parser, "_next_response", False)
    return (kept is False or type(kept) is object) and not parser._reader.has_data()
