"""Each call is timed alone, without the work that was done before it."""

import pytest

from miniredis.commands.context import Context
from miniredis.commands.declaration import Command
from miniredis.dispatch.sinks import EventSink
from miniredis.keyspace.effects import Effects
from miniredis.testing.memory import MemoryClient, MemoryServer


class Timed:
    """A server whose ECHO and LOLWUT advance its clock by as many milliseconds as their first argument says."""

    def __init__(self) -> None:
        self.server = MemoryServer()
        self.client: MemoryClient = self.server.connect()
        for name in (b"ECHO", b"LOLWUT"):
            command = self.command(name)
            command.run = self._take_time

    def _take_time(self, ctx: Context, argv: list[bytes]) -> object:
        self.server.clock.advance(int(argv[1]) / 1000)
        return b"done"

    def command(self, name: bytes) -> Command:
        return self.server.engine.commands.find([name])

    def run(self, *lines: str) -> None:
        """Send `lines` as one pipeline."""
        self.client.send(b"".join(line.encode() + b"\r\n" for line in lines))

    def took_ms(self, name: bytes) -> tuple[int, float]:
        """The calls of a command and their total milliseconds."""
        command = self.command(name)
        return command.calls, command.nanoseconds / 1e6

    def logged(self) -> list[list[bytes]]:
        """The commands in the slow log."""
        return [entry.argv for entry in self.server.engine.stats.command_log.entries[0]]

    def slow(self) -> list[bytes]:
        """The reply to SLOWLOG GET, split into lines."""
        return self.client.call(b"SLOWLOG", b"GET", b"-1").split(b"\r\n")


@pytest.fixture
def timed() -> Timed:
    return Timed()


def test_equal_commands_of_a_pipeline_have_their_own_times(timed: Timed) -> None:
    timed.run("ECHO 1", "ECHO 2", "LOLWUT 5", "LOLWUT 7", "ECHO 3")
    assert timed.took_ms(b"ECHO") == (3, 6)
    assert timed.took_ms(b"LOLWUT") == (2, 12)
    latencies = timed.command(b"ECHO").latencies
    assert latencies is not None
    assert [count for count in latencies if count] == [1, 1, 1]


def test_queued_commands_are_timed_and_added_to_exec(timed: Timed) -> None:
    timed.run("MULTI", "ECHO 1", "ECHO 2", "LOLWUT 3", "EXEC")
    assert timed.took_ms(b"ECHO") == (2, 3)
    assert timed.took_ms(b"LOLWUT") == (1, 3)
    assert timed.took_ms(b"EXEC") == (1, 6)


def test_the_slow_log_names_the_slow_call_of_a_pipeline(timed: Timed) -> None:
    timed.run("ECHO 1", "ECHO 12", "ECHO 1")
    assert timed.logged() == [[b"ECHO", b"12"]]


def test_an_entry_of_the_slow_log_has_the_six_elements_that_every_client_reads(timed: Timed) -> None:
    timed.run("ECHO 12")
    assert timed.slow()[2:4] == [b"*1", b"*6"]  # after the reply to ECHO


class SlowListener(EventSink):
    def __init__(self, server: MemoryServer) -> None:
        self.server = server

    def on_effects(self, effects: Effects, client_id: int) -> None:
        self.server.clock.advance(0.02)


@pytest.mark.parametrize("lines", [["SET k v", "PING"], ["MULTI", "SET k v", "PING", "EXEC", "PING"]])
def test_the_time_of_listeners_is_not_that_of_the_next_command(timed: Timed, lines: list[str]) -> None:
    engine = timed.server.engine
    engine.delivery.event_sinks.append(SlowListener(timed.server))
    engine.delivery.refresh_listening()
    timed.run(*lines)
    assert timed.logged() == []


class SlowItems(list):
    """A reply that takes 20 ms to free."""

    def __init__(self, server: MemoryServer) -> None:
        super().__init__(range(1000))
        self.server = server

    def __del__(self) -> None:
        self.server.clock.advance(0.02)


def test_the_time_of_a_long_reply_is_not_that_of_a_later_command(timed: Timed) -> None:
    timed.command(b"LOLWUT").run = lambda ctx, argv: SlowItems(timed.server)
    timed.run("LOLWUT", "PING", "PING")
    assert timed.server.clock.seconds() >= 0.02
    assert timed.logged() == []


def test_the_time_of_a_script_is_not_that_of_its_commands(timed: Timed) -> None:
    timed.server.engine.log.write = lambda level, text: timed.server.clock.advance(0.02)
    script = b"redis.log(redis.LOG_WARNING, 'work') return redis.call('PING')"
    assert timed.client.call(b"EVAL", script, b"0") == b"+PONG\r\n"
    assert timed.logged() == [[b"EVAL", script, b"0"]]


def test_many_fast_commands_are_not_logged_as_a_slow_one(timed: Timed) -> None:
    timed.run("CONFIG SET slowlog-log-slower-than 5000", "SLOWLOG RESET")
    timed.run("ECHO 2", "ECHO 2", "ECHO 2")
    assert b"ECHO" not in timed.slow()


def test_slowlog_log_slower_than_0_logs_every_command(timed: Timed) -> None:
    timed.run("CONFIG SET slowlog-log-slower-than 0", "SLOWLOG RESET")
    timed.run("ECHO 1", "ECHO 12", "ECHO 1")
    found = timed.slow()
    assert found.count(b"ECHO") == 3
    assert b":12000" in found


def test_latency_tracking_no_keeps_no_histogram(timed: Timed) -> None:
    timed.run("CONFIG SET latency-tracking no")
    timed.run("ECHO 1")
    assert timed.took_ms(b"ECHO") == (1, 1)
    assert timed.command(b"ECHO").latencies is None


def test_the_histogram_has_every_quick_call_in_its_bucket(timed: Timed) -> None:
    command = timed.command(b"ECHO")
    command.run = lambda ctx, argv: timed.server.clock.advance(int(argv[1]) * 1.024e-6 + 0.5e-6)
    calls = [600, 1, 0, 256, 2, 3, 300, 4, 5]
    timed.run(*(f"ECHO {bucket}" for bucket, count in enumerate(calls) for _ in range(count)))
    assert command.latencies is not None
    assert command.latencies[:10] == [*calls, 0]
    timed.run("ECHO 1", "CONFIG RESETSTAT", "ECHO 2", "ECHO 2")
    assert command.latencies[:3] == [0, 0, 2]
