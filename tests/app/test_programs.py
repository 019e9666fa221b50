"""Every program and subcommand explains itself, and says why it cannot start.

The lists come from the entry points in setup.cfg and from the table of subcommands, so a new one is tested too.
"""

import configparser
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from pkgutil import resolve_name

import pytest
from twisted.internet.task import react

from embedded.processes import ENVIRONMENT, ROOT, RUN_SERVER, RUN_TWISTD
from miniredis.app import main
from miniredis.app.programs.local_cluster import LocalCluster
from miniredis.app.programs.subcommands import SUBCOMMANDS
from miniredis.app.reactor import new_reactor

from oracle.servers import free_port

SETUP = configparser.ConfigParser()
SETUP.read(ROOT / "setup.cfg")
SCRIPTS = dict(line.split(" = ") for line in SETUP["options.entry_points"]["console_scripts"].strip().splitlines())
COMMANDS = [*SCRIPTS, *(f"miniredis {name}" for name in SUBCOMMANDS)]
LONGEST_HELP = 100
#: Each program is given these as its last words, in a folder that has only `file`.
MISTAKES = {
    "an unknown option": ["--no-such-option"],
    "a path below a file": ["file/below.csv", "--port", "never"],
}

type Answer = tuple[object, str, str]
type Run = Callable[..., Answer]


@pytest.fixture(autouse=True)
def _benchmark_has_its_own_reactor(monkeypatch: pytest.MonkeyPatch) -> None:
    """The global one can run only once, and belongs to pytest-twisted."""
    monkeypatch.setattr("miniredis.benchmark.main.react", lambda go: react(go, _reactor=new_reactor()))


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Run:
    """Call a program in this process, as its script does; returns its exit status, output and errors."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(main, "prepare_process", lambda: None)
    monkeypatch.setattr(signal, "signal", lambda number, handler: None)
    monkeypatch.setattr(main, "run", lambda start: pytest.fail("a server would have started"))
    (tmp_path / "file").touch()

    def run(command: str, *words: str) -> Answer:
        monkeypatch.setattr(sys, "argv", [*command.split(), *words])
        try:
            status = resolve_name(SCRIPTS[sys.argv[0]])()
        except SystemExit as ended:
            status = ended.code
        output, errors = capfd.readouterr()
        return (1, output, errors + status) if isinstance(status, str) else (status or 0, output, errors)

    return run


@pytest.mark.parametrize("command", COMMANDS)
def test_help_is_short_and_names_the_program(run: Run, command: str) -> None:
    status, output, errors = run(command, "--help")
    assert (status, errors) == (0, "")
    assert output.lower().startswith(f"usage: {command.removesuffix(' help')} ")
    assert len(output.splitlines()) <= LONGEST_HELP


@pytest.mark.parametrize("name", SUBCOMMANDS)
def test_help_as_a_subcommand_shows_the_same_text(run: Run, name: str) -> None:
    status, text, errors = run("miniredis", name, "--help")
    if name in ("cluster", "sentinel"):  # these are topics of directives too
        text += f"\nDirectives about {name}:\n" + run("miniredis --help", name)[1]
    assert run("miniredis help", name) == (status, text, errors)
    assert f"miniredis {name} " in run("miniredis help")[1]


@pytest.mark.parametrize("words", MISTAKES.values(), ids=MISTAKES)
@pytest.mark.parametrize("command", COMMANDS)
def test_a_mistake_is_explained_and_leaves_nothing(run: Run, tmp_path: Path, command: str, words: list[str]) -> None:
    status, output, errors = run(command, *words)
    assert status in (1, 2)
    assert (output + errors).strip()
    assert os.listdir(tmp_path) == ["file"]


@pytest.mark.parametrize("command", ["miniredis --help", "miniredis help", "miniredis-server -h"])
def test_the_long_help_and_single_directives_can_be_reached(run: Run, command: str) -> None:
    short = run(command)[1]
    assert "--help all" in short
    assert "--tls-ciphers" not in short
    assert "--tls-ciphers" in run(command, "all")[1]
    about_tls = run(command, "TLS")[1]
    assert "--tls-ciphers" in about_tls
    assert "--maxmemory" not in about_tls
    assert run(command, "xyzzy")[:2] == (1, "")


def test_a_mistyped_subcommand_gets_a_suggestion(run: Run) -> None:
    assert run("miniredis", "imprt", "x.csv")[2].endswith("Did you mean import?")
    assert run("miniredis", "help", "bakup")[2].endswith("Did you mean backup?\n")
    assert run("miniredis", "version")[2].endswith("Did you mean --version?")


def test_each_program_is_a_subcommand(run: Run) -> None:
    assert {each.program for each in SUBCOMMANDS.values()} == {*SCRIPTS, ""} - {"miniredis", "miniredis-server"}
    for typed, meant in {"check_aof": "check-aof", "chek-rdb": "check-rdb", "Benchmark": "benchmark"}.items():
        assert run("miniredis", typed)[2].endswith(f"Did you mean {meant}?")


def test_a_configuration_named_like_a_program_needs_a_path(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    Path("sentinel").write_text("port 7001\n")
    monkeypatch.setattr(main, "run", lambda start: print(start.config.int("port"), start.config.sentinel))
    assert run("miniredis", "./sentinel") == (0, "7001 False\n", "")
    assert run("miniredis", "sentinel", "--help")[1].lower().startswith("usage: miniredis sentinel ")


def test_a_cluster_has_the_nodes_that_were_asked_for(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(main, "run", lambda start: print(LocalCluster(start, None).ports()))
    assert run("miniredis cluster", "2") == (0, "[30001, 30002]\n", "")
    assert run("miniredis cluster", "0")[0] == 1


@pytest.mark.parametrize("option", ["--host cache.example", "--client ann", "--days 7", "--rsa", "--password x"])
def test_gencert_ignores_no_option(run: Run, option: str) -> None:
    assert run("miniredis gencert", "plain")[0] == 0
    status, _, errors = run("miniredis gencert", "plain", *option.split())
    assert status == 1
    for name in errors.partition("Delete ")[2].partition(" to have")[0].split(", "):
        os.unlink(f"plain/{name}")
    assert [run("miniredis gencert", "plain", *option.split())[0] for _ in range(2)] == [0, 0]


def test_gencert_makes_no_second_authority(run: Run) -> None:
    run("miniredis gencert")
    os.unlink("tls/ca.key")
    authority = Path("tls/ca.crt").read_bytes()
    assert run("miniredis gencert")[0] == 0
    os.unlink("tls/client.crt")
    assert (run("miniredis gencert")[0], Path("tls/ca.crt").read_bytes()) == (1, authority)


def test_gencert_notices_a_missing_key_and_signs_nothing_with_an_expired_authority(run: Run) -> None:
    run("miniredis gencert", "old", "--days", "0")
    os.unlink("old/server.key")
    assert "server.key is missing" in run("miniredis gencert", "old")[2]
    os.unlink("old/server.crt")
    assert "has expired" in run("miniredis gencert", "old")[2] and not os.path.exists("old/server.crt")


def test_the_benchmark_refuses_a_missing_folder_before_it_runs(run: Run) -> None:
    assert "--json: missing/a.json cannot be written" in run("miniredis benchmark", "--json", "missing/a.json")[2]


def test_a_configuration_file_needs_no_extension(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    started = []
    monkeypatch.setattr(main, "run", started.append)
    run("miniredis", "file")
    assert started[0].config_file.endswith("file")


# Real processes

TWISTD = [sys.executable, "-c", RUN_TWISTD, "--pidfile=pid"]
SERVER = [sys.executable, "-c", RUN_SERVER, "--pidfile", "pid"]
IN_BACKGROUND = {"twistd": [*TWISTD, "miniredis"], "daemonize": [*SERVER, "--daemonize", "yes"]}
LAUNCHERS = {**IN_BACKGROUND, "twistd -n": [*TWISTD, "-n", "miniredis"], "foreground": SERVER}
#: The words that make a start fail, from its first step to its last, and what the user must read then.
FAILURES = {
    "log": ("--logfile no/log", "Can't open the log file"),
    "users": ("--aclfile damaged", "damaged"),
    "certificate": ("--tls-port {free} --port 0 --tls-cert-file none --tls-key-file none", "Failed to configure TLS"),
    "port": ("--port {taken}", "Address already in use"),
    "console": ("--web-port {taken}", "Could not open an HTTP port"),
    "port file": ("--port-file no/port", "Failed to write the port file"),
    "data": ("--dbfilename damaged", "damaged"),
    "cluster": ("--cluster-local 3 --aclfile damaged", "The cluster could not be created"),
}
IN_EVERY_RUN = {("twistd", "port"), ("twistd", "data"), ("daemonize", "port")}


@pytest.fixture
def launch(tmp_path: Path) -> Iterator[Callable[..., subprocess.CompletedProcess[str]]]:
    def launch(*command: str) -> subprocess.CompletedProcess[str]:
        environment = ENVIRONMENT | {"PWD": str(tmp_path)}
        return subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=100)

    yield launch
    with suppress(OSError):
        os.kill(int((tmp_path / "pid").read_text()), signal.SIGKILL)


@pytest.mark.parametrize(
    ("launcher", "failure"),
    [
        pytest.param(
            launcher, failure, marks=pytest.mark.slow if (launcher, failure) in IN_EVERY_RUN else pytest.mark.nightly
        )
        for launcher in LAUNCHERS
        for failure in FAILURES
    ],
)
def test_a_failed_start_ends_with_its_reason(launch, tmp_path: Path, launcher: str, failure: str) -> None:
    words, reason = FAILURES[failure]
    (tmp_path / "damaged").write_text("not what it should be\n")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        words = f"--bind 127.0.0.1 --port {{free}} {words}".format(free=free_port(), taken=taken.getsockname()[1])
        done = launch(*LAUNCHERS[launcher], *words.split())
    assert done.returncode == 1
    assert reason in done.stdout + done.stderr
    assert "Traceback" not in done.stdout + done.stderr
    assert not (tmp_path / "pid").exists()


@pytest.mark.slow
@pytest.mark.parametrize("launcher", IN_BACKGROUND)
def test_a_server_in_the_background_is_ready_when_its_command_returns(launch, tmp_path: Path, launcher: str) -> None:
    port = free_port()
    done = launch(*IN_BACKGROUND[launcher], "--bind", "127.0.0.1", "--port", str(port))
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    with socket.create_connection(("127.0.0.1", port)) as client:
        client.sendall(b"DBSIZE\r\n")
        assert client.recv(100) == b":0\r\n"
    if launcher == "twistd":
        assert "Ready to accept connections" in (tmp_path / "twistd.log").read_text()
