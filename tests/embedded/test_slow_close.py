"""A last close that spends long on its snapshot names the remedy."""

from pathlib import Path
from random import Random

import pytest

import miniredis
from miniredis.app.folder_server.slow_close import LARGE_BYTES, SlowClose


@pytest.mark.parametrize(
    ("seconds", "size", "is_written", "has_advice"),
    [
        (2, LARGE_BYTES, True, True),
        (0.5, LARGE_BYTES, True, False),
        (2, 100, True, False),
        (2, LARGE_BYTES, False, False),
    ],
)
def test_only_a_slow_stop_that_writes_a_large_snapshot_gets_advice(tmp_path, seconds, size, is_written, has_advice):
    snapshot = tmp_path / "dump.rdb"
    snapshot.write_bytes(bytes(size))
    close = SlowClose(str(snapshot), began_ns=0)
    if is_written:
        (tmp_path / "new").write_bytes(bytes(size))
        (tmp_path / "new").replace(snapshot)
    assert bool(close.advice(int(seconds * 1e9))) == has_advice


@pytest.mark.slow
def test_close_logs_the_remedy_and_the_remedy_ends_the_warning(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with miniredis.open(tmp_path, rdb_key_save_delay=1_100_000) as db:
        db.client().set("large", Random(1).randbytes(LARGE_BYTES))
    assert "snapshot=False" in caplog.text
    assert "snapshot=False" in (tmp_path / "miniredis.log").read_text()
    caplog.clear()
    with miniredis.open(tmp_path, snapshot=False) as db:
        db.client().incr("counter")
    assert caplog.text == ""
