"""The units for systemd, tried under the restrictions they ask for: everything the server does must still work."""

import subprocess
from functools import partial
from pathlib import Path

import pytest

from system.conftest import ROOT, program
from system.nodes import until
from system.tls import Secure, TlsProcess, secure, sentinel_file
from system.unit_limits import command_under

__all__ = ["secure"]  # a fixture
SERVER = ROOT / "deploy" / "miniredis.service"
SENTINEL = ROOT / "deploy" / "miniredis-sentinel.service"


@pytest.fixture
def run(secure: Secure) -> Secure:
    """`run(unit, ["program", "word"], "--option", "value")` starts a program of ours as its unit would."""

    def run_one(unit: Path, words: list[str], *options: str) -> TlsProcess:
        return secure(command_under(unit, [program(words[0]), *words[1:]]), "--tls-replication", "yes", *options)

    return run_one


def field(server: TlsProcess, name: str) -> str:
    """The value of a field of INFO."""
    lines = dict(line.split(":", 1) for line in server.cli("INFO", "everything").splitlines() if ":" in line)
    return lines[name]


def ended(server: TlsProcess, running: str) -> bool:
    return field(server, running) == "0"


def test_a_restricted_program_is_refused_what_its_unit_forbids() -> None:
    script = (
        "import mmap, socket, os\n"
        "for attempt in (lambda: mmap.mmap(-1, 4096, prot=7), lambda: socket.socket(socket.AF_PACKET),\n"
        "                lambda: os.chroot('/')):\n"
        "    try: attempt(); print('allowed')\n"
        "    except OSError as problem: print(problem.errno)\n"
    )
    done = subprocess.run(command_under(SERVER, ["python3", "-c", script]), capture_output=True, text=True, timeout=60)
    assert done.stdout.split() == ["1", "97", "1"], done.stderr


def test_the_server_saves_rewrites_and_feeds_a_replica_in_its_unit(run: Secure) -> None:
    primary = run(SERVER, ["miniredis-server"], "--appendonly", "yes", "--repl-diskless-sync-delay", "0")
    assert primary.cli("SET", "k", "v") == "OK\n"
    assert primary.cli("EVAL", "return redis.call('GET', 'k')", "0") == "v\n"
    for command, running, result in (
        ("BGSAVE", "rdb_bgsave_in_progress", "rdb_last_bgsave_status"),
        ("BGREWRITEAOF", "aof_rewrite_in_progress", "aof_last_bgrewrite_status"),
    ):
        primary.cli(command)
        until(partial(ended, primary, running), f"{command} does not end")
        assert field(primary, result) == "ok", primary.output
    replica = run(SERVER, ["miniredis-server"], "--replicaof", f"127.0.0.1 {primary.port}")
    until(lambda: replica.cli("GET", "k") == "v\n", "no replica")


def test_a_sentinel_watches_in_its_unit(run: Secure, tmp_path: Path) -> None:
    primary = run(SERVER, ["miniredis-server"])
    config = tmp_path / "sentinel.conf"
    sentinel = run(SENTINEL, ["miniredis-sentinel", sentinel_file(config, primary, 1)])
    until(lambda: "status=ok" in sentinel.cli("INFO", "sentinel"), "the primary is not found")
    assert "sentinel myid" in config.read_text(), "its state is not kept"
