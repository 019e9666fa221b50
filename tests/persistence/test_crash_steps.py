"""The process ends at any file operation: the next start restores every acknowledged write and no other data."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from miniredis.formats.manifest import parse_manifest
from miniredis.persistence.child import Child
from persistence.harness import Crash, CrashingDisk, DiskServer

pytestmark = pytest.mark.slow

type Script = Callable[[DiskServer, Callable[[], None]], None]


def rewrite(server: DiskServer, write: Callable[[], None], times: int = 1) -> None:
    client = server.client()
    for _ in range(times):
        write()
        client.run("BGREWRITEAOF")
        write()
        server.wait_for_child()
        write()
        server.poll(2)


def rewrite_twice(server: DiskServer, write: Callable[[], None]) -> None:
    rewrite(server, write, 2)


def turn_off_and_on(server: DiskServer, write: Callable[[], None]) -> None:
    client = server.client()
    write()
    client.run("CONFIG SET appendonly no")
    client.run("CONFIG SET appendonly yes")
    # As in Redis, the log counts from the moment when its base is complete.
    while server.persistence.rewriter.rewrites == 0:
        server.poll_and_wait(10)
    write()
    client.run("BGREWRITEAOF")
    write()
    server.wait_for_child()
    write()


def save(server: DiskServer, write: Callable[[], None]) -> None:
    write()
    server.client().run("SAVE")
    write()


def save_in_background(server: DiskServer, write: Callable[[], None]) -> None:
    write()
    server.client().run("BGSAVE")
    write()
    server.wait_for_child()
    write()


@pytest.mark.parametrize(
    ("script", "policy", "forks"),
    [
        pytest.param(rewrite_twice, "everysec", "prefer-fork", marks=pytest.mark.nightly),
        (rewrite, "always", "prefer-fork"),
        pytest.param(turn_off_and_on, "everysec", "prefer-fork", marks=pytest.mark.nightly),
        (save, "everysec", "prefer-fork"),
        (rewrite, "everysec", "prefer-forkless"),
        (turn_off_and_on, "always", "prefer-forkless"),
        (save_in_background, "everysec", "prefer-forkless"),
    ],
)
def test_a_crash_at_any_file_operation_loses_no_acknowledged_write(
    script: Script, policy: str, forks: str, tmp_path: Path
) -> None:
    options = {"appendonly": "yes", "appendfsync": policy, "forkless_policy": forks}
    last = 0
    crashed = True
    while crashed:
        last += 1
        folder = tmp_path / str(last)
        folder.mkdir()
        disk = CrashingDisk(last)
        server = DiskServer(folder, disk, **options)
        acknowledged = sent = 0

        def write() -> None:
            nonlocal acknowledged, sent
            sent += 1
            if server.client().run("INCR n") == b":%d\r\n" % sent:  # noqa: B023
                acknowledged = sent

        try:
            server.load()
            script(server, write)
            crashed = False
        except Crash:
            pass
        child = server.persistence.rewriter.child
        if isinstance(child, Child):
            child.kill()
        disk.close_all()
        again = DiskServer(folder, None, **options).load()
        found = again.client().run("GET n")
        number = 0 if found == b"$-1\r\n" else int(found.split(b"\r\n")[1])
        assert acknowledged <= number <= sent, last
        log_folder = folder / "appendonlydir"
        manifest = parse_manifest((log_folder / "appendonly.aof.manifest").read_bytes())
        known = {os.fsdecode(entry.name) for entry in manifest.files()}
        notes = {"appendonly.aof.snapshot", *[f"{name}.unread-1" for name in known if ".incr." in name]}  # a torn end
        assert set(os.listdir(log_folder)) - notes == known | {"appendonly.aof.manifest"}, last
        # A base that is complete but not in the manifest is kept, unless the log has all its data.
        unread = {"appendonlydir.unread-1"} if sent == 0 or script is turn_off_and_on else set()
        assert set(os.listdir(folder)) <= {"appendonlydir", "dump.rdb", *unread}, last
        again.client().run("INCR n")
        assert DiskServer(folder, None, **options).load().client().run("GET n").split(b"\r\n")[1] == b"%d" % (
            number + 1
        )
    assert last > 10
