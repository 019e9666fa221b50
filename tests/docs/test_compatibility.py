"""The lists of differences are complete and correct: compared with commands, directives and live servers."""

import os
import sys
from collections.abc import Iterator
from contextlib import closing

import pytest

from docs.blocks import ROOT
from docs.pages import (
    DIFFERS,
    MISSING,
    SAME,
    command_rows,
    command_shown,
    commands_there,
    directive_rows,
)
from miniredis.config.directives import all_directives

from oracle.differences import DIFFERENCES
from oracle.gaps import (
    ABSENT,
    DEBUG_ABSENT,
    DIFFERENT,
    DIFFERENT_DIRECTIVES,
    NOT_IMPLEMENTED,
    WITHOUT_EFFECT,
    by_name,
)
from oracle.grammar import parse
from oracle.peers import REDIS_DIRECTIVES, VALKEY_COMMANDS, VALKEY_DIRECTIVES
from oracle.servers import PLAIN_OPTIONS, ServerProcess, redis8_server, valkey_binary, valkey_server

OURS = "from miniredis.app.main import server; server()"
DIRECTIVES = {directive.name: directive for directive in all_directives()}


def ask(server: ServerProcess, *words: bytes) -> object:
    with closing(server.connect()) as connection:
        return parse(connection(*words))


def command_names(reply: object) -> set[str]:
    assert isinstance(reply, list)
    names = set()
    for entry in reply:
        names |= {entry[0].decode()} | command_names(entry[9])
    return names


def directive_names(server: ServerProcess) -> set[str]:
    reply = ask(server, b"CONFIG", b"GET", b"*")
    assert isinstance(reply, list)
    return {name.decode() for name in reply[::2]}


@pytest.fixture(scope="module")
def valkey() -> Iterator[ServerProcess]:
    server = valkey_server()
    yield server
    server.remove()


@pytest.fixture
def valkey_sentinel() -> Iterator[ServerProcess]:
    server = ServerProcess([valkey_binary(), "{dir}/sentinel.conf", "--sentinel", "--port", "{port}"])
    server.stop()  # it had not read a file yet
    (server.folder / "sentinel.conf").write_text("")
    server.start_again()
    server.wait_ready()
    yield server
    server.remove()


def test_the_command_list_equals_that_of_a_live_valkey(valkey: ServerProcess, valkey_sentinel: ServerProcess) -> None:
    live = command_names(ask(valkey, b"COMMAND")) | command_names(ask(valkey_sentinel, b"COMMAND"))
    assert live == set(VALKEY_COMMANDS.split())


def test_the_directive_list_equals_that_of_live_servers(valkey: ServerProcess) -> None:
    assert directive_names(valkey) == set(VALKEY_DIRECTIVES.split())
    with redis8_server() as redis:
        of_its_module = {"vset-force-single-threaded-execution"}
        assert directive_names(redis) - directive_names(valkey) - of_its_module == set(REDIS_DIRECTIVES.split())


def test_every_command_of_valkey_has_a_state() -> None:
    rows = command_rows()
    assert set(VALKEY_COMMANDS.split()) - {name for name, _, _ in rows} == set()
    assert [name for name, state, text in rows if (state == SAME) == bool(text)] == []


def test_exactly_the_missing_commands_are_marked_absent() -> None:
    there = set(commands_there())
    assert set(by_name(ABSENT)) & there == set(), "marked absent, and there"
    assert set(VALKEY_COMMANDS.split()) - there - set(by_name(ABSENT)) == set(), "not there, and no reason given"


def test_commands_marked_different_exist() -> None:
    assert set(by_name(DIFFERENT)) - set(commands_there()) == set()
    assert set(by_name(DIFFERENT)) - set(VALKEY_COMMANDS.split()) == set()


def test_every_known_difference_is_noted_with_its_command() -> None:
    texts = {name: text for name, state, text in command_rows() if state == DIFFERS}
    for difference in DIFFERENCES:
        assert difference.reason in texts[command_shown(difference)]


def test_every_directive_has_a_state() -> None:
    rows = directive_rows()
    assert [name for name, state, _ in rows if state == MISSING] == []
    names = {name for name, _, _ in rows}
    assert {*VALKEY_DIRECTIVES.split(), *REDIS_DIRECTIVES.split()} <= names
    assert {each.name for each in all_directives() if each.origin != "miniredis"} <= names


def test_exactly_the_directives_without_effect_have_a_reason() -> None:
    assert {name for name, each in DIRECTIVES.items() if not each.used} == set(by_name(WITHOUT_EFFECT))
    assert [name for name in by_name(NOT_IMPLEMENTED) if not DIRECTIVES[name].used] == []


def debug_subcommands(server: ServerProcess) -> set[str]:
    reply = ask(server, b"DEBUG", b"HELP")
    assert isinstance(reply, list)
    return {line.decode().split(" ")[0] for line in reply if not line.startswith(b" ")}


def test_missing_debug_subcommands_are_listed(valkey: ServerProcess) -> None:
    with redis8_server() as redis:
        command = [sys.executable, "-c", OURS, *PLAIN_OPTIONS, "--enable-debug-command", "yes"]
        ours = ServerProcess(command, env={**os.environ, "PYTHONPATH": str(ROOT)})
        ours.wait_ready()
        subcommands = debug_subcommands(redis) | debug_subcommands(valkey)
        assert subcommands - debug_subcommands(ours) == set(DEBUG_ABSENT.split())
        ours.remove()


def test_directives_marked_different_are_used() -> None:
    assert [name for name in by_name(DIFFERENT_DIRECTIVES) if not DIRECTIVES[name].used] == []


def test_a_name_explained_twice_is_an_error() -> None:
    with pytest.raises(ValueError, match="get is explained twice"):
        by_name({"one": "get set", "another": "get"})
