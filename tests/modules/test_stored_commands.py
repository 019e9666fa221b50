"""COMMAND and ACL CAT show the commands of unused modules from a file that the build writes."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from miniredis.modules import stored_commands
from miniredis.modules.loading import LoadedModules
from miniredis.testing.memory import MemoryServer
from modules.servers import call, serving
from native_build import import_file

ROOT = Path(__file__).resolve().parent.parent.parent
QUESTIONS = (
    "COMMAND",
    "COMMAND DOCS",
    "COMMAND COUNT",
    "COMMAND LIST",
    "COMMAND LIST FILTERBY MODULE ReJSON",
    "ACL CAT read",
)


@pytest.fixture
def path(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[Path]:
    """The path at which the server looks for the file, which does not exist yet."""
    found = tmp_path / "commands.json"
    monkeypatch.setattr(stored_commands, "PATH", found)
    stored_commands._all_stored.cache_clear()
    yield found
    stored_commands._all_stored.cache_clear()


def used_modules(server: MemoryServer) -> int:
    """The number of modules that this server has imported."""
    return len(server.engine.parts.get(LoadedModules).servers)


def test_stored_command_tables_equal_those_of_imported_modules(path: Path) -> None:
    path.write_text(import_file(ROOT / "tools" / "module_commands.py").text())
    server, client = serving()
    shown = [call(client, question) for question in QUESTIONS]
    assert used_modules(server) == 0
    path.unlink()
    stored_commands._all_stored.cache_clear()
    other_server, other = serving()
    assert [call(other, question) for question in QUESTIONS] == shown
    assert used_modules(other_server) > 0


def test_calling_a_command_imports_its_module(path: Path) -> None:
    path.write_text(import_file(ROOT / "tools" / "module_commands.py").text())
    server, client = serving()
    count = call(client, "COMMAND COUNT")
    assert call(client, "JSON.SET k $ 1") == b"+OK\r\n"
    assert used_modules(server) == 1
    assert call(client, "COMMAND COUNT") == count


def test_the_stored_commands_are_made_only_once() -> None:
    assert stored_commands.stored_commands(b"bf") is stored_commands.stored_commands(b"bf")
