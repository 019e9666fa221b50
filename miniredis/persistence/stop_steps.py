"""Runs the steps of a stop so that a defect in one cannot cost the data, or keep the process alive."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from twisted.internet.defer import maybeDeferred
from twisted.python.failure import Failure

from miniredis.dispatch.executor import Engine

#: What a step does, for the log, and its function.
StopStep = tuple[str, Callable[[], object]]


def run_stop_steps(engine: Engine, steps: Iterable[StopStep]) -> None:
    """Run all steps in order, and log those that fail.  Nothing waits for a Deferred that a step returns."""

    def failed(failure: Failure, name: str) -> None:
        engine.log.defect(f"The stop goes on, although this failed: {name}", failure.value)

    for name, step in steps:
        maybeDeferred(step).addErrback(failed, name)
