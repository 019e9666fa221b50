"""Many processes on one path, any of which is killed."""

import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest
import redis

import miniredis
from embedded.processes import (
    ENVIRONMENT,
    eventually,
    has_ended,
    is_served,
    kill_server,
    output_of,
    server_pid,
    start_program,
)
from miniredis.embedded.clients import is_server_missing
from miniredis.embedded.membership import State

from oracle.servers import ServerProcess, redis8_server

pytestmark = pytest.mark.slow

SERVER = [sys.executable, "-P", "-m", "miniredis"]
#: Appends numbers to a list until its input ends, then prints those that were answered and those that failed.
WRITER = """
import itertools, select, sys, miniredis, redis
db = miniredis.open(sys.argv[1])
client = db.client() if sys.argv[3] == "client" else redis.Redis.from_url(db.url)
failed = []
for number in itertools.count():
    try:
        client.rpush(sys.argv[2], number)
    except (redis.ConnectionError, redis.TimeoutError):
        failed.append(number)
    if select.select([0], [], [], 0.002)[0]:
        break
print(number, *failed)
"""
HOLDER = """
import sys, miniredis
miniredis.open(sys.argv[1]).client().set("key", sys.argv[2])
print(flush=True)
input()
"""


def test_no_answered_write_is_lost_and_none_runs_twice(tmp_path: Path, count: Callable[[str, int], None]) -> None:
    kinds = {"first": "client", "second": "client", "third": "url"}
    with ExitStack() as stack:
        writers = {
            name: stack.enter_context(start_program(WRITER, tmp_path, name, kind)) for name, kind in kinds.items()
        }
        db = stack.enter_context(miniredis.open(tmp_path))
        client, url = db.client(), db.url

        def await_progress() -> None:
            for name in writers:
                length = client.llen(name)
                eventually(lambda: client.llen(name) > length + 5)  # noqa: B023

        for _ in range(3):
            await_progress()
            kill_server(db)
            count("kills", 1)
        await_progress()
        writers.pop("first").kill()
        await_progress()
        for name, writer in writers.items():
            last, *failed = map(int, writer.communicate()[0].split())
            stored = [int(each) for each in client.lrange(name, 0, -1)]
            assert stored == sorted(set(stored))
            assert set(range(last + 1)) - set(failed) <= set(stored)
        assert db.url == url
    assert not is_served(tmp_path)


def test_a_command_whose_reply_is_lost_is_not_sent_again(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db, ThreadPoolExecutor() as pool:
        client = db.client()
        waiting = pool.submit(db.client().pipeline(transaction=False).incr("counter").blpop("never").execute)
        eventually(lambda: client.get("counter"))
        kill_server(db)
        assert isinstance(waiting.exception(30), redis.ConnectionError)
        assert client.get("counter") == b"1"


def test_the_server_outlives_its_starter_and_ends_after_the_kill_of_the_last_user(tmp_path: Path) -> None:
    with start_program(HOLDER, tmp_path, 1) as first:
        first.stdout.readline()
        with start_program(HOLDER, tmp_path, 2) as second:
            second.stdout.readline()
            first.kill()
            first.wait()
            with miniredis.open(tmp_path) as db:
                assert db.client().info()["total_commands_processed"] > 2
                pid = server_pid(db)
            assert is_served(tmp_path)
            second.kill()
    eventually(lambda: has_ended(pid))
    assert (tmp_path / "dump.rdb").exists()


FORKING = """
import multiprocessing, os, signal, sys, time, miniredis, redis
db = miniredis.open(sys.argv[1])
client = db.client()
client.set("counter", 0)
def work():
    client.incr("counter")
    db.close()
children = [multiprocessing.get_context("fork").Process(target=work) for _ in range(3)]
for child in children: child.start()
for child in children: child.join()
with multiprocessing.get_context("spawn").Pool(1) as pool:
    assert pool.apply(repr, [db]) == repr(db)
parent = os.getpid()
if os.fork():
    os._exit(0)
while os.getppid() == parent:
    time.sleep(0.01)
os.kill(client.info()["process_id"], signal.SIGKILL)
while True:
    try:
        print(redis.Redis.from_url(db.url).get("counter"))
        break
    except redis.ConnectionError:
        time.sleep(0.01)
"""


def test_a_forked_child_keeps_the_database_open_and_restarts_its_server(tmp_path: Path) -> None:
    assert output_of(FORKING, tmp_path) == "b'3'\n"
    eventually(lambda: not is_served(tmp_path))


FORKS_DURING_A_START = """
import os, posix, signal, sys, time, miniredis
parent, spawn = os.getpid(), posix.posix_spawn
def fork_and_spawn(*arguments, **options):
    if not os.fork():  # the child keeps all descriptors, among them the pipe of the server's report
        while os.getppid() == parent:
            time.sleep(0.01)
        os._exit(0)
    posix.posix_spawn = spawn
    os.kill(pid := spawn(*arguments, **options), signal.SIGKILL)
    return pid
posix.posix_spawn = fork_and_spawn
print(miniredis.open(sys.argv[1]).client().ping())
"""


def test_a_killed_start_is_noticed_although_a_forked_child_has_its_pipe(tmp_path: Path) -> None:
    assert output_of(FORKS_DURING_A_START, tmp_path) == "True\n"
    eventually(lambda: not is_served(tmp_path))


def test_threads_that_open_at_once_start_one_server(tmp_path: Path) -> None:
    together = threading.Barrier(8)

    def use(_: int) -> int:
        together.wait()
        with miniredis.open(tmp_path / "new" / "app") as db:
            together.wait()
            return server_pid(db)

    with ThreadPoolExecutor(8) as pool:
        assert len(set(pool.map(use, range(8)))) == 1
    eventually(lambda: not is_served(tmp_path / "new" / "app"))


def test_a_restart_that_fails_is_reported_and_tried_again(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        db.client().set("key", 1)
        manifest = tmp_path / "appendonlydir" / "appendonly.aof.manifest"
        text = manifest.read_text()
        manifest.write_text("damaged")
        kill_server(db)

        def answer() -> object:
            try:
                return db.client().get("key")
            except redis.ConnectionError as problem:
                return str(problem)

        assert "manifest" in str(answer())
        manifest.write_text(text)
        eventually(lambda: answer() == b"1")


FULL_DISK = """
import resource, sys, miniredis, redis
resource.setrlimit(resource.RLIMIT_FSIZE, (20_000, resource.RLIM_INFINITY))  # the server inherits it
with miniredis.open(sys.argv[1]) as db:
    client = db.client()
    answered = 0
    try:
        while answered < 100:
            answered = client.rpush("list", b"x" * 1000)
    except redis.ConnectionError:
        pass
    try:
        client.set("more", 1)
    except redis.ResponseError as problem:
        print(answered, str(problem).split()[0], client.exists("list"))
"""


def test_on_a_full_disk_no_unwritten_write_is_answered(tmp_path: Path) -> None:
    answered, error, is_readable = output_of(FULL_DISK, tmp_path).split()
    assert (error, is_readable) == ("MISCONF", "1")
    assert not is_served(tmp_path)
    with miniredis.open(tmp_path) as db:
        # The final snapshot also has the write whose client was disconnected instead of answered.
        assert db.client().llen("list") - 1 == int(answered) > 10


def test_a_log_that_grows_over_many_starts_is_rewritten(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        for _ in range(20):
            db.client().set("key", b"x" * 10_000)
    with miniredis.open(tmp_path, auto_aof_rewrite_min_size=100_000) as db:
        eventually(lambda: db.client().info("persistence")["aof_current_size"] < 100_000)


def test_redis_loads_the_snapshot_of_the_last_close(tmp_path: Path) -> None:
    for value in ("first", "second"):
        with miniredis.open(tmp_path) as db:
            db.client().set("key", value)
    with redis8_server("--dir", str(tmp_path)) as server:
        assert server.connect()(b"GET", b"key") == b"$6\r\nsecond\r\n"


def test_an_ordinary_server_and_open_exclude_each_other_and_share_the_data(tmp_path: Path) -> None:
    def has_left() -> bool:
        """Before this, `close` would replace a killed server."""
        return db._membership.state is State.CLOSED

    with pytest.raises(OSError, match="its server was killed"), miniredis.open(tmp_path) as db:
        db.client().set("key", "in the snapshot")
        db.client().save()
        refused = subprocess.run(
            [*SERVER, "--dir", tmp_path, "--port", "0"], env=ENVIRONMENT, capture_output=True, timeout=60
        )
        assert refused.returncode == 1 and b"in use by miniredis.open()" in refused.stdout
        pid = server_pid(db)
        db.client().set("key", "only in the log")
        os.kill(pid, signal.SIGSTOP)
        killer = threading.Thread(target=lambda: (eventually(has_left), os.kill(pid, 9)))
        killer.start()
    killer.join()
    with ServerProcess(
        [*SERVER, "--dir", str(tmp_path), "--port", "{port}", "--bind", "127.0.0.1"], env=ENVIRONMENT
    ) as server:
        server.wait_ready()
        client = redis.Redis("127.0.0.1", server.port)
        assert client.get("key") == b"only in the log"
        with pytest.raises(miniredis.OpenError, match="in use by a miniredis-server"):
            miniredis.open(tmp_path)
        client.set("key", "from the server")
    with miniredis.open(tmp_path) as db:
        assert db.client().get("key") == b"from the server"


def test_a_refused_connection_tells_of_a_missing_server_also_without_its_context():
    """Under uvloop, the context of the error is not the OSError."""
    with pytest.raises(redis.ConnectionError) as refused:
        redis.UnixDomainSocketConnection("no-such.sock").connect()
    refused.value.__context__ = redis.ConnectionError("Connection lost")
    assert is_server_missing(refused.value) and not is_server_missing(redis.ConnectionError("Too many connections"))
