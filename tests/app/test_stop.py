"""Whichever step of a stop fails, the data is saved, and no thread is left."""

import errno
import os
import sys
import threading
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from twisted.internet.defer import fail

from app.test_process import Start, log_of, start  # noqa: F401 (a fixture)
from miniredis.app.process import ServerProcess
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.hooks import ShutdownRequest
from miniredis.persistence.service import Worker
from persistence.harness import DiskServer

STORES = {"snapshot": {"save": "3600 1", "appendonly": "no"}, "log": {"save": "", "appendonly": "yes"}}
#: Without these, nothing saves; their own steps fail in turn instead.
SAVING = {"stopping miniredis", "stopping persistence"}


def raises(*_: object) -> None:
    raise RuntimeError("a defect")


def fails_later() -> object:
    return fail(RuntimeError("a defect"))


def disk_is_full(*_: object) -> None:
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def call(process: ServerProcess, *words: bytes) -> object:
    engine = process.server.engine
    return engine.execute(engine.own_session(ClientConnection()), list(words))


def serving(start: Start, store: str) -> ServerProcess:  # noqa: F811
    """A loaded server whose thread has started."""
    process = start("--port", "0", *[word for name, value in STORES[store].items() for word in (f"--{name}", value)])
    process.server.tunes_collector = False
    process.startService()
    for _ in range(1000):
        process.reactor.advance(0)
    process.server.persistence.persistence.in_thread(lambda: None, lambda problem: None)
    return process


def lists_of_steps(process: ServerProcess) -> list[tuple[Any, str]]:
    server = process.server
    return [
        (process, "stop_steps"),
        (server, "stop_steps"),
        (server.ports, "stop_steps"),
        (server.persistence.persistence, "writer_stop_steps"),
    ]


def stored(folder: Path, store: str) -> bytes:
    server = DiskServer(folder, None, **STORES[store]).load()
    server.persistence.close()
    return server.client().run("GET last")


def threads() -> set[object]:
    """The threads that would keep the process alive, and the workers that still serve."""
    frames = [frame for top in sys._current_frames().values() for frame, _ in traceback.walk_stack(top)]
    workers = [frame.f_locals["self"] for frame in frames if frame.f_code is Worker._serve.__code__]
    serving = [worker for worker in workers if worker._serving.locked()]
    return {*serving, *(each for each in threading.enumerate() if not each.daemon)}


@pytest.mark.parametrize(
    ("store", "broken"),
    [
        ("snapshot", raises),
        pytest.param("snapshot", fails_later, marks=pytest.mark.slow),
        pytest.param("log", raises, marks=pytest.mark.slow),
        pytest.param("log", fails_later, marks=pytest.mark.slow),
    ],
)
@pytest.mark.medium
def test_the_data_is_saved_whichever_step_fails(
    start: Start,  # noqa: F811
    tmp_path: Path,
    store: str,
    broken: Callable[[], object],
) -> None:
    before = threads()
    process = serving(start, store)
    names = [name for owner, method in lists_of_steps(process) for name, _ in getattr(owner, method)()]
    process.stopService()
    assert len(names) == len(set(names)) > 15 and set(names) > SAVING
    for name in set(names) - SAVING:
        process = serving(start, store)
        call(process, b"SET", b"last", name.encode())
        left_out = []
        for owner, method in lists_of_steps(process):
            steps = getattr(owner, method)()
            left_out += [step for each, step in steps if each == name]
            setattr(owner, method, [(each, broken if each == name else step) for each, step in steps].copy)
        ended: list[object] = []
        process.stopService().addBoth(ended.append)
        assert ended == [None]
        assert f"although this failed: {name}" in log_of(process)
        assert name.encode() in stored(tmp_path, store)
        assert threads() == before
        left_out[0]()


def test_a_snapshot_keeps_what_the_log_cannot_take(start: Start, tmp_path: Path) -> None:  # noqa: F811
    before = threads()
    process = serving(start, "log")
    persistence = process.server.persistence.persistence
    write = persistence.disk.write
    log = persistence.log.descriptor
    persistence.disk.write = lambda descriptor, data: disk_is_full() if descriptor == log else write(descriptor, data)
    call(process, b"SET", b"last", b"unlogged")
    process.stopService()
    assert b"unlogged" in stored(tmp_path, "log")
    assert threads() == before


@pytest.mark.parametrize("broken", [raises, disk_is_full])
def test_a_snapshot_keeps_the_data_if_the_first_base_fails(
    start: Start,  # noqa: F811
    tmp_path: Path,
    broken: Callable[[], None],
) -> None:
    process = serving(start, "snapshot")
    process.server.persistence.persistence.snapshots.writers.start = broken
    call(process, b"SET", b"last", b"kept")
    call(process, b"CONFIG", b"SET", b"save", b"")
    process.server.persistence.persistence.has_child = lambda: True  # the base is only scheduled
    call(process, b"CONFIG", b"SET", b"appendonly", b"yes")
    process.stopService()
    assert b"kept" in stored(tmp_path, "log")


@pytest.mark.parametrize("is_forced", [False, True])
@pytest.mark.parametrize("broken", [raises, disk_is_full])
def test_no_thread_is_left_if_the_snapshot_fails(
    start: Start,  # noqa: F811
    tmp_path: Path,
    broken: Callable[[], None],
    is_forced: bool,
) -> None:
    before = threads()
    process = serving(start, "snapshot")
    process.server.persistence.persistence.disk.write = broken
    if is_forced:
        process.server.engine.process.shutdown(ShutdownRequest(save=None, now=True, force=True))
    process.stopService()
    assert "Error saving DB on disk" in log_of(process)
    assert threads() == before and os.listdir(tmp_path) == ["log"]
