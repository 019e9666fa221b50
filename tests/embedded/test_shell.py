"""`miniredis shell`: its three kinds of input, and output that is the same as redis-cli's."""

import io
import os
import pty
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

import miniredis
import reference_servers
from embedded.processes import ENVIRONMENT, eventually, is_served, kill_server
from miniredis.app.main import main

type Shell = Callable[..., tuple[object, bytes]]

SCRIPT = rb"""
flushall
set "a key" "caf\xc3\xa9\n\x00\""
get 'a key'
get missing
rpush list 1 2 3 4 5 6 7 8 9 10 11
lrange list 0 -1
lrange missing 0 -1
xadd stream 1-1 field value other more
xrange stream - +
hset hash a 1
hgetall hash
hgetall missing
sadd set one
smembers set
smembers missing
zadd scores 1.5 a 2 b inf c
zrange scores 0 -1 withscores
zscore scores b
xread streams stream 0
xinfo groups stream
incr list
3 incr counter
multi
incr counter
lrange list 0 1
exec
eval "redis.setresp(3); return {true, false, {map={a={1, 2}}}, {map={b={1}}}, {{}}}" 0
"unbalanced
info errorstats-of-nothing
"""


@pytest.fixture
def shell(
    shared: miniredis.Database, capsysbinary: pytest.CaptureFixture[bytes], monkeypatch: pytest.MonkeyPatch
) -> Shell:
    """Runs the program in this process; returns its exit status and all its output."""

    def run(*words: str, given: bytes = b"") -> tuple[object, bytes]:
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(given)))
        with pytest.raises(SystemExit) as end:
            main(["shell", *(shared.path if word == "PATH" else word for word in words)])
        captured = capsysbinary.readouterr()
        return end.value.code, captured.out + captured.err

    shared.client().flushall()
    return run


def test_one_command_takes_its_arguments_unchanged(shell: Shell) -> None:
    assert shell("PATH", "set", "-n", "--raw 'x'") == (0, b"OK\n")
    assert shell("PATH", "get", "-n") == (0, b"--raw 'x'\n")
    assert shell("PATH", "--no-raw", "-n", "1", "get", "-n") == (0, b"(nil)\n")
    assert shell("-x", "PATH", "set", "blob", given=b"\xff\n") == (0, b"OK\n")
    assert shell("--no-raw", "PATH", "get", "blob") == (0, b'"\\xff\\n"\n')


def test_replies_are_numbered_and_indented(shell: Shell) -> None:
    given = b"xadd s 1-1 a b\nxrange s - +\nhello 3 auth nobody wrong\nquit\nping\n"
    status, output = shell("--no-raw", "PATH", given=given)
    assert status == 1
    assert output.startswith(b'"1-1"\n1) 1) "1-1"\n   2) 1) "a"\n      2) "b"\n(error) WRONGPASS')
    assert b"PONG" not in output


@pytest.mark.parametrize("style", ["--raw", "--no-raw"])
def test_all_kinds_of_replies_are_shown(shell: Shell, style: str) -> None:
    status, output = shell("-3", style, "PATH", given=SCRIPT)
    assert status == 1
    assert b"Invalid argument(s)\n" in output
    assert (b"\na 1\n" if style == "--raw" else b'\n1# "a" => "1"\n(empty hash)\n') in output


@pytest.mark.external
@pytest.mark.parametrize("protocol", [[], ["-3"]])
@pytest.mark.parametrize("style", ["--raw", "--no-raw"])
def test_the_output_is_that_of_redis_cli(
    shell: Shell, shared: miniredis.Database, protocol: list[str], style: str
) -> None:
    command = [redis_cli(), "-s", shared.url.removeprefix("unix://"), *protocol, style]
    expected = subprocess.run(command, input=SCRIPT, capture_output=True, check=True).stdout
    assert shell(*protocol, style, "PATH", given=SCRIPT)[1].decode().split("\n") == expected.decode().split("\n")


def redis_cli() -> str:
    return str(Path(reference_servers.command("redis8")[0]).with_name("redis-cli"))


def test_commands_with_several_replies_or_none_keep_the_order(shell: Shell) -> None:
    given = b"unsubscribe a b\nclient reply off\nhello 3\nclient tracking on\nget k\nset k 1\nreset\necho end\n"
    output = shell("PATH", given=given)[1]
    assert output.startswith(b"unsubscribe\na\n0\nunsubscribe\nb\n0\nERR the shell needs a reply")
    assert b"invalidate\nk\n" in output
    assert output.endswith(b"RESET\nend\n")


def test_a_lost_connection_ends_a_script(shell: Shell) -> None:
    status, output = shell("PATH", given=b"watch k\nclient kill skipme no\nset k 1\n")
    assert status == 1 and b"Error: " in output
    assert shell("PATH", "exists", "k") == (0, b"0\n")


def test_help_shows_the_syntax(shell: Shell) -> None:
    assert shell("PATH", "help", "expire")[1].startswith(b"EXPIRE key seconds [NX | XX | GT | LT]\n  ")
    assert b"\n  CONFIG GET\n" in shell("-3", "PATH", "help", "config")[1]
    assert shell("PATH", "help", "nothing")[1] == b"There is no command nothing.\n"
    assert b"Ctrl-C" in shell("PATH", "help")[1]


def test_wrong_options_are_named(shell: Shell) -> None:
    assert shell("-n", "99", "PATH", "ping") == (1, b"Error: SELECT failed: ERR DB index is out of range\n")
    assert b"databases cannot be set now" in shell("--with", "databases", "2", "PATH", "ping")[1]
    assert shell("-x", "PATH")[0] == 2


def test_a_url_names_server_login_and_database(
    shell: Shell, shared: miniredis.Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    url = shared.tcp_url.removesuffix("/0")
    secret, address = url.removeprefix("redis://:").split("@")
    assert shell(f"{url}/2", "set", "key", "two") == (0, b"OK\n")
    assert shell(f"{url}/2", "-n", "0", "exists", "key") == (0, b"0\n")
    assert shell(f"{shared.url}?db=2", "get", "key") == (0, b"two\n")
    assert shell(address, "ping")[1].startswith(b"NOAUTH")
    assert shell(f"nobody:wrong@{address}", "ping")[1].startswith(b"Error: AUTH failed: WRONGPASS")
    monkeypatch.setenv("REDISCLI_AUTH", secret)
    assert shell(f"{address}/2", given=b"get key\nreset\nexists key\n") == (0, b"two\nRESET\n0\n")


@pytest.mark.slow
def test_it_opens_a_database_that_is_not_running(shell: Shell, tmp_path: Path) -> None:
    path = tmp_path.resolve() / "new"
    assert shell(str(path), "incr", "a") == (0, f"1\nCreated the database {path}\n".encode())
    assert not is_served(path)
    assert shell(str(path), "incr", "a") == (0, b"2\n")


@pytest.mark.medium
def test_the_prompt_has_history_and_survives_ctrl_c_and_a_restart(shared: miniredis.Database) -> None:
    terminal, device = pty.openpty()
    command = [sys.executable, "-P", "-m", "miniredis", "shell", shared.path]
    program = subprocess.Popen(command, stdin=device, stdout=device, stderr=device, env={**ENVIRONMENT, "TERM": "dumb"})
    os.close(device)

    def type_until(keys: bytes, *expected: bytes) -> None:
        os.write(terminal, keys)
        shown = b""
        for text in expected:
            while text not in shown:
                shown += os.read(terminal, 4096)
            shown = shown.partition(text)[2]

    try:
        type_until(b"", b"app> ")
        type_until(b"select 3\n", b"app[3]> ")
        type_until(b"incrbyf\t n 1\n", b'"1"', b"> ")
        type_until(b"auth secret\n", b"(error)", b"> ")
        type_until(b"subscribe news\n", b"Reading messages", b"(integer) 1")
        shared.client().publish("news", "hello")
        type_until(b"", b'3) "hello"')
        program.send_signal(2)
        type_until(b"", b"app[3]> ")
        type_until(b"multi\n", b"app[3](TX)> ")
        type_until(b"discard\n", b"app[3]> ")
        kill_server(shared)
        eventually(lambda: shared.client().ping())
        type_until(b"\x10" * 4 + b"\n", b'"2"', b"> ")  # Ctrl-P
        os.write(terminal, b"\x04")
        assert program.wait(30) == 0
    finally:
        program.kill()
        program.wait()
        os.close(terminal)
    history = Path(shared.path, ".miniredis", "history").read_text()
    assert "subscribe" in history and "secret" not in history
