"""Persistence with a reactor: work in the thread, loading in time slices, stopping."""

from collections.abc import Callable
from pathlib import Path
from queue import Empty, Queue
from threading import Semaphore, current_thread
from typing import Any
from unittest.mock import Mock

import pytest
from twisted.internet.task import Clock

from miniredis.config.config import Config
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.dispatch.load_delay import LONGEST_S, LoadDelay
from miniredis.persistence import service
from miniredis.persistence.service import PersistenceService
from persistence.harness import DiskServer, Start, fill


class ThreadClock(Clock):
    """A clock with callFromThread."""

    def __init__(self) -> None:
        super().__init__()
        self.from_threads: Queue[tuple[Callable[..., None], tuple[Any, ...]]] = Queue()

    def callFromThread(self, call: Callable[..., None], *words: Any) -> None:
        self.from_threads.put((call, words))

    def run_one(self) -> None:
        try:
            call, words = self.from_threads.get(timeout=10)
        except Empty:
            raise AssertionError("no thread called") from None
        call(*words)


class ReactorServer(DiskServer):
    """A server whose persistence has a reactor."""

    def __init__(self, folder: Path, **options: str) -> None:
        super().__init__(folder, None, **options)
        self.reactor = ThreadClock()
        self.engine.time.call_later = self.reactor.callLater
        self.edge = PersistenceService(self.engine, self.reactor)
        self.persistence = self.edge.persistence
        self.outcome: list[str] = []

    def begin(self) -> None:
        self.edge.on_failed = self.outcome.append
        self.edge.when_loaded(lambda: self.outcome.append("ready"))
        self.edge.startService()

    def turn(self) -> None:
        self.reactor.advance(0)


def test_an_empty_directory_is_ready_at_once(tmp_path: Path) -> None:
    server = ReactorServer(tmp_path)
    server.begin()
    assert server.outcome == ["ready"]
    assert server.edge.stop(None) and server.edge.stop(None)


def test_loading_runs_in_time_slices_and_clients_receive_loading_errors(
    start: Start, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    saved = start()
    fill(saved)
    saved.client().run("SAVE")
    monkeypatch.setattr(service, "PROGRESS_EVERY_NS", 0)
    server = ReactorServer(tmp_path)
    server.engine.scheduler.urgent_budget_ns = -1
    server.begin()
    client = server.client()
    assert client.run("GET string") == b"-LOADING Redis is loading the dataset in memory\r\n"
    assert b"loading:1" in client.run("INFO persistence")
    while not server.outcome:
        server.turn()
    assert server.outcome == ["ready"] and not server.engine.admission.gates & GATE_LOADING
    assert server.said("Loading: 100% of")
    assert client.run("GET string") == b"$5\r\nvalue\r\n"
    server.edge.stop(False)


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_key_load_delay_slows_loading(start: Start, tmp_path: Path, appendonly: str) -> None:
    saved = start(appendonly=appendonly)
    client = saved.client()
    for number in range(10):
        client.run(f"SET k{number} v")
    client.run("SAVE")
    saved.persistence.stop(False)
    server = ReactorServer(tmp_path, appendonly=appendonly, key_load_delay="1000000")
    server.begin()
    server.reactor.pump([LONGEST_S] * 190)
    assert server.outcome == []
    server.reactor.pump([LONGEST_S] * 40)
    assert server.outcome == ["ready"]
    server.edge.stop(False)


def test_key_load_delay_can_be_reset_while_loading(start: Start, tmp_path: Path) -> None:
    saved = start()
    saved.client().run("SET k v")
    saved.client().run("SAVE")
    server = ReactorServer(tmp_path, key_load_delay="100000000")
    server.begin()
    server.reactor.pump([0.1] * 20)
    assert server.outcome == []
    server.client().run("CONFIG SET key-load-delay 0")
    server.reactor.pump([0.1] * 3)
    assert server.outcome == ["ready"]
    server.edge.stop(False)


def test_a_negative_key_load_delay_is_a_number_of_keys_for_each_microsecond() -> None:
    config = Config()
    config.assign("key-load-delay", b"-100")
    delay = LoadDelay(config)
    assert delay.wait_s(50) == 0
    assert delay.wait_s(200) == pytest.approx(2e-6)
    assert delay.wait_s(200) == 0


def test_an_unexpected_exception_while_loading_is_fatal(start, tmp_path, monkeypatch) -> None:
    start().client().run("SAVE")
    monkeypatch.setattr(service.Loading, "step", lambda self: 1 / 0)
    server = ReactorServer(tmp_path)
    server.begin()
    server.turn()
    assert "ZeroDivisionError" in server.outcome[0] and server.said("Traceback")


def test_damaged_files_are_reported_at_the_start(start: Start, tmp_path: Path) -> None:
    (tmp_path / "dump.rdb").write_bytes(b"nonsense")
    server = ReactorServer(tmp_path)
    server.begin()
    server.turn()
    assert "unexpected end" in server.outcome[0]
    assert server.said("Fatal error loading the DB")
    server.edge.stop(False)
    (tmp_path / "appendonlydir").write_bytes(b"a file where the folder should be")
    server = ReactorServer(tmp_path, appendonly="yes")
    server.begin()
    assert "Not a directory" in server.outcome[0] or "exists" in server.outcome[0]
    server.edge.stop(False)
    (tmp_path / "appendonlydir").unlink()
    (tmp_path / "appendonlydir").mkdir()
    (tmp_path / "appendonlydir" / "appendonly.aof.manifest").write_bytes(b"nonsense\n")
    server = ReactorServer(tmp_path, appendonly="yes")
    server.begin()
    assert "Invalid AOF manifest" in server.outcome[0]
    server.edge.stop(False)


def test_only_a_quick_sync_is_awaited_and_replies_wait_for_any(tmp_path: Path, monkeypatch) -> None:
    server = ReactorServer(tmp_path, appendonly="yes", appendfsync="always")
    server.begin()
    client, may_sync, threads = server.client(), Semaphore(0), []

    def sync(descriptor: int) -> None:
        threads.append(current_thread())
        assert may_sync.acquire(timeout=10)

    with monkeypatch.context() as patch:
        patch.setattr(server.persistence.disk, "sync", sync)
        for _ in range(2):
            assert client.run("SET a 1") == b""
            server.clock.advance(60)
            may_sync.release()
            server.reactor.run_one()
            server.run_woken()
            assert client.received() == b"+OK\r\n"
            patch.setattr(
                service, "SYNC_WAIT_NS", 20 * 10**9
            )  # the second sync is not awaited, since the first was slow
        patch.setattr(service, "SYNC_WAIT_NS", 100 * 10**9)
        may_sync.release()
        assert client.run("SET a 1") == b"+OK\r\n"
    assert len(threads) == 3 and current_thread() not in threads and server.reactor.from_threads.empty()
    assert server.edge.stop(None)
    again = ReactorServer(tmp_path, appendonly="yes")
    again.begin()
    again.turn()
    assert again.client().run("GET a") == b"$1\r\n1\r\n"
    again.edge.stop(None)


def test_work_for_the_thread_runs_at_once_after_the_stop(tmp_path: Path) -> None:
    server = ReactorServer(tmp_path)
    outcomes: list[OSError | None] = []
    server.edge.persistence.in_thread(Mock(side_effect=OSError(5, "Input/output error")), outcomes.append)
    server.edge.persistence.in_thread(lambda: None, outcomes.append)
    assert isinstance(outcomes[0], OSError) and outcomes[1] is None


def test_stopping_while_loading_ends_the_load(start: Start, tmp_path: Path) -> None:
    saved = start()
    fill(saved)
    saved.client().run("SAVE")
    server = ReactorServer(tmp_path)
    server.begin()
    assert server.edge.stop(None)
    server.turn()
    assert server.outcome == []


def test_a_failed_snapshot_prevents_the_stop(tmp_path: Path) -> None:
    server = ReactorServer(tmp_path, save="100 1")
    server.begin()
    server.client().run("SET a 1")
    (tmp_path / "dump.rdb").mkdir()
    assert not server.edge.stop(None)
    assert server.client().run("GET a") == b"$1\r\n1\r\n"
    (tmp_path / "dump.rdb").rmdir()
    assert server.edge.stop(None)
