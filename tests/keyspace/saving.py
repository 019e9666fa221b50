"""Blocking snapshots of servers in memory."""

from miniredis.keyspace.snapshot import LOADED, SnapshotLoader, SnapshotWriter


def saved(server, **options) -> bytes:
    writer = SnapshotWriter(server.engine.keyspace, **options)
    writer.begin([], [])
    return b"".join(iter(writer.step, b""))


def load(server, data: bytes) -> SnapshotLoader:
    loader = SnapshotLoader(server.engine.keyspace, drop_expired=False, total_size=len(data))
    loader.reader.feed(data)
    loader.reader.finish()
    while loader.run() != LOADED:
        pass
    return loader
