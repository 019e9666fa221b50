"""An exception from a signal handler never leaves the reply of one call to the next, and never reaches a server."""

import signal
import sys
from collections.abc import Callable, Iterator
from itertools import count

import pytest
import redis

import miniredis
from miniredis.testing import FakeRedis, FakeServer


class TimeLimit(Exception):
    pass


@pytest.fixture(scope="module")
def db() -> Iterator[miniredis.Database]:
    with miniredis.open(":memory:") as opened:
        yield opened


def is_interrupted(call: Callable[[], object], after: int) -> bool:
    """Raise at the start of a function, where Python runs the handlers of signals."""
    starts = count()

    def interrupt(frame, event, argument) -> None:
        if event == "call" and next(starts) == after and frame.f_code.co_name != "__del__":
            raise TimeLimit

    sys.setprofile(interrupt)
    try:
        call()
    except TimeLimit:
        return True
    finally:
        sys.setprofile(None)
    return False


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    ("options", "is_pipeline"),
    [({}, False), ({"retry_on_timeout": True}, False), ({"single_connection_client": True}, False), ({}, True)],
    ids=["shortcut", "retries", "single", "pipeline"],
)
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_the_next_call_gets_its_own_reply(db: miniredis.Database, options: dict[str, bool], is_pipeline: bool) -> None:
    def late_reply() -> object:
        return (
            client.pipeline(transaction=False).blpop("none", 0.01).execute()
            if is_pipeline
            else client.blpop("none", 0.01)
        )

    for after in count(2):
        client = db.client(**options)  # redis-py's own locks do not survive every interruption
        client.ping(), client.ping()
        if not is_interrupted(late_reply, after):
            break
        assert client.echo(after) == b"%d" % after
        client.connection_pool.disconnect()
    assert after > 10


def test_an_error_that_is_being_handled_closes_no_connection(db: miniredis.Database) -> None:
    client = db.client()
    first = client.client_id()
    for fail in (lambda: 1 / 0, lambda: client.execute_command("NOTHING")):
        try:
            fail()
        except ZeroDivisionError, redis.ResponseError:
            assert [client.pipeline().client_id().execute() for _ in range(2)] == [[first]] * 2


def test_an_alarm_during_a_command_reaches_the_caller_and_spares_the_fake(monkeypatch: pytest.MonkeyPatch) -> None:
    def time_limit(number, frame) -> None:
        raise TimeLimit

    def incr_with_alarm(ctx, argv):
        signal.raise_signal(signal.SIGALRM)
        return incr(ctx, argv)

    client = FakeRedis(server=(server := FakeServer(hz=10)))
    client.incr("counter")
    command = server.engine.commands.named(b"incrby")
    incr = command.run
    monkeypatch.setattr("miniredis.testing.in_memory.alarms.alarm_in_s", lambda: 0.5)
    earlier = signal.signal(signal.SIGALRM, time_limit)
    command.run = incr_with_alarm
    try:
        for call in (lambda: client.incr("counter"), client.pipeline().incr("counter").execute):
            with pytest.raises(TimeLimit):
                call()
        assert signal.getsignal(signal.SIGALRM) is time_limit
    finally:
        signal.signal(signal.SIGALRM, earlier)
    assert client.get("counter") == b"3"
