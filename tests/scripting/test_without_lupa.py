"""Without lupa the server works, and whatever needs Lua names the package."""

import sys
from pathlib import Path

import pytest

import miniredis
from embedded.processes import output_of
from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer

LIBRARY = b"#!lua name=l\nredis.register_function('f', function() return 1 end)"
MISSING = b"-ERR Scripts and functions need the Python package lupa\r\n"


def test_commands_that_need_lua_name_the_package(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "lupa", None)
    server = DiskServer(tmp_path, None).load()
    client = server.connect()
    assert client.call(b"EVAL", b"return 1", b"0") == MISSING
    assert client.call(b"SCRIPT", b"LOAD", b"return 1") == MISSING
    assert client.call(b"FUNCTION", b"LOAD", LIBRARY) == MISSING
    for words in (b"SCRIPT FLUSH", b"FUNCTION FLUSH", b"SET a 1", b"SAVE"):
        assert client.call(*words.split()) == b"+OK\r\n"
    assert server.persistence.stop(False)


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_stored_functions_stop_the_start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, appendonly: str) -> None:
    """The next save would lose them."""
    server = DiskServer(tmp_path, None, appendonly=appendonly).load()
    assert server.connect().call(b"FUNCTION", b"LOAD", LIBRARY) == b"$1\r\nl\r\n"
    assert server.persistence.stop(True)
    monkeypatch.setitem(sys.modules, "lupa", None)
    with pytest.raises(LoadError, match="need the Python package lupa"):
        DiskServer(tmp_path, None, appendonly=appendonly).load()


@pytest.mark.medium
def test_the_start_and_each_process_that_opens_name_the_remedy(tmp_path, monkeypatch, caplog, capfd) -> None:
    (tmp_path / "sitecustomize.py").write_text("import sys; sys.modules['lupa'] = None")
    monkeypatch.setattr(sys, "path", [sys.path[0], str(tmp_path), *sys.path[1:]])
    with miniredis.open(tmp_path / "db") as db, miniredis.open(db.path):
        output_of("import sys, miniredis; miniredis.open(sys.argv[1])", db.path)
    for told in (caplog.text, capfd.readouterr().err, (tmp_path / "db" / "miniredis.log").read_text()):
        assert told.count("pip install lupa") == 1
