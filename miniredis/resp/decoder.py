"""Parses requests from a byte stream: arrays of bulk strings and inline commands.

`feed(data)` adds bytes; `next()` returns one request, or None when more bytes are needed.  Invalid input raises
ProtocolError with Redis's text.  Memory grows with the bytes received, never with the lengths announced, and no byte is
parsed twice.  The limits are Redis's: 64 KiB for a line, `max_bulk` for an argument, 2,147,483,647 arguments; before
authentication 10 arguments of 16 KiB.
"""

from collections import deque
from collections.abc import Callable
from typing import Final

from mypy_extensions import i64

from miniredis.resp.bytework import fill, make_room, release_requests, split_requests
from miniredis.resp.encoder import command_size
from miniredis.resp.errors import ProtocolError
from miniredis.resp.numbers import parse_int64
from miniredis.resp.quoting import split_arguments

MAX_LINE: Final = 64 * 1024
MAX_ARGUMENTS: Final = 2147483647
MAX_ARGUMENTS_BEFORE_AUTHENTICATION: Final = 10
MAX_BULK_BEFORE_AUTHENTICATION: Final = 16 * 1024
#: Incomplete arguments of this size or more get a buffer of their own, so that no chunk is copied twice.
BIG_ARGUMENT: Final = 32 * 1024

#: Initial size of the buffer for a big argument, and its growth factor.
FIRST_ROOM: Final = 4096
WIDER: Final = 16

#: A queued chunk below this size is joined with the next, so that tiny ones do not multiply the memory.
SMALL_CHUNK: Final = 4096

#: Requests that the C version parses at once.
SPLIT: Final = 32


CR: Final = 13
STAR: Final = 42
DOLLAR: Final = 36


#: (descriptor, buffer, position, count, extra) -> number of bytes received, 0 at the end, -1 if none are available.  Up
#: to `extra` bytes after `count` are received and dropped.
type ReceiveInto = Callable[[int, bytes | bytearray, int, int, int], int]


class RequestDecoder:
    """Parses the requests of one connection, in order.

    `max_bulk` must be 100 or more: lengths of two digits are not compared with it.
    """

    def __init__(self, max_bulk: int = 512 * 1024 * 1024) -> None:
        self.max_bulk = max_bulk
        self.authenticated = True
        #: The request last returned by `next` is data[start:position], unless `whole` is false: then it arrived in
        #: pieces.
        self.data: bytes = b""
        self.position: i64 = 0
        self.start: i64 = 0
        self.whole = True
        #: Whether several requests may be parsed at once; false where the position after each one matters.
        self.may_split = True
        #: Requests parsed ahead; `position` is after the last of them.  The first `_taken` were returned already.  The
        #: call after the last of them empties the list at once, when nothing refers to them and they can be reused.
        self._ready: list[list[bytes]] = []
        self._taken: i64 = 0
        #: Whether requests follow in `_ready` that `upcoming` has not returned yet.
        self.has_upcoming = False
        self._split = False  # whether `start` and `position` may include other requests than the last
        self._argv: list[bytes] | None = None  # arguments of the incomplete request
        self._missing: i64 = 0  # number of arguments that are still missing
        self._bulk_length: i64 = -1  # announced length of the next argument; -1: not read yet
        self._room: bytes | bytearray | None = None  # buffer of a big argument
        self._filled: i64 = 0  # bytes received of it, with its CRLF
        self._argv_bytes: i64 = 0  # total size of `_argv`
        #: Chunks that follow `data`, if they arrived while much was unparsed: joining them would take quadratic time.
        self._queue: deque[bytes] | None = None
        self._queue_bytes: i64 = 0

    def unparsed_bytes(self) -> int:
        return len(self.data) - int(self.position) + int(self._queue_bytes)

    def pending_bytes(self) -> int:
        """Bytes received but not yet returned; client-query-buffer-limit applies to them."""
        total = self.unparsed_bytes()
        if self._room is not None:
            total += int(self._filled)
        if self._argv is not None:
            total += int(self._argv_bytes)
        for argv in self._ready[self._taken :]:
            total += command_size(argv)
        return total

    def awaited_bytes(self) -> int:
        """Bytes of a big argument that were announced and have not arrived."""
        return 0 if self._room is None else max(int(self._bulk_length - self._filled - self._queue_bytes), 0)

    def is_gathering(self) -> bool:
        """Whether a big argument is incomplete, so that `receive_from` can receive it in place."""
        return self._room is not None and self._filled < self._bulk_length + 2 and self._queue is None

    def upcoming(self) -> list[list[bytes]]:
        """Requests parsed at once with the one that `next` returned, which is the first; not to be changed."""
        self.has_upcoming = False
        return self._ready

    def is_idle(self) -> bool:
        """Whether no incomplete request is held."""
        has_parsed = self._taken < len(self._ready)
        return self.position >= len(self.data) and self._argv is None and not has_parsed and self._queue is None

    def feed(self, data: bytes) -> None:
        """Add received bytes, also while earlier requests wait."""
        unparsed = len(self.data) - self.position
        if self._queue is None and (unparsed == 0 or (unparsed <= MAX_LINE and self._room is None)):
            self._append(data)
        else:
            self._enqueue(data)

    def _enqueue(self, data: bytes) -> None:
        queue = self._queue
        if queue is None:
            queue = self._queue = deque()
        self._queue_bytes += len(data)
        if len(queue) > 0 and len(queue[-1]) < SMALL_CHUNK:
            data = queue.pop() + data
        queue.append(data)

    def _next_of_queue(self) -> list[bytes] | None:
        """Parse queued chunks until a request is complete; `data` has none."""
        queue = self._queue
        if queue is None:
            return None
        self._queue = None  # so that `next` does not call this again
        argv: list[bytes] | None = None
        try:
            while argv is None and len(queue) > 0:
                data = queue.popleft()
                self._queue_bytes -= len(data)
                self._append(data)
                argv = self.next()
        finally:
            if len(queue) > 0:
                self._queue = queue
        return argv

    def _append(self, data: bytes) -> None:
        self._split = True  # the last request may be a delayed one, whose bytes `raw` can no longer find
        if self._room is not None:
            # The missing bytes of the argument and its CRLF; the rest starts a new buffer.
            needed = int(self._bulk_length + 2 - self._filled)
            self._fill(data, 0)
            if len(data) <= needed:
                return
            self.data = data[needed:]
            self.position = 0
        elif self.position >= len(self.data):
            self.data = data
            self.position = 0
        else:
            self.data = self.data[int(self.position) :] + data
            self.position = 0

    def receive_from(self, fd: int, most: int, receive_into: ReceiveInto) -> int:
        """Receive up to `most` bytes of a big argument in place; return how many, 0 at the end, -1 if none are
        available.

        Errors of `receive_into` pass through.
        """
        room = self._room
        assert room is not None
        size: i64 = len(room)
        length = self._bulk_length
        if self._filled == size and size < length:
            room = self._widen(size)
            size = len(room)
        missing = size - self._filled
        count: i64 = most
        beyond: i64 = 0
        if missing <= count:
            count = max(missing, 0)
            if size == length:
                beyond = min(length + 2 - self._filled, 2)
        received = receive_into(fd, room, int(min(self._filled, size)), int(count), int(beyond))
        if received > 0:
            self._filled += received
        return received

    def _begin_big(self, data: bytes, position: i64, length: i64) -> None:
        """Start the buffer of an argument whose first bytes are in `data`."""
        begun: i64 = len(data) - position
        self._room = make_room(int(min(length, max(FIRST_ROOM, WIDER * begun))))
        self._filled = 0
        self._bulk_length = length
        self._fill(data, position)

    def _fill(self, data: bytes, start: i64) -> None:
        """Copy the part of `data` that belongs to the argument; of its CRLF, only the length is counted."""
        room = self._room
        assert room is not None
        length = self._bulk_length
        came = min(len(data) - start, length + 2 - self._filled)
        count = min(came, length - self._filled)
        if count > 0:
            if self._filled + count > len(room):
                room = self._widen(self._filled + count)
            fill(room, int(self._filled), data, int(start), int(count))
        self._filled += came

    def _widen(self, needed: i64) -> bytes | bytearray:
        """Grow the buffer by a factor, so that copies are rare and memory follows what was received, not what was
        announced.
        """
        before = self._room
        assert before is not None
        room = make_room(int(min(self._bulk_length, WIDER * needed)))
        fill(room, 0, bytes(before), 0, int(self._filled))
        self._room = room
        return room

    def put(self, request: list[bytes]) -> None:
        """Add a request that was parsed elsewhere; call only when no bytes are pending."""
        self._ready.append(request)
        self.whole = True
        self._split = True

    def next(self) -> list[bytes] | None:
        """Return the next request, or None if it is incomplete.  Empty requests are skipped."""
        ready = self._ready
        taken = self._taken
        if taken < len(ready):
            self._taken = taken + 1
            return ready[taken]
        if taken > 0:
            self._taken = 0
            release_requests(ready)
        data = self.data
        position = self.position
        if split_requests is not None and self._argv is None and self.authenticated and position < len(data):
            longest = min(self.max_bulk, len(data))  # a small number needs no new object
            self.position = split_requests(data, int(position), SPLIT if self.may_split else 1, longest, ready)
            if len(ready) > 0:
                self.has_upcoming = len(ready) > 1
                self._split = self.may_split
                self.start = position
                self.whole = True
                self._taken = 1
                return ready[0]
        self._split = False
        end: i64 = len(data)
        argv: list[bytes] | None = self._argv
        missing: i64 = 0
        length: i64 = -1
        known = 0 if argv is None else len(argv)
        if argv is None:
            while True:
                if position >= end:
                    self.data = b""
                    self.position = 0
                    return self._next_of_queue()
                self.start = position
                if data[position] != STAR:
                    inline = self._next_inline()
                    if inline is None:
                        return self._next_of_queue()
                    if len(inline) > 0:
                        return inline
                    position = self.position
                    continue
                # The header of the array: a single digit is read here, anything else by the strict parser.
                if position + 3 < end and data[position + 2] == CR and 49 <= data[position + 1] <= 57:
                    missing = data[position + 1] - 48
                    position += 4
                else:
                    line_end: i64 = data.find(b"\r", int(position))
                    if line_end < 0 or line_end + 1 >= end:
                        if end - position > MAX_LINE:
                            raise ProtocolError(b"ERR Protocol error: too big mbulk count string")
                        self.position = position
                        return self._next_of_queue()
                    missing = self._multibulk_length(data[position + 1 : line_end])
                    position = line_end + 2
                    if missing <= 0:
                        self.position = position
                        continue
                break
            argv = []
            self.whole = True
            self._argv_bytes = 0
        else:
            missing = self._missing
            length = self._bulk_length
            self.whole = False
            room = self._room
            if room is not None:
                if self._filled < length + 2:
                    return self._next_of_queue()
                argv.append(bytes(room))
                self._room = None
                length = -1
                missing -= 1
        while missing > 0:
            if length < 0:
                if position + 3 < end and data[position] == DOLLAR:
                    first: i64 = data[position + 1] - 48
                    if 0 <= first <= 9 and data[position + 2] == CR:
                        length = first
                        position += 4
                    elif 1 <= first <= 9 and data[position + 3] == CR and 48 <= data[position + 2] <= 57:
                        if position + 4 >= end:
                            break
                        length = first * 10 + data[position + 2] - 48
                        position += 5
                if length < 0:
                    header_end: i64 = data.find(b"\r", int(position))
                    if header_end < 0 or header_end + 1 >= end:
                        if end - position > MAX_LINE:
                            raise ProtocolError(b"ERR Protocol error: too big bulk count string")
                        break
                    length = self._argument_length(data, position, header_end)
                    position = header_end + 2
            argument_end: i64 = position + length
            if argument_end + 2 > end:
                if length >= BIG_ARGUMENT:
                    self._begin_big(data, position, length)
                    self.data = b""
                    position = 0
                break
            argv.append(data[position:argument_end])
            position = argument_end + 2
            length = -1
            missing -= 1
        self.position = position
        if missing == 0:
            self._argv = None
            self._bulk_length = -1
            return argv
        # Count each argument once, when it first stays behind in an incomplete request.
        for argument in argv[known:]:
            self._argv_bytes += len(argument)
        self._argv = argv
        self._missing = missing
        self._bulk_length = length
        return self._next_of_queue()

    def _multibulk_length(self, digits: bytes) -> i64:
        count = parse_int64(digits)
        if count is None or count > MAX_ARGUMENTS:
            raise ProtocolError(b"ERR Protocol error: invalid multibulk length")
        if count > MAX_ARGUMENTS_BEFORE_AUTHENTICATION and not self.authenticated:
            raise ProtocolError(b"ERR Protocol error: unauthenticated multibulk length")
        return count

    def _argument_length(self, data: bytes, position: i64, line_end: i64) -> i64:
        if data[position] != DOLLAR:
            found = bytes([data[position]])
            raise ProtocolError(b"ERR Protocol error: expected '$', got '" + found + b"'")
        length = parse_int64(data[position + 1 : line_end])
        if length is None or length < 0 or length > self.max_bulk:
            raise ProtocolError(b"ERR Protocol error: invalid bulk length")
        if length > MAX_BULK_BEFORE_AUTHENTICATION and not self.authenticated:
            raise ProtocolError(b"ERR Protocol error: unauthenticated bulk length")
        return length

    def _next_inline(self) -> list[bytes] | None:
        """Parse an inline command; None if the line is incomplete, an empty list for a blank one."""
        start = int(self.start)
        line_end = self.data.find(b"\n", start)
        if line_end < 0:
            self.position = self.start
            if len(self.data) - start > MAX_LINE:
                raise ProtocolError(b"ERR Protocol error: too big inline request")
            return None
        stop = line_end
        if stop > start and self.data[stop - 1] == CR:
            stop -= 1
        argv = split_arguments(self.data[start:stop])
        if argv is None:
            raise ProtocolError(b"ERR Protocol error: unbalanced quotes in request")
        self.position = line_end + 1
        self.whole = False  # the AOF needs an array of bulk strings, not this line
        return argv

    def raw(self) -> bytes | None:
        """The bytes of the request last returned by `next`; None if they are not contiguous."""
        if self._split or not self.whole:
            return None
        return self.data[self.start : self.position]
