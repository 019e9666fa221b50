"""Write files/ with a released miniredis: `PYTHONPATH=tests python -m released.write_files SOURCE PYTHON`.

SOURCE is a checkout of the release, and PYTHON an interpreter that has it installed.
Each release adds a folder to files/ and does not change the older ones.
"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path
from subprocess import PIPE
from types import ModuleType

import reference_servers
from released import content, extensions, folders, pages, pending, queries, segments, slots

from oracle.servers import ServerProcess
from oracle.wire import SocketConnection
from system.nodes import free_node_port, until

HERE = Path(__file__).resolve().parent
#: Keeps a folder open until its standard input ends.  Further arguments are keywords, as NAME=VALUE.
OPENER = """
import miniredis, sys
with miniredis.open(sys.argv[1], **dict(word.split("=") for word in sys.argv[2:])) as db:
    print(db.url, flush=True)
    sys.stdin.read()
"""


class Writer:
    """Starts servers of the release, and copies their files to `target`."""

    def __init__(self, python: str, target: Path, servers: ExitStack) -> None:
        self.python = python
        self.program = [python, "-I", "-c", "from miniredis.app.main import server; server()"]
        self.target = target
        self.servers = servers

    def start(self, *words: str, program: list[str] | None = None, port: int = 0) -> tuple[ServerProcess, content.Call]:
        place = ["--port", str(port or "{port}"), "--bind", "127.0.0.1", "--save", ""]
        server = ServerProcess([*(program or self.program), *words, *place])
        self.servers.callback(server.remove)
        server.port = port or server.port
        server.wait_ready()
        return server, content.caller(server.connect())

    def write_json(self, name: str, value: object) -> None:
        (self.target / name).write_text(json.dumps(value, indent=1, sort_keys=True) + "\n")

    def write_data(self) -> None:
        """An RDB file, users, and an append-only file that has an RDB base and then commands."""
        users = self.target / "users.acl"
        users.write_text("")
        server, call = self.start("--appendonly", "yes", "--aclfile", str(users))
        content.write(call)
        call("ACL", "SETUSER", "ann", "on", ">secret", "~cached:*", "&news:*", "+@read", "-keys", "(+set ~own:*)")
        call("ACL", "SAVE")
        rewrite_log(call)
        queries.write(call)
        call("SAVE")
        self.write_json("contents.json", content.read(call))
        self.write_json("answers.json", queries.answers(call, queries.QUERIES.strip().splitlines()))
        server.stop()
        shutil.copy(server.folder / "dump.rdb", self.target)
        shutil.copytree(server.folder / "appendonlydir", self.target / "appendonlydir")

    def write_log_without_preamble(self) -> None:
        server, call = self.start("--appendonly", "yes", "--aof-use-rdb-preamble", "no")
        queries.write(call)
        rewrite_log(call)
        server.stop()
        shutil.copytree(server.folder / "appendonlydir", self.target / "without-preamble")

    def write_extensions(self) -> None:
        """Each form of file has its own encoding of path hashes and of members that expire."""
        folder = self.target / "extensions"
        folder.mkdir()
        (folder / "users.acl").write_text("")
        server, call = self.start("--appendonly", "yes", "--aclfile", str(folder / "users.acl"))
        extensions.write(call)
        extensions.write_users(call)
        call("ACL", "SAVE")
        self.write_json("extensions/answers.json", extensions.answers(call))
        self.write_json("extensions/rights.json", extensions.rights(call))
        call("WAITAOF", 1, 0, 0)
        shutil.copytree(server.folder / "appendonlydir", folder / "commands")
        for name, preamble in (("preamble", "yes"), ("plain", "no")):
            call("CONFIG", "SET", "aof-use-rdb-preamble", preamble)
            rewrite_log(call)
            until(lambda: len([*server.folder.glob("*/*.base.*")]) == 1, "the old files are deleted")
            shutil.copytree(server.folder / "appendonlydir", folder / name)
        for name, form in (("dump.rdb", "auto"), ("valkey-9.2.rdb", "valkey-9.2")):
            call("CONFIG", "SET", "rdb-format", form)
            call("SAVE")
            shutil.copy(server.folder / "dump.rdb", folder / name)

    def write_open_folders(self) -> None:
        """A folder of `miniredis.open` after the last close, and one whose server was killed."""
        with tempfile.TemporaryDirectory() as folder:
            for name in ("closed", "killed"):
                with subprocess.Popen(
                    [self.python, "-I", "-c", OPENER, name], cwd=folder, stdin=PIPE, stdout=PIPE, text=True
                ) as opener:
                    connection = SocketConnection(opener.stdout.readline().strip().removeprefix("unix://"))
                    call = content.caller(connection)
                    content.write(call)
                    queries.write(call)
                    extensions.write(call)
                    self.write_json(f"open-{name}.json", content.read(call) | extensions.answers(call))
                    if name == "killed":
                        server = int(re.search(rb"process_id:(\d+)", call("INFO", "server"))[1])
                        opener.send_signal(signal.SIGSTOP)  # or it would start the next server
                        os.kill(server, signal.SIGKILL)
                        opener.kill()
                    connection.close()
                # The .gitignore would hide its folder from Git, and sockets.txt names a temporary folder.
                skipped = shutil.ignore_patterns("*.sock", "*.log", ".gitignore", "sockets.txt")
                shutil.copytree(Path(folder, name), self.target / f"open-{name}", ignore=skipped)

    def write_folder_with_history(self, name: str) -> None:
        """The key `state` is "first", then "second" until a FLUSHALL; after the other data and a rewrite, "third"."""
        keywords = [f"aof_history_seconds={folders.HISTORY_SECONDS}", "databases=20", "rdbcompression=no"]
        command = [self.python, "-I", "-c", OPENER, name, *keywords]
        with tempfile.TemporaryDirectory() as parent:
            with (
                subprocess.Popen(command, cwd=parent, stdin=PIPE, stdout=PIPE, text=True) as opener,
                closing(SocketConnection(opener.stdout.readline().strip().removeprefix("unix://"))) as connection,
            ):
                call = content.caller(connection)
                times = {state: set_state(call, state) for state in ("first", "second")}
                call("FLUSHALL")
                folders.WRITERS[name](call)
                rewrite_log(call)
                times["third"] = set_state(call, "third")
                call("SET", "state", "last")
                rewrite_log(call)  # the history now shares segments with the log
                self.write_json(f"open-{name}.json", {"times": times, "answers": folders.READERS[name](call)})
            Path(parent, name, "miniredis.log").unlink()
            shutil.make_archive(str(self.target / f"open-{name}"), "zip", Path(parent, name))

    def write_segments(self) -> None:
        """The files of a server with values on disk, which was killed after several checkpoints."""
        server, call = self.start(*segments.SETTINGS)
        segments.write(call, rewrite_log)
        call("WAITAOF", 1, 0, 0)
        self.write_json("segments.json", segments.read(call))
        server.process.kill()
        server.process.wait()
        shutil.make_archive(str(self.target / "segments"), "zip", server.folder, "appendonlydir")

    def write_pages(self, name: str, data: ModuleType) -> None:
        """The files of a killed server with pages, patches and records for expiries."""
        server, call = self.start(*pages.SETTINGS)
        data.write(call, rewrite_log)
        call("WAITAOF", 1, 0, 0)
        self.write_json(f"{name}.json", data.read(call))
        server.process.kill()
        server.process.wait()
        (server.folder / "appendonlydir" / "appendonly.aof.reserve").unlink()  # it only keeps room on the disk
        shutil.make_archive(str(self.target / name), "zip", server.folder, "appendonlydir")

    def write_rewritten_includes(self) -> None:
        """A configuration after CONFIG REWRITE: the user `shop` is as in the included file, `till` has changed."""
        folder = self.target / "rewritten"
        folder.mkdir()
        (folder / "users.conf").write_text("user shop on >spring ~* +@all\nuser till on >spring ~* +get\n")
        path = folder / "redis.conf"
        path.write_text(f"include {folder}/users.conf\n")
        server, call = self.start(str(path))
        call("ACL", "SETUSER", "till", "resetpass", ">summer", "+set")
        call("CONFIG", "REWRITE")
        server.stop()
        path.write_text(path.read_text().replace(f"{folder}/", "").replace(str(server.folder), "."))

    def write_moved_slots(self) -> None:
        """Two primaries after an atomic migration, and amid one by keys.  Each has a snapshot and a log."""
        nodes = [self.start(*slots.SETTINGS, "--appendonly", "yes", port=free_node_port()) for _ in slots.NODES]
        (_, source), (second, target) = nodes
        slots.write(source, target, second.port)
        with tempfile.TemporaryDirectory() as folder:
            for name, (server, call) in zip(slots.NODES, nodes, strict=True):
                call("SAVE")
                server.stop()
                shutil.copytree(server.folder, Path(folder, name), ignore=shutil.ignore_patterns("*.log"))
            shutil.make_archive(str(self.target / "moved-slots"), "zip", folder)

    def write_group(self) -> None:
        """Three members that were shut down; each folder is named after its port, as the state files name ports."""
        words = ["--min-sync-replicas", "1", "--appendonly", "yes", "--repl-diskless-sync-delay", "0"]
        primary, call = self.start(*words)
        replicas = [self.start(*words, "--replicaof", "127.0.0.1", str(primary.port)) for _ in range(2)]
        for _, each in replicas:
            until(lambda each=each: re.search(rb"sync_voters:.*,.*,", each("INFO", "replication")), "all are members")
            until(lambda each=each: b"aof_rewrite_in_progress:0" in each("INFO", "persistence"), "each has its log")
        for number in range(100):
            call("RPUSH", "orders", number)
        assert call("WAIT", 2, 0) == 2
        for server in (primary, *(server for server, _ in replicas)):
            server.stop()
            skipped = shutil.ignore_patterns("*.log")
            shutil.copytree(server.folder, self.target / "group" / str(server.port), ignore=skipped)
        (self.target / "group" / "primary").write_text(f"{primary.port}\n")

    def write_lone_node(self) -> None:
        server, call = self.start("--cluster-enabled", "yes", port=free_node_port())
        call("CLUSTER", "ADDSLOTSRANGE", 0, 5000, 6000, 16383)
        call("CLUSTER", "BUMPEPOCH")
        server.stop()
        shutil.copy(server.folder / "nodes.conf", self.target)

    def write_mixed_cluster(self) -> None:
        """The file of a primary in a cluster with a primary and a replica of Redis."""
        redis = reference_servers.command("redis8")
        (ours, call), (primary, call_primary), (replica, call_replica) = [
            self.start("--cluster-enabled", "yes", program=program, port=free_node_port())
            for program in (None, redis, redis)
        ]
        call("CLUSTER", "ADDSLOTSRANGE", 0, 5000)
        call_primary("CLUSTER", "ADDSLOTSRANGE", 5001, 16383)
        for other in (primary, replica):
            call("CLUSTER", "MEET", "127.0.0.1", other.port)
        name = call("CLUSTER", "MYID")
        until(lambda: name in call_replica("CLUSTER", "NODES"), "the replica knows its primary")
        call_replica("CLUSTER", "REPLICATE", name)
        until(lambda: b"slave" in (nodes := call("CLUSTER", "NODES")) and b"5001-16383" in nodes, "the nodes agree")
        call("CLUSTER", "SAVECONFIG")
        shutil.copy(ours.folder / "nodes.conf", self.target / "mixed-nodes.conf")

    def write_sentinel(self) -> None:
        primary, _ = self.start()
        path = self.target / "sentinel.conf"
        path.write_text(
            f"sentinel monitor mymaster 127.0.0.1 {primary.port} 2\n"
            "sentinel down-after-milliseconds mymaster 5000\nsentinel auth-pass mymaster secret\n"
        )
        sentinel, call = self.start(str(path), "--sentinel")
        call("SENTINEL", "FLUSHCONFIG")
        sentinel.stop()
        path.write_text(path.read_text().replace(str(sentinel.folder), "."))


def set_state(call: content.Call, state: str) -> int:
    """Set the key `state`, and return a Unix time at which it had this value."""
    call("SET", "state", state)
    time_s = int(call("TIME")[0]) + 1
    until(lambda: int(call("TIME")[0]) > time_s, "that second has passed")
    return time_s


def rewrite_log(call: content.Call) -> None:
    call("BGREWRITEAOF")
    done = (b"aof_rewrite_in_progress:0", b"aof_rewrite_scheduled:0", b"aof_last_bgrewrite_status:ok")
    until(lambda: all(field in call("INFO", "persistence") for field in done), "the rewrite ends")


def main() -> None:
    source, python = Path(sys.argv[1]).resolve(), sys.argv[2]
    commit = subprocess.check_output(["git", "-C", str(source), "rev-parse", "--short", "HEAD"], text=True).strip()
    target = HERE / "files" / commit
    target.mkdir(parents=True)
    with ExitStack() as servers:
        writer = Writer(python, target, servers)
        writer.write_data()
        writer.write_log_without_preamble()
        writer.write_extensions()
        writer.write_open_folders()
        for name in folders.WRITERS:
            writer.write_folder_with_history(name)
        writer.write_segments()
        writer.write_pages("pages", pages)
        writer.write_pages("pending", pending)
        writer.write_rewritten_includes()
        writer.write_moved_slots()
        writer.write_group()
        writer.write_lone_node()
        writer.write_mixed_cluster()
        writer.write_sentinel()
    print(f"wrote {target}")


if __name__ == "__main__":
    main()
