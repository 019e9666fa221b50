import shutil

import pytest

from persistence.checkpoints.metered import CONSTANTS, Folder
from persistence.harness import DiskServer


@pytest.fixture
def begin(tmp_path, monkeypatch):
    """Starts a server with checkpoints in a folder, or in a copy of it with the name `copy`."""
    monkeypatch.setattr("miniredis.persistence.checkpoints.policy.MIN_DATA_BYTES", 0)
    servers = []

    def start(copy="", disk=None, **options):
        folder = tmp_path / (copy or "data")
        if copy:
            shutil.rmtree(folder, ignore_errors=True)
            shutil.copytree(tmp_path / "data", folder)
        folder.mkdir(exist_ok=True)
        server = DiskServer(
            folder, disk, **{"appendonly": "yes", "appendfsync": "no", "aof_checkpoints": "yes", **options}
        )
        server.set_wall_ms(1_800_000_000_000)
        servers.append(server)
        return server.load()

    yield start
    for server in servers:
        server.persistence.checkpoints.segments.close()


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """Starts servers with small segments and pages."""
    for path, value in CONSTANTS.items():
        monkeypatch.setattr(f"miniredis.{path}", value)
    (tmp_path / "data").mkdir()
    yield (folder := Folder(tmp_path / "data"))
    folder.kill()
