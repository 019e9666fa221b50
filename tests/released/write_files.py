"""Write files/ with a released miniredis: `PYTHONPATH=tests python -m released.write_files SOURCE PYTHON`.

SOURCE is a checkout of the release, and PYTHON an interpreter that has it installed.  Each release adds a folder to
files/ and does not change the older ones.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import reference_servers
from released import content, queries

from oracle.servers import ServerProcess
from system.nodes import free_node_port, until

HERE = Path(__file__).resolve().parent


class Writer:
    """Starts servers of the release, and copies their files to `target`."""

    def __init__(self, python: str, target: Path, servers: ExitStack) -> None:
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
        writer.write_lone_node()
        writer.write_mixed_cluster()
        writer.write_sentinel()
    # From the source, because compiled functions do not show their arguments.
    names = subprocess.check_output([sys.executable, HERE / "interface.py"], env={"PYTHONPATH": str(source)})
    (target / "interface.txt").write_bytes(names)
    print(f"wrote {target}")


if __name__ == "__main__":
    main()
