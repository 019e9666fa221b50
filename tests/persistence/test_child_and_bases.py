"""The code of forked children, run in this process; bases made of commands; smaller file operations."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from unittest.mock import Mock

import pytest

from embedded.processes import eventually
from miniredis import operating_system
from miniredis.formats.aof import release_line
from miniredis.operating_system.processes import CHILD_NICENESS
from miniredis.persistence import child as child_module
from miniredis.persistence import snapshots as snapshots_module
from persistence.harness import Start, fill

type Run = Callable[..., tuple[int, bytes]]


class Exited(BaseException):
    """Raised where the child would exit."""


@pytest.fixture
def as_child(monkeypatch: pytest.MonkeyPatch) -> Run:
    """Run `work` as a child does; return its exit status and its report."""

    def leave(status: int) -> None:
        raise Exited(status)

    closed: list[tuple[int, int]] = []
    monkeypatch.setattr(os, "_exit", leave)
    monkeypatch.setattr(os, "closerange", lambda low, high: closed.append((low, high)))
    monkeypatch.setattr(signal, "signal", lambda number, action: None)
    monkeypatch.setattr(signal, "set_wakeup_fd", lambda descriptor: -1)
    monkeypatch.setattr("miniredis.operating_system.signals._prctl", None)
    monkeypatch.setattr("miniredis.operating_system.yield_to_parent", lambda: None)

    def run(work: child_module.Work, parent: int = os.getppid()) -> tuple[int, bytes]:
        import gc

        reading, writing = os.pipe()
        try:
            with pytest.raises(Exited) as ended:
                child_module._run_in_child(work, writing, child_module.Progress(), parent)
        finally:
            gc.enable()
            os.close(writing)
        report = os.read(reading, 1000)
        os.close(reading)
        assert closed[-2:][0] == (3, writing) and closed[-1][0] == writing + 1
        return ended.value.args[0], report

    return run


def test_a_child_process_reports_its_exception(as_child: Run) -> None:
    assert as_child(lambda progress: None) == (0, b"")

    def fail(progress: child_module.Progress) -> None:
        raise OSError(28, "No space left on device")

    assert as_child(fail) == (1, b"OSError: [Errno 28] No space left on device")


def test_a_child_process_closes_descriptors_without_proc(as_child: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "listdir", Mock(side_effect=OSError))
    assert as_child(lambda progress: None) == (0, b"")


def test_a_child_process_does_nothing_when_its_parent_has_ended(as_child: Run) -> None:
    def fail(progress: child_module.Progress) -> None:
        raise AssertionError("nobody wants this any more")

    assert as_child(fail, 1 << 30)[0] == 1


def test_a_child_process_has_a_lower_priority_and_reports_progress() -> None:
    before = os.getpriority(os.PRIO_PROCESS, 0)

    def work(progress: child_module.Progress) -> None:
        progress.note(os.getpriority(os.PRIO_PROCESS, 0) + 20)
        os.kill(os.getpid(), signal.SIGSTOP)

    child = child_module.start_child(work, 0)
    os.waitpid(child.pid, os.WUNTRACED)
    assert child.progress.keys() == min(before + CHILD_NICENESS, 19) + 20
    assert Path(f"/proc/{child.pid}/oom_score_adj").read_text() == "1000\n"
    os.kill(child.pid, signal.SIGCONT)
    while (done := child.poll()) is None:
        time.sleep(0.002)
    assert done and child.copied_bytes > 0


def test_a_child_process_works_when_its_priority_cannot_be_lowered(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "nice", Mock(side_effect=PermissionError(1, "Operation not permitted")))
    child = child_module.start_child(lambda progress: None, 0)
    while (done := child.poll()) is None:
        time.sleep(0.002)
    assert done, child.message


def test_a_child_process_ends_with_its_parent() -> None:
    program = (
        "import os, signal, time\n"
        "from miniredis.persistence.child import start_child\n"
        "child = start_child(lambda progress: time.sleep(60), 0)\n"
        "time.sleep(0.1)\n"
        "print(child.pid, flush=True)\n"
        "os.kill(os.getpid(), signal.SIGKILL)\n"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, env=dict(os.environ), check=False)
    assert done.returncode == -signal.SIGKILL
    eventually(lambda: not _runs(int(done.stdout)))


def _runs(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except FileNotFoundError:
        return False


def test_private_bytes_is_0_without_proc(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("builtins.open", Mock(side_effect=OSError))
    assert operating_system.private_bytes() == 0


def test_killing_a_child_process_that_has_ended_is_harmless() -> None:
    child = child_module.start_child(lambda progress: None, 0)
    child.kill()
    with pytest.raises(ChildProcessError):
        os.waitpid(child.pid, 0)


@pytest.mark.parametrize("checksums", [True, False])
def test_a_base_of_commands_restores_all_data(start: Start, tmp_path: Path, checksums: bool) -> None:
    server = start(aof_checksum="yes" if checksums else "no")
    fill(server)
    client = server.client()
    client.run("HSET fields f 1 g 2")
    client.run("HPEXPIRE fields 100000 FIELDS 1 f")
    client.call(b"SET", b"large", b"x" * 100_000)
    path = str(tmp_path / "appendonly.aof")
    server.engine.config.assign("aof-use-rdb-preamble", b"no")
    server.engine.config.assign("aof-checksum", b"yes" if checksums else b"no")
    server.persistence.snapshots.write(path, is_log_base=True)
    assert start(appendonly="yes", aof_use_rdb_preamble="no").digest() == server.digest()


@pytest.mark.medium
@pytest.mark.parametrize("base", ["yes", "no"], ids=["rdb", "commands"])
def test_large_files_are_synced_while_they_are_written(start, disk, monkeypatch, base):
    monkeypatch.setattr(snapshots_module, "SYNC_EVERY", 200_000)
    server = start(disk, aof_use_rdb_preamble=base)
    client = server.client()
    for number in range(10):
        client.call(b"SET", b"%d" % number, os.urandom(70_000))
    persistence = server.persistence
    counts = []
    for piecewise in ("yes", "no"):
        client.run(f"CONFIG SET aof-rewrite-incremental-fsync {piecewise}")
        disk.log.clear()
        persistence.snapshots.write(
            os.path.join(server.engine.config.string("dir"), f"base-{piecewise}"), is_log_base=True
        )
        counts.append(disk.log.count("sync"))
    assert counts[0] > counts[1] == 1


def test_aof_use_rdb_preamble_no_starts_with_a_base_of_commands(start: Start, tmp_path: Path) -> None:
    start(appendonly="yes", aof_use_rdb_preamble="no")
    assert (tmp_path / "appendonlydir" / "appendonly.aof.1.base.aof").read_bytes().startswith(release_line())


def test_replacing_a_file_is_atomic(disk, tmp_path):
    path = tmp_path / "file"
    disk.replace(str(path), b"old")
    for failing in range(1, 5):
        disk.operations = 0
        disk.fails = lambda number, name, failing=failing: number == failing  # type: ignore[misc]
        with pytest.raises(OSError):
            disk.replace(str(path), b"new")
        assert path.read_bytes() == b"old"
        assert os.listdir(tmp_path) == ["file"]


def test_an_entry_for_a_deleted_file_stays_when_the_manifest_cannot_be_written(start, disk, tmp_path):
    start(disk, appendonly="yes")
    manifest = tmp_path / "appendonlydir" / "appendonly.aof.manifest"
    manifest.write_bytes(b"file gone seq 1 type h\n" + manifest.read_bytes())
    renames = 0

    def first_rename(number: int, name: str) -> bool:
        nonlocal renames
        renames += name == "rename"
        return name == "rename" and renames == 1

    disk.fails = first_rename
    start(disk, appendonly="yes")
    assert b"gone" in manifest.read_bytes()


def test_blocking_commands_in_a_log_do_not_block(start: Start, tmp_path: Path) -> None:
    from miniredis.formats.aof import encode_command

    start(appendonly="yes").client().run("SET a 1")
    path = tmp_path / "appendonlydir" / "appendonly.aof.1.incr.aof"
    commands = [[b"BLPOP", b"none", b"0"], [b"multi"], [b"set", b"b", b"1"], [b"exec"], [b"EXEC"]]
    path.write_bytes(path.read_bytes() + b"".join(encode_command(command) for command in commands) + b"#a note\r\n")
    server = start(appendonly="yes", aof_checksum="no")
    assert server.client().run("EXISTS a b") == b":2\r\n"


def test_a_stop_writes_a_new_log_if_an_earlier_increment_is_missing(start: Start, tmp_path: Path) -> None:
    server = start(appendonly="yes")
    client = server.client()
    client.run("SET a 1")
    client.run("BGREWRITEAOF")
    server.persistence.rewriter.cancel()
    client.run("SET b 2")
    server.persistence.files.note_known()
    (tmp_path / "appendonlydir" / "appendonly.aof.1.incr.aof").unlink()
    assert server.persistence.stop(save=False)
    assert start(appendonly="yes").digest() == server.digest()


@pytest.mark.parametrize("last", ["PING", "XGROUP DELCONSUMER k g bob"])
async def test_a_base_in_commands_keeps_a_released_entry_whose_message_is_deleted(site, last):
    server = await site.start(appendonly="yes", aof_use_rdb_preamble="no")
    await server.run("XADD k 1-1 a 1", "XADD k 1-2 a 2", "XGROUP CREATE k g 0", "XREADGROUP GROUP g bob STREAMS k >")
    await server.run("XNACK k g FAIL IDS 2 1-2 1-1", "XDEL k 1-1", last, "BGREWRITEAOF")
    await server.settle()
    before = server.data()
    await server.stop()
    await server.boot()
    assert server.data() == before
    assert (await server.run("XPENDING k g"))[0] == 2
