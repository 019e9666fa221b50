"""A build that cannot compile gives plain Python and says why, unless it was told to compile."""

import sys

import pytest
from setuptools import Distribution, Extension

import miniredis
from miniredis.app.platform import build_warning
from tools.compiler import commands

NATIVE = "miniredis.native._lzf"


@pytest.fixture
def build(tmp_path, monkeypatch):
    """Runs build_ext with a C compiler that fails, and returns the command."""
    monkeypatch.chdir(commands.ROOT)
    monkeypatch.setenv("CC", f"{sys.executable} -S -c exit(1)")
    monkeypatch.setattr(commands, "compiled_modules", list)
    monkeypatch.setattr(commands, "native_modules", lambda: {NATIVE: "native/formats/lzf.c"})
    monkeypatch.setattr(commands.BuildExtensions, "_translate", lambda self: None)
    monkeypatch.setattr(commands.BuildExtensions, "_compile_units", lambda self, pool: [])

    def run():
        command = commands.BuildExtensions(Distribution({"ext_modules": [Extension(NATIVE, [])]}))
        command.build_lib, command.build_temp = str(tmp_path / "lib"), str(tmp_path / "temp")
        command.ensure_finalized()
        earlier = tmp_path / command.get_ext_fullpath(NATIVE)
        earlier.parent.mkdir(parents=True)
        earlier.touch()
        command.run()
        return command

    return run


def test_a_failed_compilation_leaves_no_extension_and_gives_the_reason(build, tmp_path, monkeypatch, capsys):
    monkeypatch.delenv("MINIREDIS_COMPILE", raising=False)
    assert build().get_outputs() == []
    (left,) = [path for path in (tmp_path / "lib").rglob("*") if path.is_file()]
    assert left == tmp_path / "lib" / commands.REASON_FILE
    assert left.read_text().startswith("the C compiler or the linker failed")
    assert "installing plain Python" in capsys.readouterr().err
    assert build_warning() is None
    monkeypatch.setattr(miniredis, "__file__", str(left.with_name("__init__.py")))
    assert build_warning() == f"This installation is plain Python, which is slower: {left.read_text()}"


def test_a_failed_compilation_fails_the_build_if_it_was_required(build, monkeypatch):
    monkeypatch.setenv("MINIREDIS_COMPILE", "1")
    with pytest.raises(SystemExit, match="MINIREDIS_COMPILE=1, but the C compiler or the linker failed"):
        build()


def test_a_free_threaded_python_gets_the_plain_build(monkeypatch):
    real = commands.sysconfig.get_config_var
    monkeypatch.setattr(commands.sysconfig, "get_config_var", lambda name: name == "Py_GIL_DISABLED" or real(name))
    monkeypatch.setattr(commands, "_missing_tool", commands._missing_tool.__wrapped__)
    assert commands.extensions() == [] and "free-threaded" in commands._missing_tool()
