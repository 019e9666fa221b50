"""The way to the modules in C: a twin only if the module was not built, never for a wrong name."""

import ast
import re
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from miniredis.native import MODULES, from_native, native_module

ROOT = Path(__file__).resolve().parents[1]


def test_python_is_used_without_the_c_module(monkeypatch):
    monkeypatch.setitem(sys.modules, "miniredis.native._lzf", None)
    assert native_module("lzf") is None
    assert from_native("lzf", "compress", "twin") == "twin"


def test_the_c_module_is_used_when_it_was_built(monkeypatch):
    monkeypatch.setitem(sys.modules, "miniredis.native._lzf", SimpleNamespace(compress="in C"))
    assert from_native("lzf", "compress", "twin") == "in C"


def test_a_misspelt_name_is_an_error(monkeypatch):
    monkeypatch.setitem(sys.modules, "miniredis.native._lzf", SimpleNamespace(compress="in C"))
    with pytest.raises(AttributeError):
        from_native("lzf", "compres", "twin")
    with pytest.raises(LookupError):
        from_native("lfz", "compress", "twin")


def names_in_c(source: str) -> set[str]:
    """The functions of the module's own table, which is the one that its definition names, and its classes."""
    table = re.search(r"PyModuleDef \w+ = \{.*?(\w*(?:methods|functions))\b(?! =).*?\};", source, re.DOTALL)
    entries = table and re.search(rf"PyMethodDef {table[1]}\[\] = \{{(.*?)\n\}};", source, re.DOTALL)
    functions = re.findall(r'(?:\{"|FUNCTION\(|FAST\()(\w+)', entries[1]) if entries else []
    return {*functions, *re.findall(r'PyModule_AddObject\w*\(\w+, "(\w+)"', source)}


@pytest.mark.parametrize("module", MODULES)
def test_a_stub_declares_every_function_of_its_module(module):
    (source,) = (ROOT / "native").glob(f"*/{module}.c")
    stub = ast.parse(source.with_suffix(".pyi").read_text())
    declared = {node.name for node in stub.body if isinstance(node, ast.FunctionDef | ast.ClassDef)}
    declared |= {each.asname for node in stub.body if isinstance(node, ast.ImportFrom) for each in node.names}
    assert names_in_c(source.read_text()) <= declared
    text = "".join(path.read_text() for path in source.parent.glob("*.[ch]"))
    assert [name for name in declared - {None} if not re.search(rf"\b{name}\b", text)] == []


def test_a_twin_has_the_name_of_its_function():
    calls = re.compile(r'from_native\(\s*"\w+",\s*"(\w+)",\s*(\w+)_in_python')
    pairs = [pair for path in (ROOT / "miniredis").rglob("*.py") for pair in calls.findall(path.read_text("utf-8"))]
    assert len(pairs) > 50
    assert [(name, twin) for name, twin in pairs if name != twin] == []


@pytest.mark.slow
def test_mypy_knows_the_types_of_the_stub_and_of_the_twin():
    program = """
import native.server.clock
from miniredis.native import from_native
reveal_type(from_native("clock", "monotonic_ns", None))
from_native("clock", "misspelt", None)
"""
    command = [sys.executable, "-m", "mypy", "-c", program]
    said = subprocess.run(command, capture_output=True, text=True, cwd=ROOT, timeout=250).stdout
    assert re.search(r"Revealed type is .*def \(\) -> .*int.* \| None", said), said
    assert ":5: error: from_native needs" in said
