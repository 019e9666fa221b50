"""A start uses the saved links of graphs, but only for vectors that the keys still have."""

import struct
import sys
from collections.abc import Callable
from pathlib import Path
from random import Random

import pytest

from miniredis.datatypes.vectors.vector_index import IS_NATIVE
from miniredis.formats.side_files import CHECKSUM_BYTES, framed
from miniredis.modules.search.ft.index_access import catalog_of
from miniredis.modules.search.ft.index_files import graph_file, links
from miniredis.modules.search.index.vector import VectorField
from modules.servers import call
from persistence.harness import DiskServer, FaultyDisk

COUNT = 40
CREATE = "FT.CREATE i SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM 4 DISTANCE_METRIC %s M 4"


@pytest.fixture(autouse=True)
def small_graphs_are_saved(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(graph_file, "MIN_NODES", 8)


def vector(seed: int) -> bytes:
    chance = Random(seed)
    return struct.pack("<4f", *[chance.gauss(0, 1) for _ in range(4)])


class Database:
    """A folder with an index, and the server that runs on it."""

    def __init__(self, folder: Path, **options: str) -> None:
        self.file = folder / "dump.rdb.graphs"
        self.options = options
        self.vectors: dict[int, bytes] = {}
        self.disk = FaultyDisk()
        self.start()
        call(self.client, CREATE % "COSINE")
        for number in range(COUNT):
            self.put(number, number)

    def start(self) -> None:
        self.server = DiskServer(self.file.parent, self.disk, **self.options).load()
        self.client = self.server.connect()

    def stop(self, save: bool = True) -> None:
        assert self.server.persistence.stop(save)

    def put(self, number: int, seed: int) -> None:
        self.vectors[number] = vector(seed)
        self.client.call(b"HSET", b"d%d" % number, b"v", vector(seed))

    def delete(self, number: int) -> None:
        del self.vectors[number]
        call(self.client, f"DEL d{number}")

    def field(self) -> VectorField:
        return catalog_of(self.client.session.context).entries[b"i"].current_index.vectors[0]

    def restart(self) -> int:
        """Start, check that the graph leads to exactly the present vectors, and stop; returns how many had links."""
        kept: list[int] = []
        original = graph_file.Restoring.run

        def run(restoring: graph_file.Restoring) -> object:
            yield from original(restoring)
            kept.append(restoring.kept)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(graph_file.Restoring, "run", run)
            self.start()
        field = self.field()
        assert field.graph is not None
        assert (len(field.graph), field.waiting.count, field.holds_back) == (len(self.vectors), 0, False)
        walk = field.graph.begin(vector(0), 2 * COUNT, 0.0, 0.0, None)
        assert not walk.step(1000)
        assert len(walk.found(0)) == len(self.vectors)
        for number, query in self.vectors.items():
            words = [b"FT.SEARCH", b"i", b"*=>[KNN 2 @v $q]", b"PARAMS", b"2", b"q", query, b"DIALECT", b"2"]
            assert b"\r\nd%d\r\n" % number in self.client.call(*words, b"NOCONTENT")
        self.stop()
        return sum(kept)


@pytest.mark.parametrize("log", ["no", "yes"])
def test_a_start_uses_all_links_and_an_unchanged_graph_is_not_written_again(tmp_path: Path, log: str) -> None:
    database = Database(tmp_path, appendonly=log)
    database.put(1, 2)  # two equal vectors
    database.delete(3)
    database.stop(save=log == "no")
    written = database.disk.identity(str(database.file))
    assert database.restart() == COUNT - 1
    assert database.disk.identity(str(database.file)) == written


@pytest.mark.medium_after_first
@pytest.mark.parametrize("log", ["no", "yes"])
@pytest.mark.parametrize(("changed", "kept"), [(3, COUNT - 4), (20, 0)])
def test_an_old_file_serves_only_unchanged_vectors(tmp_path: Path, log: str, changed: int, kept: int) -> None:
    database = Database(tmp_path, appendonly=log)
    call(database.client, "SAVE")
    old = database.file.read_bytes()
    for number in [*range(changed), COUNT]:
        database.put(number, 100 + number)
    database.delete(30)
    database.stop()
    database.file.write_bytes(old)
    assert database.restart() == kept
    assert database.restart() == COUNT


def test_a_graph_that_changes_while_it_is_saved_is_used_whole(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(links, "LINKS_AT_ONCE", 24)
    database = Database(tmp_path)
    (kind,) = [kind for kind in database.server.engine.storage.index_files if kind.suffix == ".graphs"]
    content = kind.magic
    for count, piece in enumerate(kind.pieces()):
        content += piece
        if count < 10:
            database.delete(count)
            database.put(COUNT + count, 100 + count)
            database.put(20 + count, 200 + count)
    assert count > 10
    database.stop()
    database.file.write_bytes(framed(b"", content))
    assert database.restart() == COUNT


def test_links_are_not_used_if_a_vector_changes_while_they_are_loaded(tmp_path: Path) -> None:
    database = Database(tmp_path)
    saved = database.field()
    field = VectorField(saved.options, has_several=False)
    field.holds_back = True
    for number in range(COUNT):
        field.add(number + 1, [vector(number)])
    restoring = graph_file.Restoring(field, [memoryview(part) for part in links.save_parts(saved)])
    for _ in restoring.run():
        field.remove(1)
    assert (restoring.kept, len(field.index), field.waiting.count) == (0, 0, COUNT - 1)


def with_links(change: Callable[[bytes], bytes]) -> Callable[[bytes], bytes]:
    """Changes the links in a file, and gives it a valid checksum."""

    def changed(data: bytes) -> bytes:
        start = data.index(b"\n") + 1
        ((name, (links, digests)),) = graph_file.split_file(memoryview(data)[start:-CHECKSUM_BYTES]).items()
        parts = (name, change(bytes(links)), digests, b"")
        content = data[:start] + b"".join(struct.pack("<Q", len(part)) + part for part in parts)
        return framed(b"", content)

    return changed


DAMAGE: dict[str, Callable[[bytes], bytes | None]] = {
    "missing": lambda data: None,
    "empty": lambda data: b"",
    "truncated": lambda data: data[: len(data) // 2],
    "flipped bit": lambda data: data[:200] + bytes([data[200] ^ 1]) + data[201:],
    "short links": with_links(lambda links: links[:-4]),
    "link to nowhere": with_links(lambda links: links[:-4] + b"\xff" * 4),
    "too many levels": with_links(lambda links: links[:4] + b"\xff" * 4 + links[8:]),
    "no links": with_links(lambda links: b""),
    "links that go one way": with_links(lambda links: links + struct.pack("3I", 1, 1, 0)),
}


@pytest.mark.medium
@pytest.mark.parametrize("damage", DAMAGE)
def test_a_bad_file_is_replaced(tmp_path: Path, damage: str) -> None:
    database = Database(tmp_path)
    database.stop()
    data = DAMAGE[damage](database.file.read_bytes())
    database.file.unlink()
    if data is not None:
        database.file.write_bytes(data)
    assert database.restart() == 0
    assert database.restart() == COUNT


def test_links_for_another_metric_are_not_used(tmp_path: Path) -> None:
    database = Database(tmp_path)
    call(database.client, "FT.DROPINDEX i")
    call(database.client, CREATE % "IP")
    call(database.client, "SAVE")
    old = database.file.read_bytes()
    call(database.client, "FT.DROPINDEX i")
    call(database.client, "SAVE")
    assert not database.file.exists()
    call(database.client, CREATE % "L2")
    database.stop()
    database.file.write_bytes(old)
    assert database.restart() == 0


def test_a_save_succeeds_although_the_graphs_cannot_be_written(tmp_path: Path) -> None:
    database = Database(tmp_path)
    database.file.mkdir()
    assert call(database.client, "SAVE") == b"+OK\r\n"
    database.stop()
    assert database.restart() == 0
    assert sorted(each.name for each in tmp_path.iterdir()) == ["dump.rdb", "dump.rdb.graphs"]


@pytest.mark.parametrize("dimension", [128, 600])
def test_a_long_vector_is_stored_once_also_after_changes_and_a_start(tmp_path: Path, dimension: int) -> None:
    """A hash has the shorter vector in its pack, and the longer one in a table."""
    server = DiskServer(tmp_path, FaultyDisk()).load()
    client = server.connect()
    call(client, f"FT.CREATE i SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM {dimension} DISTANCE_METRIC COSINE")
    vectors = [vector(seed) * (dimension // 4) for seed in range(10)]
    for number, each in enumerate(vectors):
        client.call(b"HSET", b"d%d" % number, b"title", b"x" * number, b"v", each)
    call(client, "HSET d1 more 1")
    call(client, "HDEL d2 title")
    call(client, "HSET d3 v short")
    for _ in range(2):
        call(client, "INFO memory")  # makes the hashes flat that may be
        index = catalog_of(client.session.context).entries[b"i"].current_index
        assert index.vector_bytes == index.vectors[0].memory() > 0
        assert (index.vector_bytes < 9 * len(vectors[0])) == IS_NATIVE
        for number in (0, 1, 2, 9):
            key, query = b"d%d" % number, vectors[number]
            words = [b"FT.SEARCH", b"i", b"*=>[KNN 1 @v $q]", b"PARAMS", b"2", b"q", query, b"DIALECT", b"2"]
            assert key in client.call(*words, b"NOCONTENT")
            assert query in client.call(b"HGET", key, b"v")
            if IS_NATIVE:
                value = server.engine.keyspace.databases[0].table.peek(key)
                holder = value.lend(value.get(b"v")).obj
                unshared = object()  # whether the argument counts depends on the version of Python
                assert sys.getrefcount(holder) == sys.getrefcount(unshared) + 2  # the hash and the index
        assert server.persistence.stop(save=True)
        server = DiskServer(tmp_path, FaultyDisk()).load()
        client = server.connect()


def test_a_copy_takes_the_place_of_a_saved_node_that_is_gone(tmp_path: Path) -> None:
    database = Database(tmp_path)
    database.put(COUNT, 5)
    database.put(COUNT + 1, 5)
    database.delete(5)
    neighbours = len(database.field().graph.links(COUNT + 2)[0])
    call(database.client, "SAVE")
    old = database.file.read_bytes()
    database.delete(COUNT + 1)
    database.stop()
    database.file.write_bytes(old)
    assert database.restart() == COUNT
    graph = database.field().graph
    ((_, label),) = graph.search(vector(5), 1, -1, None)
    assert len(graph.links(label)[0]) == neighbours - 1 > 1
