"""The fixture `start`: `start(appendonly="yes")` gives a server that has loaded the files of the test's directory."""

import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from miniredis.data_folder.disk import Disk
from persistence.harness import DiskServer, FaultyDisk


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Callable[..., DiskServer]]:
    """`start(appendonly="yes")`: a server that has loaded the files of the test's directory."""
    servers: list[DiskServer] = []

    def begin(disk: Disk | None = None, **options: str) -> DiskServer:
        server = DiskServer(tmp_path, disk, **options)
        servers.append(server)
        return server.load()

    yield begin
    for server in servers:
        server.disk = Disk()
        server.persistence.rewriter.cancel()
        server.persistence.snapshots.cancel()


@pytest.fixture
def disk():
    return FaultyDisk()


@pytest.fixture
def server(start, disk):
    return start(disk)


@pytest.fixture
def client(server):
    return server.client()


@pytest.fixture(autouse=True)
def nothing_stays_open(tmp_path: Path) -> Iterator[None]:
    """Close the files that killed servers leave open: later tests use select(), which takes a limited number."""
    yield
    folder = Path("/proc/self/fd")
    for entry in list(folder.iterdir()) if folder.exists() else []:
        with suppress(OSError):
            if os.readlink(entry).startswith(str(tmp_path)):
                os.close(int(entry.name))
