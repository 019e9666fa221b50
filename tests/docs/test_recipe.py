"""The recipe for a new command works: its module is found, and its test passes."""

import sys
from pathlib import Path

import pytest

from docs.blocks import ROOT, blocks_of
from miniredis import commands
from miniredis.app import assembly
from miniredis.commands import strings
from miniredis.testing.memory import MemoryServer

from commands.conftest import CommandClient


def test_a_new_module_adds_its_command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    module, test = [block.text for block in blocks_of(ROOT / "docs" / "development.rst") if "STRREV" in block.text]
    (tmp_path / "reversing.py").write_text(module)
    monkeypatch.setattr(strings, "__path__", [*strings.__path__, str(tmp_path)])
    new = [group for group in assembly.groups_in(commands) if group not in assembly.COMMAND_GROUPS]
    del sys.modules[f"{strings.__name__}.reversing"], strings.reversing
    monkeypatch.setattr(assembly, "COMMAND_GROUPS", assembly.COMMAND_GROUPS + new)
    names = {}
    exec(test, names)
    names["test_strrev_reverses_a_string"](CommandClient(MemoryServer()))
