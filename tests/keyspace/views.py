"""Runs a snapshot without a fork step by step, and compares it with a blocking save of the same moment."""

from collections.abc import Callable, Iterable

from keyspace.saving import Collected, feed_whole
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.value import Collection
from miniredis.dispatch.forkless import forkless_snapshots
from miniredis.formats.aof import encode_command
from miniredis.formats.dump import dump_value
from miniredis.keyspace.snapshot import SnapshotLoader, SnapshotWriter
from miniredis.keyspace.snapshot_forms import CommandForm, RdbForm
from miniredis.modules.values import ModuleValue
from miniredis.persistence.functions import StoredFunctions
from miniredis.testing.memory import START_MS, MemoryClient, MemoryServer
from modules.servers import configured, server_of

type Words = list[bytes]
NEVER_NS = 1 << 60


def new_server(now_ms: int = START_MS) -> MemoryServer:
    return server_of(configured(b"modules.sample"), now_ms)


def run_all(client: MemoryClient, commands: Iterable[Words | str]) -> None:
    for command in commands:
        words = command.encode().split() if isinstance(command, str) else command
        assert not (reply := client.call(*words)).startswith(b"-"), (words[:6], reply)


def contents(server: MemoryServer) -> dict[object, object]:
    """All that a snapshot stores, also what DEBUG DIGEST leaves out."""
    keyspace = server.engine.keyspace
    found: dict[object, object] = {"functions": sorted(StoredFunctions(server.engine.scripting).sources())}
    found.update({name: items for name, aux in keyspace.values.module_aux.items() if (items := aux.save())})
    for database in keyspace.databases:
        for key, value in database.table.items():
            found[database.index, key] = (
                keyspace.values.digest(value, -1),
                database.expiry(key),
                database.kept.contains(key),
                dict(value.expiries()) if isinstance(value, Collection) else None,
                dump_value(keyspace.values, value, False) if isinstance(value, (StreamValue, ModuleValue)) else None,
            )
    return found


def load_rdb(data: bytes, now_ms: int) -> MemoryServer:
    server = new_server(now_ms)
    loader = SnapshotLoader(server.engine.keyspace, drop_expired=False)
    loader.refuse_existing = True
    feed_whole(loader, data)
    StoredFunctions(server.engine.scripting).load(loader.functions)
    loader.replace_module_data()
    return server


def load_commands(data: bytes, now_ms: int) -> MemoryServer:
    server = new_server(now_ms)
    client = server.connect()
    client.session.is_replaying = True
    client.send(data)
    assert server.engine.stats.error_counts == {}
    return server


def _blocking_commands(server: MemoryServer, functions: list[bytes]) -> bytes:
    keyspace, sink = server.engine.keyspace, Collected()
    for code in functions:
        sink.command([b"FUNCTION", b"LOAD", code])
    for database in keyspace.databases:
        sink.command([b"SELECT", b"%d" % database.index])
        for key, value in database.table.items():
            keyspace.values.codec(value).replay(key, value, sink)
            if database.expiry(key) >= 0:
                sink.command([b"PEXPIREAT", key, b"%d" % database.expiry(key)])
            if database.kept.contains(key):
                sink.command([b"BLESS", b"SET", key, b"NO-EVICT"])
    for command in [
        [b"SELECT", b"0"],
        *(each for aux in keyspace.values.module_aux.values() for each in aux.commands()),
    ]:
        sink.command(command)
    return b"".join(map(encode_command, sink.commands))


class Stepped:
    """A snapshot that goes on only in `step`."""

    def __init__(
        self, server: MemoryServer, as_commands: bool = False, version: int = 0, compress: bool = False
    ) -> None:
        keyspace = server.engine.keyspace
        functions = StoredFunctions(server.engine.scripting).sources()
        self._now_ms = server.wall_ms()
        self._load: Callable[[bytes, int], MemoryServer] = load_commands if as_commands else load_rdb
        if as_commands:
            self.expected = _blocking_commands(server, functions)
            form: CommandForm | RdbForm = CommandForm(keyspace, functions, -1, checksums=False)
        else:
            writer = SnapshotWriter(keyspace, compress=False, version=version)
            writer.begin([], functions)
            self.expected = b"".join(iter(writer.step, b""))
            form = RdbForm(keyspace, [], functions, version, compress, checksum=True)
        self._as_commands = as_commands
        self.snapshot = forkless_snapshots(server.engine).begin(form)
        self.snapshot.resume_ns = NEVER_NS
        self.chunks: list[bytes] = []

    def step(self, steps: int = 1) -> bool:
        """False after the end."""
        for _ in range(steps):
            if self.snapshot.can_step():
                self.snapshot.step()
                self.chunks.append(self.snapshot.take(1 << 30))
        assert not self.snapshot.failure
        return not self.snapshot.is_taken()

    def check(self) -> None:
        """Take the remaining steps; the result must load as the same data as the blocking save."""
        while self.step():
            pass
        view = self.snapshot.view
        assert (view.held.count, view.keys) == (0, view.total_keys)
        data = b"".join(self.chunks)
        assert self._as_commands or data[:9] == self.expected[:9]
        found, expected = contents(self._load(data, self._now_ms)), contents(self._load(self.expected, self._now_ms))
        assert [key for key in found.keys() | expected.keys() if found.get(key) != expected.get(key)] == []
