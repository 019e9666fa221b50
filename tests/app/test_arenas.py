"""After much data was deleted, the objects that would keep its memory are replaced by copies."""

import gc

import pytest

from miniredis.app.reclaiming.arenas import EVERY_NS, REPEATS, ArenaRelease, release_arenas
from miniredis.datatypes.discarded import DISCARDED
from miniredis.testing.memory import MemoryServer
from work import executed_lines


@pytest.mark.parametrize(("megabytes", "releases"), [([100, 10], REPEATS), ([100, 90], 0), ([3, 1], 0), ([1, 100], 0)])
def test_arenas_are_released_only_after_a_large_fall(megabytes: list[int], releases: int) -> None:
    DISCARDED.free(1 << 60)
    now_ns = used = 0
    calls: list[None] = []
    release = ArenaRelease(lambda: used << 20, lambda: now_ns, lambda: calls.append(None))
    for used in megabytes:  # noqa: B007  # the first function reads it
        for _ in range(10):
            now_ns += EVERY_NS // 2
            release.check()
    assert len(calls) == releases


def test_a_fall_by_a_seventh_from_a_short_peak_is_noticed() -> None:
    DISCARDED.free(1 << 60)
    now_ns = used = 0
    calls: list[None] = []
    release = ArenaRelease(lambda: used << 20, lambda: now_ns, lambda: calls.append(None))
    now_ns, used = EVERY_NS // 2, 70
    release.check()
    now_ns, used = EVERY_NS, 60
    release.check()
    assert len(calls) == 1


def test_a_fall_from_a_peak_between_two_checks_is_noticed() -> None:
    DISCARDED.free(1 << 60)
    now_ns = 0
    calls: list[None] = []
    release = ArenaRelease(lambda: 1 << 20, lambda: now_ns, lambda: calls.append(None))
    now_ns = EVERY_NS
    release.check(peak_bytes=70 << 20)
    assert len(calls) == 1


def test_the_slow_log_and_latencies_are_copied_unchanged(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(gc, "unfreeze", lambda: None)  # the tests keep their own old objects frozen
    server = MemoryServer()
    client = server.connect()
    client.call(b"CONFIG", b"SET", b"slowlog-log-slower-than", b"0")
    client.call(b"SET", b"key", b"value")
    client.call(b"CONFIG", b"SET", b"slowlog-log-slower-than", b"-1")
    questions = [(b"SLOWLOG", b"GET"), (b"LATENCY", b"HISTOGRAM", b"set")]
    before = [client.call(*question) for question in questions]
    old = server.engine.stats.command_log.entries[0][0].argv[-1]
    release_arenas(server.engine.commands, server.engine.stats)
    assert [client.call(*question) for question in questions] == before
    assert server.engine.stats.command_log.entries[0][0].argv[-1] is not old


def test_only_the_used_buckets_of_latencies_are_visited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("miniredis.app.reclaiming.arenas.empty_free_lists", lambda: None)
    engine, count = MemoryServer().engine, 2000  # Python 3.15 shares the numbers up to 1024
    commands = list(engine.commands)
    for command in commands:
        command.latencies = [0] * 500 + [count]
    assert executed_lines(lambda: release_arenas(engine.commands, engine.stats)) < 50 * len(commands)
    assert all(each.latencies[-1] == count and each.latencies[-1] is not count for each in commands)
