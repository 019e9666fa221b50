"""Blocking snapshots of servers in memory."""

from miniredis.formats.registry import CommandSink
from miniredis.keyspace.snapshot import LOADED, SnapshotLoader, SnapshotWriter


def saved(server, **options) -> bytes:
    writer = SnapshotWriter(server.engine.keyspace, **options)
    writer.begin([], [])
    return b"".join(iter(writer.step, b""))


def feed_whole(loader: SnapshotLoader, data: bytes) -> SnapshotLoader:
    loader.reader.feed(data)
    loader.reader.finish()
    while loader.run() != LOADED:
        pass
    return loader


def load(server, data: bytes) -> SnapshotLoader:
    return feed_whole(SnapshotLoader(server.engine.keyspace, drop_expired=False, total_size=len(data)), data)


class Collected(CommandSink):
    def __init__(self) -> None:
        self.commands: list[list[bytes]] = []

    def command(self, arguments: list[bytes]) -> None:
        self.commands.append(list(arguments))


def as_commands(codec, key: bytes, value: object) -> list[list[bytes]]:
    """The commands that create the value in a rewritten log."""
    codec.replay(key, value, sink := Collected())
    return sink.commands
