"""Snapshots for full syncs without a fork, and a replica that writes one while its primary's stream goes on."""

import os
from pathlib import Path
from unittest.mock import Mock

import pytest

from keyspace.views import contents, load_rdb
from miniredis.dispatch.forkless import POLL_S
from miniredis.persistence.child import start_silent_child
from miniredis.replication.interfaces import Snapshot, SnapshotRequest, SnapshotState
from miniredis.replication.service import PATIENCE_NS, ForkedSource, PolicySource
from persistence.harness import DiskServer

KEYS = 2000


@pytest.fixture
def server(tmp_path: Path) -> DiskServer:
    server = DiskServer(tmp_path, forkless_policy="prefer-forkless", rdbcompression="no").load()
    server.client().call(b"MSET", *[word for number in range(KEYS) for word in (b"k%d" % number, b"v" * 2000)])
    return server


def begin(server: DiskServer, is_streamed: bool, has_keys: bool = True) -> Snapshot:
    forked = ForkedSource(server.engine, start_silent_child, lambda size: True)
    source = PolicySource(forked, server.persistence.snapshots.writers)
    return source.begin(SnapshotRequest([(b"repl-id", b"a" * 40)], 0, is_streamed, has_keys, True))


def collect(server: DiskServer, snapshot: Snapshot, is_streamed: bool) -> bytes:
    data = b""
    while snapshot.poll() is SnapshotState.RUNNING:
        server.advance(POLL_S)
        data += snapshot.read(0, 1 << 20) if is_streamed else b""
    assert snapshot.poll() is SnapshotState.READY
    data = data or snapshot.read(0, snapshot.size)
    snapshot.close()
    return data


def overwrite(server: DiskServer) -> None:
    server.client().send(b"".join(b"SET k%d new\r\n" % number for number in range(KEYS)))


@pytest.mark.medium_after_first
@pytest.mark.parametrize("is_streamed", [True, False])
def test_a_sync_has_the_data_of_its_start(server: DiskServer, is_streamed: bool, tmp_path: Path) -> None:
    expected = contents(server)
    snapshot = begin(server, is_streamed)
    overwrite(server)
    assert contents(load_rdb(collect(server, snapshot, is_streamed), 0)) == expected
    assert os.listdir(tmp_path) == []
    assert server.said("full sync started without a fork")


def test_a_sync_of_functions_has_no_keys(server: DiskServer) -> None:
    data = collect(server, begin(server, is_streamed=True, has_keys=False), is_streamed=True)
    assert load_rdb(data, 0).engine.keyspace.total_keys() == 0


@pytest.mark.parametrize("is_streamed", [True, False])
def test_a_closed_snapshot_leaves_nothing(server: DiskServer, is_streamed: bool, tmp_path: Path) -> None:
    begin(server, is_streamed).close()
    assert os.listdir(tmp_path) == [] and server.engine.admission.gates == server.first_gates


def test_a_stalled_replica_loses_its_sync_only_when_writes_wait_for_it(server: DiskServer) -> None:
    snapshot = begin(server, is_streamed=True)
    server.advance(2 * PATIENCE_NS / 1e9)
    assert snapshot.poll() is SnapshotState.RUNNING
    overwrite(server)
    for _ in range(1000):
        server.advance(POLL_S)
    assert snapshot.poll() is SnapshotState.FAILED and "waited too long" in snapshot.message
    assert server.client().run(f"GET k{KEYS - 1}") == b"$3\r\nnew\r\n"


@pytest.mark.parametrize("policy", ["prefer-fork", "require-fork"])
def test_the_policy_decides_what_follows_a_failed_fork(
    server: DiskServer, policy: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "fork", Mock(side_effect=OSError(11, "Resource temporarily unavailable")))
    server.engine.config.assign("forkless-policy", policy.encode())
    if policy == "require-fork":
        with pytest.raises(OSError, match="temporarily"):
            begin(server, is_streamed=True)
    else:
        begin(server, is_streamed=True).close()
        assert server.said("without a fork: fork: Resource")
