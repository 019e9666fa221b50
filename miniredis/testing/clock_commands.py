"""The CLOCK command of `miniredis --test`: clients in any language can move the server's time.

    CLOCK ADVANCE seconds    move it forward; the reply comes when keys have expired and timers have run
    CLOCK SET unix-seconds   step the wall clock, also back; expiry follows it, timeouts do not
    CLOCK FREEZE | RESUME    stop it, and let it run again from where it stands

TIME reads the clock.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, Final

from twisted.internet.defer import Deferred, DeferredLock

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.dispatch.contexts import engine_of
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import OK
from miniredis.testing.clock import MovableClock

clock_group = CommandGroup("server")

#: The year 2200, and 100 years since the start: both clocks count nanoseconds in 63 bits.
MAX_UNIX_S: Final = 7_258_118_400
MAX_MONOTONIC_S: Final = 3_155_760_000


class ClockControl:
    """Changes a clock for commands: one change at a time, and outside the command, because timers may run."""

    def __init__(self, clock: MovableClock, reactor: Any) -> None:
        self.clock = clock
        self._reactor = reactor
        self._turn = DeferredLock()

    def change(self, call: Callable[[], object]) -> Deferred[object]:
        done: Deferred[object] = Deferred()

        def run() -> None:
            self._turn.run(call).addCallbacks(lambda _: done.callback(OK), done.errback)

        self._reactor.callFromThread(run)
        return done


@clock_group.command(
    "CLOCK",
    flags="admin noscript loading stale no_multi",
    since="1.0.0",
    summary="Moves, sets, stops and resumes the clock of a test server.",
    syntax="ADVANCE seconds | SET unix-seconds | FREEZE | RESUME",
)
def clock(ctx: Context, argv: list[bytes]) -> object:
    control = engine_of(ctx).parts.find(ClockControl)
    assert control is not None
    movable = control.clock
    match [argv[1].lower(), *argv[2:]]:
        case [b"advance", seconds]:
            room_s = min(MAX_UNIX_S - movable.wall_us() / 1e6, MAX_MONOTONIC_S - movable.seconds())
            return control.change(partial(movable.advance, _seconds(seconds, room_s)))
        case [b"set", seconds]:
            return control.change(partial(movable.set_wall, _seconds(seconds, MAX_UNIX_S)))
        case [b"freeze"]:
            return control.change(movable.freeze)
        case [b"resume"]:
            return control.change(movable.resume)
    raise ReplyError(b"ERR syntax error")


def _seconds(text: bytes, limit: float) -> float:
    try:
        seconds = float(text)
    except ValueError:
        seconds = -1
    if not 0 <= seconds <= limit:
        raise ReplyError(b"ERR seconds must be a number from 0 to %d" % max(limit, 0))
    return seconds
