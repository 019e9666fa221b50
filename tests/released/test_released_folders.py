"""The saved indexes, the history and the settings of a released folder are used, not only tolerated."""

import json
import shutil
from contextlib import closing, contextmanager
from pathlib import Path
from unittest.mock import patch

import pytest

import miniredis
from miniredis.modules.search.index.lexicon import native
from released import content, folders
from transfer.recorded.transfers import run_program

from oracle.wire import SocketConnection

pytestmark = pytest.mark.slow

RELEASES = sorted(path.parent for path in Path(__file__).parent.glob("files/*/open-mapped.zip"))


@pytest.fixture(params=RELEASES, ids=lambda path: path.name)
def unpack(request, tmp_path):
    """`unpack(name)` returns a copy of that folder, and what the release has noted about it."""

    def run(name):
        shutil.unpack_archive(request.param / f"open-{name}.zip", tmp_path / name)
        return tmp_path / name, json.loads((request.param / f"open-{name}.json").read_text())

    return run


@contextmanager
def opened(folder):
    with miniredis.open(folder) as db, closing(SocketConnection(db.url.removeprefix("unix://"))) as connection:
        yield content.caller(connection)


def test_a_folder_with_a_key_map_is_converted_to_segments(unpack):
    folder, noted = unpack("mapped")
    for _ in range(2):
        with opened(folder) as call:
            assert folders.read_mapped(call) == noted["answers"]
        assert list(folder.glob("appendonlydir/*.seg.aof")) and not list(folder.glob("appendonlydir/*.keymap"))


def test_released_graphs_are_kept_and_outdated_terms_built_again(unpack, request):
    """Releases before 0.9 found other terms in a text.  The file of 0.9 is of the plain build, which has its own.

    The files of 0.4 have another checksum, so both are built again.
    """
    folder, noted = unpack("indexed")
    with opened(folder) as call:
        assert folders.read_indexed(call) == noted["answers"]
    log = (folder / "miniredis.log").read_text()
    if request.node.callspec.id == "8f8a466b":
        return
    assert log.count(f"Vectors with saved links: {folders.COUNT}, to insert: 0") == 2
    is_rebuilt = "'notes' is built again: its definition, the server or a library has changed" in log
    assert is_rebuilt == (request.node.callspec.id != "a03c525a" or native.add_texts is not None)


def test_a_released_folder_keeps_its_settings_and_continues_its_history(unpack, tmp_path):
    folder, _ = unpack("mapped")
    with opened(folder) as call:
        assert call("CONFIG", "GET", "databases")[1] == b"20"
        assert int(call("CONFIG", "GET", "aof-history-seconds")[1]) == folders.HISTORY_SECONDS
        call("FLUSHALL")
    status, lines, _ = run_program(["history", str(folder)])
    assert status == 0
    assert [line.split()[:2] for line in lines[-3:]] == [["Flushes:"], ["1:", "FLUSHALL"], ["2:", "FLUSHALL"]]
    for state, choice in (("second", ["--before-flush-number", "1"]), ("last", ["--before-flush"])):
        assert run_program(["restore", str(folder), *choice, str(tmp_path / state)])[0] == 0
        with opened(tmp_path / state) as call:
            assert call("GET", "state") == state.encode()


@pytest.mark.parametrize("state", ["first", "second", "third"])
def test_a_time_in_a_released_history_is_restored(unpack, tmp_path, state):
    folder, noted = unpack("indexed")
    time_s = noted["times"][state]
    with patch("time.time", return_value=time_s + 86400):  # this machine's clock may be behind the history
        assert run_program(["restore", str(folder), "--to", f"@{time_s}", str(tmp_path / state)])[0] == 0
    with opened(tmp_path / state) as call:
        assert call("GET", "state") == state.encode()
        if state == "third":
            assert folders.read_indexed(call) == noted["answers"]
        else:
            assert call("DBSIZE") == 1


def test_a_time_after_a_checkpoint_in_a_released_history_is_restored(unpack, tmp_path):
    """From d5e0b395 on, the history has segments for that time."""
    folder, noted = unpack("mapped")
    time_s = noted["times"]["third"]
    with patch("time.time", return_value=time_s + 86400):
        assert run_program(["restore", str(folder), "--to", f"@{time_s}", str(tmp_path / "restored")])[0] == 0
    with opened(tmp_path / "restored") as call:
        assert call("SET", "state", "last", "GET") == b"third"
        assert folders.read_mapped(call) == noted["answers"]
