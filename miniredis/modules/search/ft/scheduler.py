"""Run long queries in time slices, so that other clients are served in between."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum, auto
from functools import partial
from typing import Final, TypeAlias

from mypy_extensions import mypyc_attr
from twisted.internet.defer import Deferred

from miniredis.commands.context import Context
from miniredis.datatypes.discarded import DISCARDED, LARGE
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.executor import Engine
from miniredis.modules.search.base.incremental_free import free_in_steps
from miniredis.modules.search.base.long_work import Steps
from miniredis.resp.drawn import PIECE_BYTES, PIECE_ITEMS, ListedReply
from miniredis.resp.encoder import encode_reply
from miniredis.resp.errors import ReplyError, internal_error
from miniredis.resp.replies import EncodedItems, MapReply, Preencoded

#: The command itself runs for so many times the scheduler's budget: most queries end within that, and need no job.
FIRST_SLICE: Final = 2


class Wait(Enum):
    #: The index still follows earlier changes: this time does not count for the timeout.
    FOR_INDEX = auto()


#: What a query yields after a step: None, a `Wait`, or a Deferred that must fire before the next step.
QuerySteps: TypeAlias = Iterator["Deferred[None] | Wait | None"]


@mypyc_attr(allow_interpreted_subclasses=True)
class SlicedQuery:
    """A query: `run` does its work in steps (see base/long_work.py), and then `reply` returns the result."""

    #: Whether the timeout was reached.
    is_late = False

    def run(self) -> QuerySteps:
        """All the work; called once.  Raises an error reply."""
        raise NotImplementedError

    def time_is_over(self) -> None:
        """Called at the timeout, between two steps: the next ones should only prepare the reply.

        Raises an error reply if the configuration wants that.
        """
        self.is_late = True

    def reply(self) -> object:
        """The reply; called once, after the last step."""
        raise NotImplementedError

    def is_long(self) -> bool:
        """Whether the reply is so long that it must be encoded in parts."""
        return False

    def profile_counts(self) -> list[tuple[bytes, int]]:
        """The number of results from each step, for FT.PROFILE."""
        return []


class RunningQuery:
    """Runs a query until it is finished or reaches its timeout."""

    def __init__(self, engine: Engine, query: SlicedQuery, timeout_ms: int, resp: int) -> None:
        self.engine = engine
        self.query = query
        self.steps: QuerySteps = query.run()
        #: Fires when data from another server has arrived; the next step must wait for it.
        self.pending: Deferred[None] | None = None
        self._timeout_ns = timeout_ms * 1_000_000
        #: 0: there is no timeout, or it was reached already.
        self.deadline_ns = 0
        self.begin_timeout()
        #: Whether the last step waited for the index; others may have worked for it since.
        self.waits_for_index = False
        self._resp = resp
        self._deferred: Deferred[object]

    def begin_timeout(self) -> None:
        if self._timeout_ns:
            self.deadline_ns = self.engine.time.monotonic_ns() + self._timeout_ns

    def run_in_background(self) -> Deferred[object]:
        """Run the rest of the query between the commands of other clients."""
        self._deferred = Deferred()
        self._schedule_next()
        return self._deferred

    def _schedule_next(self) -> None:
        pending, self.pending = self.pending, None
        if pending is None:
            self.engine.scheduler.job("a search").start(self._next)
        else:
            pending.addCallback(lambda _: self._schedule_next())

    def _next(self, end_ns: int) -> None:
        platform = self.engine.platform
        platform.map_growing_memory(True)  # noqa: FBT003 (in C, without keywords)
        try:
            if not run_slice(self, end_ns):
                # Left alone, the collector would examine the objects of many slices at once, for tens of milliseconds.
                platform.collect_new_objects()
                self._schedule_next()
                return
            reply = self.reply_in_pieces()
        except ReplyError as refusal:
            reply = refusal.with_traceback(None)  # its frames refer to the query
        except Exception as defect:
            self.engine.log.defect("a search failed", defect)
            reply = internal_error()
        finally:
            platform.map_growing_memory(False)  # noqa: FBT003
        free_in_slices(self.engine, [self.steps, self.query])
        self.steps = iter(())
        self.query = SlicedQuery()
        self._deferred.callback(reply)

    def reply_in_pieces(self) -> object:
        """The reply; a long one is encoded while the client reads it."""
        is_long = self.query.is_long()
        reply = self.query.reply()
        return in_pieces(reply, self._resp) if is_long else reply


def free_in_slices(engine: Engine, unused: object) -> None:
    """Free a query or a cursor that may hold many objects, from the next turn on."""
    engine.scheduler.job("freeing a query").start(partial(_free_for_a_slice, engine.time, free_in_steps([unused])))


def _free_for_a_slice(time: TimeSource, steps: Steps, end_ns: int) -> float | None:
    for _ in steps:
        if time.monotonic_ns() >= end_ns:
            return 0.0
    return None


def run_slice(running: RunningQuery, end_ns: int) -> bool:
    """Run the query for one time slice; returns whether it is finished."""
    monotonic_ns = running.engine.time.monotonic_ns
    if running.waits_for_index:
        running.begin_timeout()
    for pause in running.steps:
        now_ns = monotonic_ns()
        if running.waits_for_index and pause is not Wait.FOR_INDEX:
            end_ns = now_ns + FIRST_SLICE * running.engine.scheduler.budget_ns  # as if it had arrived now
        running.waits_for_index = pause is Wait.FOR_INDEX
        if running.waits_for_index:
            running.begin_timeout()
        if running.deadline_ns and now_ns >= running.deadline_ns:
            running.deadline_ns = 0
            running.query.time_is_over()
        if pause is not None and not isinstance(pause, Wait):
            running.pending = pause
            return False
        if now_ns >= end_ns:
            return False
    return True


def reply_in_slices(engine: Engine, query: SlicedQuery, timeout_ms: int, ctx: Context) -> object:
    """Run a query.  Returns the reply, or a Deferred if it takes long and the client can be blocked."""
    running = RunningQuery(engine, query, timeout_ms, ctx.resp)
    while not run_slice(running, engine.time.monotonic_ns() + FIRST_SLICE * engine.scheduler.budget_ns):
        if ctx.may_block:
            return running.run_in_background()
    return running.reply_in_pieces() if ctx.may_block else query.reply()


class _LongReply(ListedReply):
    """If the client disconnects before the end, the rest is freed in steps."""

    def __del__(self) -> None:
        if self.left >= LARGE:
            DISCARDED.add(self.items, self.left)


def in_pieces(reply: object, resp: int) -> object:
    """Prepare a reply that contains a long list, at any depth, to be encoded in parts."""
    path = _path_to_long_list(reply)
    if path is None:
        return reply
    before = after = b""
    while True:
        parts = _parts_of(reply)
        is_map = resp == 3 and isinstance(reply, MapReply)
        before += b"%%%d\r\n" % (len(parts) // 2) if is_map else b"*%d\r\n" % len(parts)
        if not path:
            return _LongReply(before, parts, after, resp)
        at = path.pop(0)
        before += b"".join([encode_reply(part, resp) for part in parts[:at]])
        after = b"".join([encode_reply(part, resp) for part in parts[at + 1 :]]) + after
        reply = parts[at]


def _parts_of(reply: object) -> list[object]:
    if isinstance(reply, MapReply):
        return reply.flat
    return reply if isinstance(reply, list) else []


def _encoded_bytes(part: object) -> int:
    if isinstance(part, EncodedItems):
        return sum([len(piece) for piece in part.pieces])
    return len(part.data) if isinstance(part, Preencoded) else 0


def _path_to_long_list(reply: object) -> list[int] | None:
    """The indexes that lead to the first list with more items or bytes than a piece; None if there is none."""
    parts = _parts_of(reply)
    if len(parts) > PIECE_ITEMS or sum([_encoded_bytes(part) for part in parts]) > PIECE_BYTES:
        return []
    for at, part in enumerate(parts):
        path = _path_to_long_list(part)
        if path is not None:
            return [at, *path]
    return None
