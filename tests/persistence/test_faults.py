"""One disk operation fails, or all from one on: no acknowledged write is lost."""

from collections.abc import Callable
from pathlib import Path

import pytest

from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer, FaultyDisk, only_the

type Fails = Callable[[int, str], bool]


class QuickDisk(FaultyDisk):
    """Does not wait for real syncs."""

    def sync(self, descriptor: int) -> None:
        self._count("sync")

    def sync_folder(self, path: str) -> None:
        self._count("sync folder")


def from_then_on(failing: int) -> Fails:
    return lambda number, name: number >= failing


class Run:
    """A server on a failing disk: compares the writes it acknowledged with those the next start restores."""

    def __init__(self, folder: Path, fails: Fails, **options: str) -> None:
        self.folder = folder
        self.options = {"appendonly": "yes", **options}
        self.disk = QuickDisk()
        self.server = DiskServer(folder, self.disk, **self.options)
        self.sent = 0
        self.acknowledged = 0
        self.disk.fails = fails

    def write(self) -> bytes:
        """Write the next number; a refused one is sent again."""
        reply = self.server.client().run(f"SET n {self.sent + 1}")
        if not reply.startswith(b"-"):
            self.sent += 1
        if reply == b"+OK\r\n":
            self.acknowledged = self.sent
        return reply

    def work(self) -> None:
        """Writes, a rewrite and a snapshot: they use every kind of disk operation."""
        client = self.server.client()
        for command in ("BGREWRITEAOF", "BGSAVE"):
            self.write()
            client.run(command)
            self.write()
            self.server.wait_for_child()
            self.write()
            self.server.poll(2)

    def found(self) -> int:
        """The number that a start after kill -9 restores."""
        reply = DiskServer(self.folder, None, **self.options).load().client().run("GET n")
        return 0 if reply == b"$-1\r\n" else int(reply.split(b"\r\n")[1])


def check_that_writes_go_on_within_a_second(run: Run) -> None:
    run.disk.fails = lambda number, name: False
    if not run.server.persistence.snapshots.last_ok:
        run.server.client().run("BGSAVE")
    for _ in range(10):
        run.server.poll(0.1)
        run.server.wait_for_child()
    assert run.write() == b"+OK\r\n"


@pytest.mark.parametrize("kind", [only_the, from_then_on])
@pytest.mark.parametrize(
    ("policy", "forks"),
    [
        pytest.param("everysec", "prefer-fork", marks=pytest.mark.nightly),
        ("always", "prefer-fork"),
        ("everysec", "prefer-forkless"),
    ],
)
@pytest.mark.slow
def test_a_disk_error_at_any_operation_loses_no_acknowledged_write(
    kind: Callable[[int], Fails], policy: str, forks: str, tmp_path: Path, count: Callable[[str, int], None]
) -> None:
    failing = 0
    ended = 0
    while True:
        failing += 1
        folder = tmp_path / str(failing)
        folder.mkdir()
        run = Run(folder, kind(failing), appendfsync=policy, forkless_policy=forks)
        try:
            run.server.load()
        except LoadError as problem:
            assert "No space left" in str(problem)
            run.disk.fails = lambda number, name: False
            assert run.found() == 0
            continue
        run.work()
        operations = run.disk.operations
        if run.server.fatal:
            assert policy == "always"
            ended += 1
        else:
            check_that_writes_go_on_within_a_second(run)
        if run.server.persistence.rewriter.child is not None:
            run.server.persistence.rewriter.child.kill()
        assert run.acknowledged <= run.found() <= run.sent, failing
        if operations < failing:
            break
    count("inputs", failing)
    assert failing > 30
    assert (ended > 5) == (policy == "always")
