"""Postpones commands on slots whose owner is not decided yet; after a time limit they fail with TRYAGAIN."""

from typing import Final

from miniredis.commands.declaration import READONLY, WRITE, Command
from miniredis.config.config import Config
from miniredis.dispatch.calls import Call, calls_of
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.postponing.queues import PostponedRequest, WaitQueue
from miniredis.dispatch.rules import Rule
from miniredis.keyspace.slots import key_slot
from miniredis.resp.errors import ReplyError

UNDECIDED: Final = b"TRYAGAIN Slots are being handed over, and the other shard has not answered yet"


class HeldSlots(Rule):
    """A command on data that names no key, such as a search, may use any slot: it waits too."""

    def __init__(self, config: Config, time: TimeSource) -> None:
        self._config = config
        self._time = time
        self.slots = 0
        self._queue = WaitQueue()

    def hold(self, slots: int) -> None:
        """Hold these slots from now on, and no others."""
        if self.slots & ~slots:
            self._queue.wake_all()
        self.slots = slots

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if not any(self._uses_held(call) for call in calls_of(session, command, argv)):
            return None
        if not session.may_wait() or (session.retried is not None and self._is_overdue(session.retried)):
            raise ReplyError(UNDECIDED)
        # rare: a request waits for the owner of its slot
        return self._queue

    def _uses_held(self, call: Call) -> bool:
        keys = call.named_keys()
        if not keys:
            return bool(self.slots and call.command.flags & (READONLY | WRITE))
        return any(self.slots >> key_slot(key) & 1 for key in keys)

    def _is_overdue(self, request: PostponedRequest) -> bool:
        limit_ns = self._config.int("cluster-slot-migration-write-pause-timeout") * 1_000_000
        return request.queue is self._queue and self._time.monotonic_ns() - request.since_ns >= limit_ns

    def tick(self) -> None:
        """Wake the requests that have waited too long, so that they are refused."""
        for request in list(self._queue.requests.values()):
            if self._is_overdue(request):
                request.wake()
