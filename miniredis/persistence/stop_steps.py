"""Runs the steps of a stop so that a defect in one cannot cost the data, or keep the process alive."""

from collections.abc import Callable, Iterable
from typing import Final

from twisted.internet.defer import Deferred, maybeDeferred
from twisted.python.failure import Failure

from miniredis.dispatch.executor import Engine

#: What a step does, for the log, and its function.
type StopStep = tuple[str, Callable[[], object]]
#: A step that takes longer is given up.  systemd waits 90 seconds by default, and the data must be saved by then.
STEP_TIMEOUT_S: Final = 30


def run_stop_steps(engine: Engine, steps: Iterable[StopStep], may_give_up: bool = True) -> Deferred[None]:
    """Run all steps in order, wait for each, and log those that fail.  Unless one waits, the result has fired."""

    async def run() -> None:
        for name, step in steps:
            running = maybeDeferred(step)
            is_waiting = not running.called or running.paused
            timeout = engine.time.call_later(STEP_TIMEOUT_S, running.cancel) if is_waiting and may_give_up else None
            await running.addErrback(failed, name)
            if timeout is not None and timeout.active():
                timeout.cancel()

    def failed(failure: Failure, name: str) -> None:
        engine.log.defect(f"The stop goes on, although this failed: {name}", failure.value)

    return Deferred.fromCoroutine(run())
