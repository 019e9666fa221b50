"""Every program on every kind of argument.  Looking changes nothing, and status 0 means that the work was done."""

import io
import os
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
import redis

import miniredis
import reference_servers
from embedded.processes import ENVIRONMENT
from miniredis import operating_system
from miniredis.app.main import main
from miniredis.app.programs import console
from miniredis.app.shell.first_write import FirstWriteConnection
from miniredis.data_folder.argument import argument_of
from miniredis.embedded.control import ask_for_backup
from miniredis.persistence import aof_files
from persistence.harness import follow_remedy

from oracle.servers import free_port, limited, until

pytestmark = pytest.mark.external

SERVERS = ["miniredis", "redis8", "valkey"]
LOG = ["--appendonly", "yes", "--appendfsync", "always"]
OTHER_NAMES = ["--appenddirname", "logs", "--appendfilename", "shop.aof"]
#: The first key is in a snapshot, and the others are written later.
KEYS = 11


@pytest.fixture
def run(tmp_path, capfd, monkeypatch):
    """Runs `miniredis` in this process, in an empty folder; returns the status, the output and the error output."""

    def serve(membership, port):
        url = f"unix://{membership.sockets.path('redis.sock')}"
        print(redis.from_url(url, password=membership.welcome.password or None).dbsize())

    def run(*words, given=""):
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(given.encode())))
        capfd.readouterr()
        with pytest.raises(SystemExit) as end:
            main([str(word) for word in words])
        return end.value.code, *capfd.readouterr()

    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    monkeypatch.setattr(operating_system, "end_without_traceback", lambda: None)
    monkeypatch.setattr(console.signal, "signal", lambda number, handler: None)
    monkeypatch.setattr(console, "serve", serve)
    (tmp_path / "new.csv").write_text("id,name\n100,ann\n")
    return run


@pytest.fixture
def start(tmp_path):
    """Starts a server in `tmp_path/data`; returns its process, its port and a client."""

    def start(name, *options):
        """`name` is one of SERVERS, or the words that start a program."""
        if name == "miniredis":
            name = [sys.executable, "-P", "-m", "miniredis"]
        command = name if isinstance(name, list) else reference_servers.command(name)[:1]
        port = free_port()
        (tmp_path / "data").mkdir(exist_ok=True)
        place = ["--port", str(port), "--bind", "127.0.0.1", "--dir", str(tmp_path / "data")]
        words = [*command, *place, "--repl-diskless-sync-delay", "0", "--appendonly", "no"]
        process = subprocess.Popen(**limited([*words, *options]), env=ENVIRONMENT, stdout=subprocess.DEVNULL)
        stack.callback(process.wait)
        stack.callback(process.kill)
        client = stack.enter_context(redis.Redis("127.0.0.1", port, retry=None))

        def answers():
            assert process.poll() is None
            try:
                return client.ping()
            except redis.ConnectionError:
                return False

        until(answers)
        return process, port, client

    with ExitStack() as stack:
        yield start


def fill(client):
    for number in range(KEYS):
        client.hset(f"shop:{number}", "name", number)
        if number == 0:
            client.save()


def stop(process):
    process.terminate()
    assert process.wait() == 0


def contents(folder):
    return {path: path.is_file() and path.read_bytes() for path in folder.rglob("*")}


def look(run, argument, *options):
    """For each program that shows keys: their number, or the error output if it failed."""
    shown = {
        "shell": (run("shell", *options, argument, "dbsize"), int),
        "session": (run("shell", *options, argument, given="multi\ndbsize\nexec\n"), lambda out: int(out.split()[-1])),
        "console": (run("console", *options, argument), int),
        "backup": (run("backup", *options, argument, "../backups/new"), lambda out: keys_in("../backups/new")),
    }
    if not options:
        shown["export"] = run("export", "-", argument, "--prefix", "shop:"), lambda out: out.count("\n")
        run("import", "../new.csv", argument, "--dry-run")
    assert os.path.exists("../backups") == (shown["backup"][0][0] == 0)
    assert os.listdir() == []
    return {name: err if status else count(out) for name, ((status, out, err), count) in shown.items()}


def keys_in(backup):
    with miniredis.open(backup, readonly=True) as db:
        return db.client().dbsize()


def check(run, argument):
    """The programs that accept the files of this argument."""
    restore = ["restore", argument, "--to", "2000-01-01", "restored"]
    assert run(*restore)[0] == 1 and os.listdir() == []
    return {name for name in ("check-aof", "check-rdb", "history") if run(name, argument)[0] == 0}


def all_say(results, text):
    return all(isinstance(each, str) and text in each for each in results.values())


@pytest.mark.parametrize(
    ("name", "form"),
    [
        ("miniredis", "{port}"),
        ("miniredis", "{socket}"),
        ("redis8", "127.0.0.1:{port}"),
        ("valkey", "redis://127.0.0.1:{port}/0"),
    ],
)
def test_a_server(run, start, tmp_path, name, form):
    _, port, client = start(name, "--unixsocket", str(tmp_path / "s"))
    fill(client)
    client.hexpire("shop:1", 1000, "name")
    argument = form.format(port=port, socket=tmp_path / "s")
    results = look(run, argument)
    assert "is an address, not a folder" in results.pop("console")
    assert set(results.values()) == {KEYS}
    assert check(run, argument) == set()
    assert run("import", "../new.csv", argument)[0] == run("shell", argument, "set", "a", 1)[0] == 0
    assert (client.dbsize(), os.listdir()) == (KEYS + 2, [])


@pytest.mark.parametrize("has_log", [True, False], ids=["log", "snapshot"])
@pytest.mark.parametrize("name", SERVERS)
def test_the_folder_of_a_running_server(run, start, tmp_path, caplog, name, has_log):
    # Our server would add a checksum to its log while the programs look.
    _, port, client = start(name, *LOG * has_log, *["--aof-checksum", "no"] * (name == "miniredis"))
    fill(client)
    before = contents(folder := tmp_path / "data")
    results = look(run, folder)
    assert set(results.values()) == {KEYS} if has_log else all_say(results, f"127.0.0.1:{port}")
    assert check(run, folder) == ({"check-rdb", "check-aof", "history"} if has_log else {"check-rdb"})
    for words in (["shell", folder, "set", "a", 1], ["shell", folder, "save"], ["import", "../new.csv", folder]):
        status, _, err = run(*words)
        assert status and f"127.0.0.1:{port}" in err
    assert run("check-aof", "--fix", folder)[0] == 1
    status, out, err = run("shell", "--readonly", folder, "dbsize")
    assert (status, int(out), "last snapshot" in err) == (0, KEYS if has_log else 1, not has_log)
    if name != "miniredis":
        with pytest.raises(miniredis.OpenError, match=f"in use by .*127.0.0.1:{port}"):
            miniredis.open(folder)
    assert (contents(folder), caplog.messages) == (before, [])


@pytest.mark.parametrize("has_log", [True, False], ids=["log", "snapshot"])
@pytest.mark.parametrize("name", SERVERS)
def test_the_folder_of_a_stopped_server(run, start, tmp_path, name, has_log):
    process, _, client = start(name, *LOG * has_log, "--save", "" if has_log and name == "miniredis" else "1000 1")
    fill(client)
    stop(process)
    before = contents(folder := tmp_path / "data")
    assert set(look(run, folder).values()) == {KEYS}
    assert check(run, folder) == ({"check-rdb", "check-aof", "history"} if has_log else {"check-rdb"})
    (tmp_path / "faulty.csv").write_text('n\n"1,234"\n')
    assert run("import", "../faulty.csv", folder)[0] == 2
    assert contents(folder) == before
    status, _, err = run("import", "../new.csv", folder) if has_log else run("shell", folder, "set", "a", 1)
    assert (status, f"Adopted {folder}" in err, keys_in(folder)) == (0, True, KEYS + 1)


@pytest.mark.parametrize(
    ("name", "options", "is_running"),
    [
        ("miniredis", LOG + OTHER_NAMES, False),
        ("redis8", LOG + OTHER_NAMES, True),
        ("valkey", ["--dbfilename", "a.rdb"], False),
    ],
)
def test_files_with_other_names(run, start, tmp_path, name, options, is_running):
    process, _, client = start(name, *options)
    fill(client)
    if not is_running:
        stop(process)
    before = contents(folder := tmp_path / "data")
    results = look(run, folder)
    assert all_say(results, "--with ")
    advice = results["backup"].rpartition(", or ")[2].removeprefix("give shell or backup").split()
    assert set(look(run, folder, *advice).values()) == {KEYS}
    assert "check-rdb" in check(run, folder)
    assert contents(folder) == before


@pytest.mark.parametrize("is_killed", [False, True], ids=["newer snapshot", "newer log"])
def test_no_program_chooses_between_the_log_and_the_snapshot_of_redis(run, start, tmp_path, caplog, is_killed):
    folder = tmp_path / "data"
    process, _, client = start("redis8", *LOG)
    client.config_set("appendonly", "yes" if is_killed else "no")
    fill(client)
    (process.kill(), process.wait()) if is_killed else stop(process)
    before = contents(folder)
    assert all_say(look(run, folder), "Move the one away")
    assert run("shell", folder, "set", "a", 1)[0] == run("import", "../new.csv", folder)[0] - 1 == 1
    assert (contents(folder), caplog.messages) == (before, [])
    assert set(look(run, folder, "--with", "appendonly", "yes" if is_killed else "no").values()) == {KEYS}
    shutil.rmtree("../backups")
    (moved := folder / ("dump.rdb" if is_killed else "appendonlydir")).rename(f"{moved}.old")
    assert set(look(run, folder).values()) == {KEYS}


def test_no_program_ignores_a_snapshot_that_redis_has_saved_in_a_folder_of_ours(run, start, tmp_path):
    run("shell", folder := tmp_path / "data", "hset", "shop:0", "name", 0)
    process, _, client = start("redis8")
    fill(client)
    stop(process)
    assert all_say(results := look(run, folder), "may be a restored backup")
    follow_remedy(results["export"], "load dump.rdb")
    assert set(look(run, folder).values()) == {KEYS}


@pytest.mark.parametrize("change", ["SET session 1 EX 9999", "HSET shop:0 name other", "SET gone 1 PX 1"])
def test_a_snapshot_and_a_log_are_compared_by_their_living_keys(run, start, tmp_path, change):
    process, _, client = start("redis8", *LOG)
    fill(client)
    if "gone" not in change:
        client.config_set("appendonly", "no")
    client.execute_command(change)
    stop(process)
    status, _, errors = run("shell", tmp_path / "data", "exists", "shop:0")
    assert (status, change.split()[1] in errors) == ((0, False) if "gone" in change else (1, True))


@pytest.mark.parametrize(("first", "later"), [("dbsize", "5\n"), ("watch n", "")])
def test_a_shell_sees_a_database_that_was_made_after_its_start(tmp_path, first, later):
    words = [sys.executable, "-P", "-m", "miniredis", "shell", tmp_path / "data"]
    with subprocess.Popen(words, env=ENVIRONMENT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as shell:
        print(first, file=shell.stdin, flush=True)
        assert shell.stdout.readline() in ("0\n", "OK\n")
        with miniredis.open(tmp_path / "data") as database:
            database.client().set("n", 5)
        assert shell.communicate("get n\n")[0] == later


def test_a_damaged_snapshot_does_not_hide_a_whole_log(run, start, tmp_path):
    process, _, client = start("redis8", *LOG)
    fill(client)
    stop(process)
    os.truncate(tmp_path / "data" / "dump.rdb", 200)
    status, output, errors = run("shell", tmp_path / "data", "dbsize")
    assert (status, int(output), "does not load" in errors) == (0, KEYS, True)


@pytest.mark.parametrize("has_preamble", ["yes", "no"])
def test_a_regular_stop_and_copies_of_its_files_raise_no_doubt(run, start, tmp_path, caplog, has_preamble):
    process, _, client = start("redis8", *LOG, "--aof-use-rdb-preamble", has_preamble)
    fill(client)
    client.rpush("list", 2, 1)
    stop(process)
    folder = tmp_path / "data"
    shutil.copytree(folder / "appendonlydir", folder / "appendonlydir.bak", copy_function=shutil.copy)
    shutil.copy(folder / "dump.rdb", folder / "dump.rdb.monday")
    before = contents(folder)
    assert run("shell", folder, given="sort list\ngetex missing\npublish a b\n") == (0, "1\n2\n\n0\n", "")
    assert "name the folder above it" in run("backup", folder / "appendonlydir", "copy")[2]
    assert (contents(folder), caplog.messages) == (before, [])


def test_a_server_keeps_the_snapshot_of_a_running_redis(start, tmp_path):
    fill(start("redis8")[2])
    saved = (tmp_path / "data" / "dump.rdb").read_bytes()
    start("miniredis")[2].save()
    assert (tmp_path / "data" / "dump.rdb.unread-1").read_bytes() == saved


def test_a_close_leaves_the_snapshot_of_a_redis_that_was_started_meanwhile(start, tmp_path):
    with miniredis.open(tmp_path / "data") as db:
        db.client().set("ours", 1)
        fill(start("redis8")[2])
        saved = (tmp_path / "data" / "dump.rdb").read_bytes()
    assert (tmp_path / "data" / "dump.rdb").read_bytes() == saved


def test_a_close_says_where_the_log_of_a_redis_that_ran_meanwhile_is(start, tmp_path, caplog):
    with miniredis.open(tmp_path / "data") as db:
        db.client().set("ours", 1)
        process, _, client = start("redis8", *LOG)
        fill(client)
        stop(process)
    assert ["appendonlydir.unread-1" in message for message in caplog.messages] == [True]
    caplog.clear()
    miniredis.open(tmp_path / "data").close()
    assert not any("set aside" in message for message in caplog.messages)


def test_redis_is_known_under_another_name(run, start, tmp_path):
    (tmp_path / "redis6-server").symlink_to(reference_servers.command("redis8")[0])
    _, port, client = start([str(tmp_path / "redis6-server")])
    fill(client)
    status, _, errors = run("backup", tmp_path / "data", "copy")
    assert (status, "redis6-server" in errors, errors.endswith(f":{port}\n")) == (1, True, True)


def test_a_sentinel_in_the_folder_is_no_user_of_it(run, start, tmp_path):
    with miniredis.open(tmp_path / "data") as db:
        fill(db.client())
    (tmp_path / "sentinel.conf").touch()
    start([reference_servers.command("redis8")[0], str(tmp_path / "sentinel.conf"), "--sentinel"])
    assert set(look(run, tmp_path / "data").values()) == {KEYS}


@pytest.mark.parametrize("keywords", [{}, {"appendonly": False}], ids=str)
def test_a_live_folder(run, tmp_path, keywords):
    with miniredis.open(tmp_path / "data", requirepass="secret", **keywords) as db:
        fill(db.client())
        assert set(look(run, tmp_path / "data").values()) == {KEYS}
        assert run("import", "../new.csv", tmp_path / "data")[::2] == (0, "")
        assert db.client().dbsize() == KEYS + 1


@pytest.mark.parametrize("limit", ["maxmemory", "maxdisk"])
def test_a_remembered_limit_evicts_only_for_a_caller_that_names_the_policy(run, start, tmp_path, limit):
    with miniredis.open(folder := tmp_path / "data", maxmemory_policy="allkeys-random", **{limit: "2mb"}) as db:
        db.client().config_set(limit, "100mb")
        for number in range(KEYS):
            db.client().hset(f"shop:{number}", "name", os.urandom(200_000).hex())
    assert set(look(run, folder).values()) == {KEYS}
    status, output, errors = run("shell", folder, "set", "a", "1")
    assert status != 0 and f"'{limit}'" in output + errors and "maxmemory_policy" in output + errors
    assert run("import", "../new.csv", folder)[0] != 0
    process, _, client = start("miniredis", *LOG)
    with pytest.raises(redis.OutOfMemoryError, match="set maxmemory-policy"):
        client.set("a", 1)
    assert client.dbsize() == KEYS
    stop(process)
    with miniredis.open(folder, maxmemory_policy="allkeys-random") as db:
        until(lambda: db.client().dbsize() < KEYS)


@pytest.mark.parametrize("command", ["dbsize", "set a 1"])
def test_the_shell_keeps_the_history_of_a_server(run, start, tmp_path, command):
    miniredis.open(folder := tmp_path / "data").close()
    process, _, client = start("miniredis", *LOG, "--aof-history-seconds", "9999")
    client.set("large", os.urandom(2 << 20))
    client.flushall()
    stop(process)
    assert run("shell", folder, *command.split())[0] == 0
    assert sum(path.stat().st_size for path in (folder / "appendonlydir").iterdir()) < 1 << 20
    assert run("restore", folder, "--before-flush", "earlier")[0] == 0
    assert keys_in("earlier") == 1


@pytest.mark.parametrize(
    "options",
    [
        ["--dbfilename", "shop.rdb"],
        ["--dbfilename", "shop.db"],
    ],
)
def test_a_folder_of_ours_that_a_server_has_used_with_other_names(run, start, tmp_path, options):
    with miniredis.open(folder := tmp_path / "data") as db:
        db.client().hset("shop:0", "name", 0)
    process, _, client = start("miniredis", *options)
    fill(client)
    stop(process)
    status, _, errors = run("backup", folder, "copy")
    assert (status, " ".join(options[-2:]).removeprefix("--") in errors) == (1, True)
    assert run("backup", *errors.rpartition(", or ")[2].split(), folder, "copy")[0] == 0
    assert keys_in("copy") == KEYS


def test_a_bare_number_is_a_port_also_beside_a_folder_of_that_name(run, start):
    _, port, client = start("redis8")
    fill(client)
    miniredis.open(str(port)).close()
    assert run("shell", port, "dbsize") == (
        0,
        f"{KEYS}\n",
        f"{port} is taken for a port. Write ./{port} for the folder.\n",
    )
    assert run("shell", f"./{port}", "dbsize")[:2] == (0, "0\n")


def test_a_write_to_a_port_without_a_server_makes_no_folder(run):
    assert (run("shell", free_port(), "set", "a", 1)[0], os.listdir()) == (1, [])


def test_an_import_into_memory_says_that_nothing_is_kept(run):
    assert "nothing is kept" in run("import", "../new.csv", ":memory:")[1]
    assert os.listdir() == []


def test_a_closed_folder_and_its_parent(run, tmp_path):
    with miniredis.open(folder := tmp_path / "data" / "app") as db:
        fill(db.client())
    before = contents(folder.parent)
    assert all_say(look(run, folder.parent), f"there is one in {folder}")
    assert check(run, folder.parent) == set()
    assert check(run, folder) == {"check-rdb", "check-aof", "history"}
    for words in (["backup", folder, "../copy"], ["export", "-", folder, "--prefix", "shop:"]):
        assert run(*words)[0] == 0
    assert run("import", "../new.csv", folder, "--dry-run")[0] == run("shell", "--readonly", folder, "ping")[0] == 0
    assert contents(folder.parent) == before
    assert set(look(run, folder).values()) == {KEYS}


@pytest.mark.parametrize("kind", ["missing", "empty", "file", "port"])
def test_nothing(run, tmp_path, kind):
    (tmp_path / "data" / "empty").mkdir(parents=True)
    (tmp_path / "data" / "file").write_text("text")
    argument = free_port() if kind == "port" else tmp_path / "data" / kind
    before = contents(tmp_path / "data")
    assert all_say(look(run, argument), "")
    assert check(run, argument) == set()
    assert contents(tmp_path / "data") == before


@pytest.mark.parametrize(
    ("given", "output"),
    [
        ("get a\nselect 2\nwatch a\nmulti\nget a\nincr a\nexec\n", "\nOK\nOK\nOK\nQUEUED\nQUEUED\n\n1\n"),
        ("select 2\neval \"return type(redis.pcall('incr', 'a'))\" 0\n", "OK\nnumber\n"),
        ("multi\nselect 2\neval \"return redis.call('incr', 'a')\" 0\nexec\n", "OK\nQUEUED\nQUEUED\nOK\n1\n"),
    ],
)
def test_the_first_write_of_a_session_creates_the_database(run, given, output):
    status, out, err = run("shell", "./2026", given=given)
    assert (status, out, err.splitlines()[-1]) == (0, output, f"Created the database {Path('2026').resolve()}")
    assert run("shell", "-n", 2, "./2026", "get", "a") == (0, "1\n", "")


def test_a_mistyped_write_creates_nothing(run):
    status, out, _ = run("shell", "new", given="sett a 1\nset a\n")
    assert (status, out.count("ERR"), os.listdir()) == (1, 2, [])


@pytest.mark.parametrize("name", ["redis8", "valkey"])
def test_a_server_does_not_start_on_a_log_that_redis_writes(start, tmp_path, name):
    fill(start(name, *LOG)[2])
    before = contents(tmp_path / "data")
    words = [sys.executable, "-P", "-m", "miniredis", "--port", str(free_port()), "--dir", tmp_path / "data", *LOG]
    done = subprocess.run(words, env=ENVIRONMENT, capture_output=True, text=True, timeout=60)
    assert (done.returncode, "Another program is writing" in done.stdout) == (1, True)
    assert contents(tmp_path / "data") == before


def test_no_backup_is_made_of_a_log_that_is_being_turned_on_again(run, start, tmp_path):
    client = start("miniredis", *LOG)[2]
    client.config_set("appendonly", "no")
    fill(client)
    client.config_set("rdb-key-save-delay", 1_000_000)
    client.config_set("appendonly", "yes")
    status, _, errors = run("backup", tmp_path / "data", tmp_path / "copy")
    client.config_set("appendonly", "no")
    assert (status, "Name that server instead" in errors, (tmp_path / "copy").exists()) == (1, True, False)


def test_a_folder_of_ours_is_not_opened_while_redis_runs_in_it(start, tmp_path):
    with miniredis.open(tmp_path / "data", appendonly=False) as database:
        fill(database.client())
    start("redis8")
    with pytest.raises(miniredis.OpenError, match="in use by redis-server"):
        miniredis.open(tmp_path / "data")


@pytest.mark.parametrize("early_writes", [0, 5])
def test_a_close_leaves_the_log_of_a_redis_that_started_later(start, tmp_path, early_writes):
    process, _, client = start("redis8", *LOG)
    fill(client)
    stop(process)
    with miniredis.open(tmp_path / "data", appendonly=True) as database:
        database.client().set("ours", 1)
        process, _, client = start("redis8", *LOG)
        for _ in range(early_writes):
            client.incr("theirs")
    client.incr("theirs")
    stop(process)
    client = start("redis8", *LOG)[2]
    assert (client.dbsize(), int(client.get("theirs"))) == (KEYS + 2, early_writes + 1)


def test_a_descriptor_that_a_fork_has_kept_is_no_other_program(tmp_path):
    path = str(tmp_path / "appendonly.aof.1.incr.aof")
    written = lambda: aof_files.foreign_written(str(tmp_path / "appendonly.aof"), "")  # noqa: E731
    descriptor = aof_files.Disk().open_append(path)
    assert written() == ""
    os.close(descriptor)
    with open(path, "ab"):
        assert written() == path
    assert written() == ""


@pytest.mark.parametrize("name", SERVERS)
def test_a_folder_with_a_restored_snapshot_is_read_before_its_server_starts(run, start, tmp_path, name):
    process, _, client = start(name, *LOG)
    fill(client)
    client.save()
    snapshot = ((folder := tmp_path / "data") / "dump.rdb").read_bytes()
    client.flushall()
    stop(process)
    (folder / "appendonlydir").rename(folder / "appendonlydir.old")
    for path in (folder / "appendonlydir.old").iterdir():
        os.utime(path, (path.stat().st_mtime + 5,) * 2)
    (folder / "dump.rdb").write_bytes(snapshot)
    assert run("shell", folder, "dbsize")[:2] == (0, f"{KEYS}\n")


def test_a_restored_folder_with_a_limit_has_lost_no_log(tmp_path):
    with miniredis.open(folder := tmp_path / "shop", hot_memory="10mb") as db:
        db.client().set("a", 1)
        db.client().save()
    (folder / "appendonlydir").rename(folder / "appendonlydir.old")
    with miniredis.open(folder, readonly=True) as db:
        assert db.client().dbsize() == 1


def test_a_write_of_the_shell_does_not_hide_the_data_under_other_names(run, start, tmp_path):
    process, _, client = start("miniredis", "--dbfilename", "shop.rdb")
    client.set("orders", 41)
    client.save()
    stop(process)
    status, _, errors = run("shell", folder := tmp_path / "data", "incr", "orders")
    assert (status, "--with dbfilename shop.rdb" in errors) == (1, True)
    assert run("shell", "--with", "dbfilename", "shop.rdb", folder, "incr", "orders")[:2] == (0, "42\n")


def test_a_refused_open_does_not_make_the_folder_of_a_running_server_its_own(start, tmp_path):
    _, _, client = start("miniredis")
    client.save()
    before = sorted(os.listdir(tmp_path / "data"))
    with pytest.raises(miniredis.OpenError, match="in use by a miniredis-server"):
        miniredis.open(tmp_path / "data")
    assert sorted(os.listdir(tmp_path / "data")) == before


def test_a_session_on_the_folder_of_a_stopped_server_says_when_its_copy_is_outdated(start, tmp_path, capsys):
    def save(orders):
        process, _, client = start("redis8")
        client.set("orders", orders)
        client.save()
        stop(process)

    def asked():
        return [*session.run([b"GET", b"orders"])], "have changed" in capsys.readouterr().err

    save(41)
    session = FirstWriteConnection(argument_of(str(tmp_path / "data")), {}, 0, 2, is_session=True)
    try:
        assert asked() == ([b"41"], False)
        save(42)
        assert asked() == ([b"41"], True)
    finally:
        session.leave()


def test_a_look_at_a_folder_with_an_unread_log_names_no_temporary_folder(run, start, tmp_path, caplog):
    process, _, client = start("miniredis", *LOG)
    client.save()
    backup = (tmp_path / "data" / "dump.rdb").read_bytes()
    client.set("logged", 1)
    stop(process)
    (tmp_path / "data" / "dump.rdb").write_bytes(backup)
    stop(start("miniredis")[0])  # without the log it loads the backup, and saves
    errors = run("backup", tmp_path / "data", tmp_path / "backup")[2] + caplog.text
    assert "may lack writes of the log" in errors and "unread-1" not in errors


def test_replicaof_in_the_shell_fills_the_folder_and_not_its_copy(start, tmp_path):
    _, port, _ = start("miniredis")
    session = FirstWriteConnection(argument_of(str(tmp_path / "new")), {}, 0, 2, is_session=True)
    try:
        assert list(session.run([b"REPLICAOF", b"127.0.0.1", b"%d" % port])) and not session.is_on_copy
    finally:
        session.leave()


def test_a_command_that_fails_within_a_transaction_sets_the_status(run, tmp_path):
    assert run("shell", tmp_path / "new", given="multi\nset a x\nincr a\nexec\n")[0] == 1
    assert run("shell", tmp_path / "new", given="multi\nset a 1\nincr a\nexec\n")[0] == 0


@pytest.mark.parametrize("name", ["miniredis", "redis8"])
def test_a_leftover_log_does_not_pass_for_a_newer_snapshot_under_another_name(run, start, tmp_path, name):
    for options, value in ((LOG, "old"), ([], "new")):
        process, _, client = start(name, "--dbfilename", "shop.rdb", *options)
        client.set("a", value)
        stop(process)
    if name == "miniredis":  # as after a copy of the folder
        for path in (tmp_path / "data" / "appendonlydir").iterdir():
            os.utime(path, (path.stat().st_mtime + 60,) * 2)
    status, _, errors = run("backup", tmp_path / "data", tmp_path / "backup")
    assert (status, "shop.rdb" in errors) == (1, True)


def test_no_backup_is_made_of_a_folder_that_has_lost_its_log(run, tmp_path):
    with miniredis.open(tmp_path / "data") as db:
        db.client().set("a", 1)
    shutil.rmtree(tmp_path / "data" / "appendonlydir")
    status, _, errors = run("backup", tmp_path / "data", tmp_path / "backup")
    assert (status, "is gone" in errors) == (1, True)
    follow_remedy(errors)
    assert run("backup", tmp_path / "data", tmp_path / "backup")[0] == 0


def test_a_folder_that_has_given_up_its_log_has_lost_none(run, tmp_path, caplog):
    miniredis.open(folder := tmp_path / "data").close()
    for value in range(2):
        with miniredis.open(folder, appendonly=False) as db:
            db.client().set("a", value)
        shutil.rmtree(folder / "appendonlydir", ignore_errors=True)
    status, _, errors = run("backup", folder, tmp_path / "backup")
    assert (status, "is gone" in errors + caplog.text) == (0, False)


def test_with_its_name_a_snapshot_is_compared_with_a_log_that_was_turned_on_again(run, start, tmp_path):
    for value, options in enumerate([LOG, [], [*LOG, "--save", ""]]):
        process, _, client = start("miniredis", "--dbfilename", "shop.rdb", *options)
        client.set("a", value)
        stop(process)
    assert run("shell", "--with", "dbfilename", "shop.rdb", tmp_path / "data", "get", "a")[:2] == (0, "2\n")


def test_no_program_chooses_between_two_snapshots(run, start, tmp_path):
    for value, options in enumerate([LOG, ["--dbfilename", "shop.rdb"]]):
        process, _, client = start("redis8", *options)
        client.set("a", value)
        stop(process)
    status, _, errors = run("backup", tmp_path / "data", tmp_path / "backup")
    assert (status, "--with dbfilename dump.rdb, or --with dbfilename shop.rdb" in errors) == (1, True)
    status, output, errors = run("shell", "--with", "dbfilename", "dump.rdb", tmp_path / "data", "get", "a")
    assert (status, output, "shop.rdb" in errors) == (0, "0\n", False)


def test_a_backup_goes_on_if_the_application_closes_at_its_end(run, tmp_path, monkeypatch):
    def ask_and_close(folder, target):
        ask_for_backup(folder, target)
        db.close()
        raise ConnectionResetError

    db = miniredis.open(tmp_path / "data")
    db.client().set("a", 1)
    monkeypatch.setattr("miniredis.app.programs.backup.ask_for_backup", ask_and_close)
    assert run("backup", tmp_path / "data", tmp_path / "backup")[0] == 0
    assert run("shell", tmp_path / "backup", "get", "a")[:2] == (0, "1\n")


def test_the_subcommand_of_a_sentinel_is_not_the_server_of_its_folder(tmp_path):
    (tmp_path / "sentinel.conf").write_text(f"port {(port := free_port())}\nbind 127.0.0.1\n")
    words = [sys.executable, "-P", "-m", "miniredis", "sentinel", "sentinel.conf"]
    with subprocess.Popen(**limited(words), env=ENVIRONMENT, cwd=tmp_path, stdout=subprocess.PIPE) as process:
        try:
            assert any(b"Ready to accept" in line for line in process.stdout)
            with redis.Redis("127.0.0.1", port) as client:
                assert client.ping() and not argument_of(str(tmp_path)).user
        finally:
            process.kill()


def test_a_server_for_tests_is_not_the_server_of_its_folder(tmp_path):
    words = [sys.executable, "-P", "-m", "miniredis", "--test"]
    with subprocess.Popen(**limited(words), env=ENVIRONMENT, cwd=tmp_path, stdout=subprocess.PIPE) as process:
        try:
            assert b"redis://" in process.stdout.readline() and not argument_of(str(tmp_path)).user
        finally:
            process.kill()


def test_the_console_advises_no_address_since_it_takes_none(run, start, tmp_path):
    start("miniredis")[2].save()
    for name in ("data", "typo"):
        status, _, errors = run("console", tmp_path / name)
        assert (status, "--web-port" in errors, "HOST:PORT" in errors) == (1, True, False)


def test_a_look_does_not_make_an_outdated_snapshot_a_restored_backup(tmp_path):
    with miniredis.open(tmp_path) as db:
        db.client().set("large", os.urandom(10_000))
    with miniredis.open(tmp_path, save="") as db:
        db.client().set("later", 1)
    assert keys_in(tmp_path) == 2
    with miniredis.open(tmp_path, readonly=True), miniredis.open(tmp_path, save="") as db:
        db.client().bgrewriteaof()  # the reader's link of the snapshot now outlasts that of the base
        until(lambda: db.client().info()["aof_rewrites"])
    with miniredis.open(tmp_path) as db:
        assert db.client().dbsize() == 2


@pytest.mark.parametrize("options", [[], LOG], ids=["snapshot", "log"])
def test_a_folder_has_one_server(start, tmp_path, options):
    fill(start("miniredis", *options)[2])
    saved = (tmp_path / "data" / "dump.rdb").read_bytes()
    words = [sys.executable, "-P", "-m", "miniredis", "--port", str(free_port()), "--dir", tmp_path / "data"]
    others = ["--dbfilename", "other.rdb", "--appendonly", "no"]
    done = subprocess.run([*words, *others], env=ENVIRONMENT, capture_output=True, text=True, timeout=60)
    assert (done.returncode, "give each server a dir of its own" in done.stdout) == (1, True)
    guest = start("miniredis", "--save", "")[2]
    with pytest.raises(redis.ResponseError):
        guest.save()
    assert (guest.dbsize(), (tmp_path / "data" / "dump.rdb").read_bytes()) == (0, saved)


def test_a_server_without_options_keeps_its_writes_through_a_kill(tmp_path):
    words = [sys.executable, "-P", "-m", "miniredis", "--port", str(port := free_port())]
    for expected in (1, 2):
        with subprocess.Popen(**limited(words), env=ENVIRONMENT, cwd=tmp_path, stdout=subprocess.PIPE) as process:
            try:
                assert any(b"Ready to accept" in line for line in process.stdout)
                with redis.Redis("127.0.0.1", port) as client:
                    assert client.incr("starts") == expected
            finally:
                process.kill()
