"""Each command and directive is part of the simulation, or has a reason not to be."""

import re
from fnmatch import filter as matching
from pathlib import Path
from pkgutil import resolve_name

import pytest

from miniredis.testing.memory import MemoryServer
from simulation import directives, planted, templates
from simulation.calls import KINDS, is_excused, repertoire

#: These send commands that they name in their own code.
SENDERS = ("backups", "clients", "connection", "installations", "operations", "resharding")


@pytest.fixture(scope="module")
def engine():
    engine = MemoryServer().engine
    engine.commands.import_commands(b"")
    engine.config.complete()
    return engine


def sent_names() -> set[str]:
    calls = [call for kind in [*KINDS, "generic"] for call in repertoire(kind)]
    calls = [call if isinstance(call, str) else b" ".join(call[0]).decode() for call in calls]
    calls += [call for text in templates.FREQUENT.values() for call in templates.calls_in(text)]
    calls += templates.DEFINING + templates.FLUSHES + templates.OF_SCRIPTS + templates.STATISTICS + templates.OF_CLUSTER
    for name in SENDERS:
        source = Path(__file__).with_name(f"{name}.py").read_text()
        calls += [" ".join(words) for words in re.findall(r'"([A-Z_]+)\b(?=(?:(?: |", ")([A-Z-]+))?)', source)]
    names = set()
    for call in calls:
        firsts, seconds = (word.strip("<>").lower().split("|") for word in [*call.split(), ""][:2])
        names |= {*firsts, *[f"{first}|{second}" for first in firsts for second in seconds]}
    return names


def test_each_command_is_sent_or_excused(engine):
    names = {command.full_name.decode() for command in engine.commands if command.code}
    assert sorted(name for name in names - sent_names() if not is_excused(name, templates.EXCUSED)) == []


def test_each_directive_is_chosen_or_excused(engine):
    names = {directive.name for directive in engine.config.directives() if directive.used}
    chosen = {*directives.SHARED, *directives.FIXED, *directives.CHANGING, *directives.BASE, *directives.PLANNED}
    assert chosen <= names
    assert sorted(name for name in names - chosen if not is_excused(name, directives.EXCUSED)) == []


def test_each_excuse_is_for_something(engine):
    commands = [command.full_name.decode() for command in engine.commands]
    settings = [directive.name for directive in engine.config.directives()]
    for names, excuses in ((commands, templates.EXCUSED), (settings, directives.EXCUSED)):
        assert [pattern for pattern in " ".join(excuses.values()).split() if not matching(names, pattern)] == []


def test_the_constants_and_methods_that_a_run_replaces_exist():
    for path, values in directives.CONSTANTS.items():
        assert resolve_name(f"miniredis.{path}") > int(values[0])
    assert all(callable(resolve_name(f"miniredis.{path}")) for bug in planted.BUGS.values() for path in bug)
