"""The server of `miniredis.open` among endless scripts, removed installs and unusual programs."""

import os
import signal
from contextlib import suppress
from pathlib import Path

import pytest
import redis

import miniredis
from embedded.processes import LIBRARY, eventually, has_ended, output_of, server_pid, start_program

pytestmark = pytest.mark.slow

LOOPING = """
import sys, miniredis
client = miniredis.open(sys.argv[1], appendonly=sys.argv[2], busy_reply_threshold=10).client()
client.set("answered", 1)
print(client.info()["process_id"], flush=True)
client.eval(sys.argv[3] + " while true do end", 0)
"""
WRITE = "redis.call('set', 'half', 1)"


@pytest.mark.parametrize(("log", "start", "half"), [("no", "", None), ("yes", WRITE, None), ("no", WRITE, b"1")])
def test_an_endless_script_ends_with_the_last_user(tmp_path: Path, log: str, start: str, half: bytes | None) -> None:
    with start_program(LOOPING, tmp_path, log, start) as program:
        pid = int(program.stdout.readline())
        try:
            eventually(lambda: "Slow script" in (tmp_path / "miniredis.log").read_text())
            program.kill()
            eventually(lambda: has_ended(pid))
        except BaseException:
            os.kill(pid, signal.SIGKILL)
            raise
    with miniredis.open(tmp_path) as db:
        assert db.client().mget("answered", "half") == [b"1", half]


OTHER_INSTALL = """
import sys
sys.path.insert(0, sys.argv[2])
import miniredis
client = miniredis.open(sys.argv[1], appendonly=False).client()
print(client.set("key", 1), flush=True)
input()
try:
    client.execute_command("BF.ADD", "filter", 1)
except Exception:
    pass
print(client.info()["process_id"], flush=True)
input()
"""


def test_a_server_whose_install_is_gone_makes_way_once_another_can_start(tmp_path: Path) -> None:
    install = tmp_path / "install"
    install.symlink_to(LIBRARY)
    with start_program(OTHER_INSTALL, tmp_path / "data", install) as first:
        first.stdout.readline()
        install.unlink()
        print(file=first.stdin, flush=True)
        pid = int(first.stdout.readline())
        with miniredis.open(tmp_path / "data") as db:
            first.communicate("\n")

            def is_replaced() -> bool:
                with suppress(redis.ConnectionError):
                    return server_pid(db) != pid
                return False

            eventually(is_replaced)
            assert db.client().execute_command("BF.ADD", "filter", 1)
            assert db.client().get("key") == b"1"


ADOPTING = """
import ctypes, os, sys, miniredis
if sys.platform == "linux":
    ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)  # PR_SET_CHILD_SUBREAPER: it gets orphans, as process 1 does
with miniredis.open(sys.argv[1]) as db:
    pid = db.client().info()["process_id"]
if sys.platform == "linux":
    os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
with miniredis.open(sys.argv[1]):
    print(os.path.exists(f"/proc/{pid}"))
"""


def test_ended_servers_do_not_pile_up_as_zombies_of_a_first_process(tmp_path: Path) -> None:
    assert output_of(ADOPTING, tmp_path) == "False\n"


def test_a_module_named_zope_does_not_hide_the_library(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "zope.py").write_text("raise SystemExit('this is not the library')")
    monkeypatch.syspath_prepend(tmp_path)
    with miniredis.open(tmp_path / "data") as db:
        assert db.client().ping()


def test_the_server_keeps_no_descriptor_of_the_application(tmp_path: Path) -> None:
    reading, writing = os.pipe()
    os.set_inheritable(writing, True)
    os.set_blocking(reading, False)
    with open(reading, "rb", buffering=0) as pipe, miniredis.open(tmp_path):
        os.close(writing)
        assert pipe.read() == b""
