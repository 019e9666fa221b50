"""Streams for redis-py's and valkey-py's asyncio clients, connected to a server in memory.

They belong to no event loop, so that one client can serve tests that each have their own.  A command runs when it is
written.  A blocking command gets its reply when another task, thread or client sends the data; meanwhile its task runs
the timers of the server.
"""

import asyncio
import errno
import types
from collections.abc import Callable, Generator, Iterable
from contextlib import suppress
from functools import partial
from typing import Any, Final

from miniredis.private_names import is_loop_idle
from miniredis.redis_py.originals import originals_of
from miniredis.testing.fakes.fake_stage import TICK_S, FakeStage
from miniredis.testing.in_memory.alarms import uninterrupted
from miniredis.testing.in_memory.memory_socket import CLOSED, HOST
from miniredis.testing.in_memory.memory_stage import MemoryStage

#: Programs close a client and then cancel the task that waits for it.  With fakeredis that task sees no error before,
#: so here it gets the error only if it has not been cancelled within this time.
CANCEL_WITHIN_S: Final = 1.0


class MemoryStreams:
    """Both ends of a connection, with the methods of asyncio's StreamReader and StreamWriter that clients use."""

    def __init__(self, stage: MemoryStage, failure: Exception) -> None:
        if stage.is_cut:
            raise failure
        self._stage = stage
        self._failure = failure
        self._unread = bytearray()
        #: Whether other tasks get a turn after each request, as they do while it crosses a network.
        self.takes_turns = True
        self.client = stage.connect()
        self._is_closed_by_client = False

    @property
    def transport(self) -> MemoryStreams:
        return self

    # -- the reader

    @property
    def _buffer(self) -> bytearray:
        """The bytes that have arrived; redis-py reads this attribute of a StreamReader."""
        if not self.client.is_idle():
            with self._stage.lock:
                self._unread += self.client.received()
        return self._unread

    def at_eof(self) -> bool:
        return not self._buffer and self.client.is_closed

    def exception(self) -> Exception | None:
        return self._failure if self._stage.is_cut and not self._buffer else None

    def is_idle(self) -> bool:
        """Whether a read would have to wait."""
        return not (self._buffer or self.client.is_closed or self._stage.is_cut)

    async def read(self, size: int) -> bytes:
        if not self._unread and not self._buffer:
            await self._receive()
        return self._take(size)

    async def readline(self) -> bytes:
        while (end := self._unread.find(b"\n")) < 0:
            if not await self._receive():
                return self._take(len(self._unread))
        return self._take(end + 1)

    async def readexactly(self, size: int) -> bytes:
        while len(self._unread) < size:
            if not await self._receive():
                raise asyncio.IncompleteReadError(self._take(size), size)
        return self._take(size)

    def _take(self, size: int) -> bytes:
        data = bytes(self._unread[:size])
        del self._unread[:size]
        return data

    async def _receive(self) -> bool:
        """Wait for more bytes; False if the connection has ended."""
        stage = self._stage
        before = len(self._unread)

        def is_ready() -> bool:
            return len(self._buffer) > before or self.client.is_closed or stage.is_cut

        while not is_ready():
            loop = asyncio.get_running_loop()
            woken: asyncio.Future[None] = loop.create_future()
            with stage.lock:
                stage.catch_up()
                if is_ready():
                    break
                timer = self._run_timers(loop, woken, is_ready)
                self.client.on_output = partial(_wake, woken)
                if is_ready():
                    _finish(woken)
            try:
                await woken
            finally:
                self.client.on_output = None
                if timer is not None:
                    timer.cancel()
            if self._is_closed_by_client and isinstance(stage, FakeStage):
                await asyncio.wait([loop.create_future()], timeout=CANCEL_WITHIN_S)
        if len(self._unread) == before and stage.is_cut:
            raise self._failure
        return len(self._unread) > before

    def _run_timers(
        self, loop: asyncio.AbstractEventLoop, woken: asyncio.Future[None], is_ready: Callable[[], bool]
    ) -> asyncio.TimerHandle | None:
        """Let the server's time pass while this client waits; `woken` is finished after one step."""
        stage = self._stage
        due_s = stage.server.clock.wait_s() if self.client.session.waiting is not None else None
        if isinstance(stage, FakeStage):
            if due_s is None or not (is_loop_idle(loop, due_s) and stage.may_skip(due_s)):
                return loop.call_later(TICK_S if due_s is None else min(due_s, TICK_S), _finish, woken)
            stage.skip(due_s, is_ready)
            _finish(woken)
            return None
        if due_s is None:
            return None

        def advance() -> None:
            stage.advance(stage.server.clock.wait_s() or 0)
            _finish(woken)

        is_alone = len(asyncio.all_tasks(loop)) <= 1 and not stage.others_may_act()
        return loop.call_later(0 if is_alone else due_s, advance)

    # -- the writer

    @uninterrupted
    def write(self, data: bytes) -> None:
        stage = self._stage
        if stage.is_cut:
            raise self._failure
        with stage.lock:
            if self.client.is_closed:
                raise BrokenPipeError(errno.EPIPE, CLOSED)
            stage.catch_up()
            self.client.send_in_turn(bytes(data))
            stage.wake_waiting()

    def writelines(self, pieces: Iterable[bytes]) -> None:
        self.write(b"".join(pieces))

    async def drain(self) -> None:
        if self.takes_turns:
            await _next_turn()

    def close(self) -> None:
        self._is_closed_by_client = True
        self._stage.disconnect(self.client)

    def is_closing(self) -> bool:
        return self.client.is_closed

    async def wait_closed(self) -> None:
        """Does nothing: the connection is closed at once."""

    def abort(self) -> None:
        self.close()

    def get_extra_info(self, name: str, default: object = None) -> object:
        return (HOST, 0) if name in ("peername", "sockname") else default


class StreamConnection:
    """Mixin for a library's asyncio connection whose streams are `MemoryStreams`."""

    _parser: Any
    _reader: Any
    _writer: Any
    _is_connecting = False

    def _open(self, stage: MemoryStage, failure: Exception) -> MemoryStreams:
        streams = self._reader = self._writer = MemoryStreams(stage, failure)
        streams.takes_turns = not self._is_connecting
        return streams

    # Some versions of the pools call the next two methods with their lock held.  If another task had to wait for that
    # lock, it would belong to this event loop from then on.  So the two never suspend their task.

    async def connect(self) -> None:
        self._is_connecting = True
        try:
            await super().connect()  # type: ignore[misc]
        finally:
            self._is_connecting = False
            if self._writer is not None:
                self._writer.takes_turns = True

    async def can_read_destructive(self) -> Any:
        parts = (type(self), "can_read_destructive"), (type(self._parser), "can_read_destructive")
        if not originals_of(*parts).hold(self._parser):
            return await super().can_read_destructive()  # type: ignore[misc]
        return self._reader is None or not self._reader.is_idle() or bool(getattr(self._parser, "_buffer", b""))

    def __del__(self, _warnings: Any = None) -> None:
        """Close the connection without the library's ResourceWarning: there is no socket to leak."""
        if getattr(self, "_writer", None) is not None:
            self._writer.close()


@types.coroutine
def _next_turn() -> Generator[None]:
    """As `asyncio.sleep(0)`, which tests often replace by a mock."""
    yield


def _finish(woken: asyncio.Future[None]) -> None:
    if not woken.done():
        woken.set_result(None)


def _wake(woken: asyncio.Future[None]) -> None:
    """Finish the future from any thread."""
    with suppress(RuntimeError):  # its loop is closed
        woken.get_loop().call_soon_threadsafe(_finish, woken)
