"""Values of module types are saved, loaded, copied, compared and measured like built-in types."""

import gc
import json
import tracemalloc

import pytest

from keyspace.saving import as_commands, load, saved
from miniredis.datatypes.limits import EncodingLimits
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_values import build_registry
from miniredis.formats.registry import TYPE_MODULE_2, SkippedValue
from miniredis.keyspace.snapshot import LOADED, SnapshotLoader
from miniredis.modules.api import server_of
from miniredis.modules.items import ItemReader, ItemWriter, read_item
from miniredis.modules.measuring import SHARE_NS
from miniredis.modules.value_codecs import ModuleCodec, module_type_id
from miniredis.modules.values import ModuleValue
from miniredis.persistence.checks.check_rdb import check_rdb
from modules.sample import Tally
from modules.servers import call, serving

SAMPLE = b"modules.sample"


@pytest.fixture
def served():
    return serving(SAMPLE)


def test_a_snapshot_with_module_values_loads_byte_by_byte(server, client):
    call(client, "TALLY.ADD k -5 named")
    data = saved(server)
    other, reader = serving(SAMPLE)
    loader = SnapshotLoader(other.engine.keyspace, False)
    for place in range(len(data)):
        loader.reader.feed(data[place : place + 1])
        state = loader.run(100)
    assert state == LOADED
    assert call(reader, "TALLY.GET k") == b"*3\r\n:-5\r\n$5\r\nnamed\r\n$3\r\n0.5\r\n"


def test_loading_without_the_module_names_the_missing_type(server, client):
    call(client, "TALLY.ADD k 1")
    data = saved(server)
    other, _ = serving()
    with pytest.raises(FormatError, match="tally-val"):
        load(other, data)


def test_dump_and_restore_copy_a_module_value(server, client):
    call(client, "TALLY.ADD k 5 x")
    payload = client.call(b"DUMP", b"k").split(b"\r\n", 1)[1][:-2]
    assert client.call(b"RESTORE", b"copy", b"0", payload) == b"+OK\r\n"
    digest = call(client, "DEBUG DIGEST-VALUE k")
    assert call(client, "DEBUG DIGEST-VALUE copy") == digest
    call(client, "TALLY.ADD copy 1")
    assert call(client, "DEBUG DIGEST-VALUE copy") != digest
    assert server.engine.keyspace.values.codec(Tally(1, b"")).type_name() == b"tally-val"


def test_a_copy_of_a_module_value_is_independent(client):
    call(client, "TALLY.ADD k 5")
    assert call(client, "COPY k twin") == b":1\r\n"
    call(client, "TALLY.ADD twin 1")
    assert call(client, "TALLY.GET k").startswith(b"*3\r\n:5\r\n")


def test_key_commands_describe_module_values(client):
    call(client, "TALLY.ADD k 5")
    assert call(client, "TYPE k") == b"+tally-val\r\n"
    assert call(client, "OBJECT ENCODING k") == b"$3\r\nraw\r\n"
    assert int(call(client, "MEMORY USAGE k")[1:]) > 64
    assert call(client, "SCAN 0 TYPE tally-val") == b"*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n"
    assert call(client, "UNLINK k") == b":1\r\n"


def test_maxmemory_includes_module_values():
    server, client = serving(SAMPLE, maxmemory=b"100mb")
    call(client, "TALLY.ADD k 5")
    with_it = server.engine.keyspace.keys_memory()
    call(client, "DEL k")
    assert server.engine.keyspace.keys_memory() < with_it


def compact(node: object) -> str:
    return json.dumps(node, separators=(",", ":"))


def allocated() -> int:
    gc.collect()  # empties Python's lists of free objects, which would hide what is freed
    traces = tracemalloc.take_snapshot().traces
    return sum([-(-each.size // 16) * 16 for each in traces if "tracemalloc" not in each.traceback[0].filename])


NUMBERS = " ".join(map(str, range(1000, 1400)))
#: Commands that create the key `#`, separated by `|`.
MEASURED = {
    "small integers": "JSON.SET # $ " + compact([1] * 900),
    "points": "JSON.SET # $ " + compact([[0.5, 1.5]] * 200),
    "texts with emoji": "JSON.SET # $ " + compact([{"text": "x" * 200 + "\U0001f600"}] * 70),
    "Bloom filter": "BF.MADD # " + NUMBERS[:700],
    "cuckoo filter": "CF.ADD # x",
    "count-min sketch": "CMS.INITBYDIM # 200 3",
    "empty top-k": "TOPK.RESERVE # 500",
    "t-digest": "TDIGEST.CREATE #|TDIGEST.ADD # " + NUMBERS,
    "compressed t-digest": f"TDIGEST.CREATE #|TDIGEST.ADD # {NUMBERS}|TDIGEST.QUANTILE # 0.5",
}


@pytest.mark.medium_after_first
@pytest.mark.parametrize("kind", MEASURED)
def test_a_value_of_a_built_in_module_counts_with_what_it_allocates(kind: str):
    server, client = serving()
    commands = [command.replace("#", f"k{n}") for n in range(21) for command in MEASURED[kind].split("|")]
    first = len(commands) // 21
    for command in commands[:first]:
        assert not call(client, command).startswith(b"-")
    before = server.engine.keyspace.keys_memory()
    gc.collect()  # free objects would be used again without being traced
    tracemalloc.start()
    for command in commands[first:]:
        call(client, command)
    counted = server.engine.keyspace.keys_memory() - before
    with_values = allocated()
    for number in range(1, 21):
        server.engine.keyspace.databases[0].table.discard(b"k%d" % number)
    freed = with_values - allocated()
    tracemalloc.stop()
    assert counted == pytest.approx(freed, rel=0.2)


def test_an_object_that_loses_most_of_its_names_gives_their_room_back():
    _, client = serving()
    call(client, "JSON.SET k $ " + compact(dict.fromkeys(map(str, range(3000)), 1)))
    document = client.session.context.db.lookup_write(b"k")
    document.unpack()
    tree = document.tree
    before = tree.__sizeof__()
    call(client, "JSON.MERGE k $ " + compact(dict.fromkeys(map(str, range(2600)))))
    assert tree.__sizeof__() < before / 3 and list(tree) == list(map(str, range(2600, 3000)))


@pytest.mark.parametrize(("shares", "calls"), [(0, 100), (48, 4)])
def test_a_slow_memory_method_is_called_seldom(shares, calls, monkeypatch, server, client):
    seen: list[int] = []

    def memory(tally: Tally) -> int:
        seen.append(tally.count)
        server.clock.moved_s += shares * SHARE_NS / 1e9 + 1e-6
        return 1000 * tally.count

    monkeypatch.setattr(Tally, "memory", memory)
    for _ in range(99):
        call(client, "TALLY.ADD k 1")
        counted = server.engine.keyspace.keys_memory()
        assert 1000 * seen[-1] < counted < 1000 * seen[-1] + 1000
    call(client, "TALLY.GET k")
    server.engine.keyspace.keys_memory()
    assert len(seen) == calls


def test_a_method_flat_of_a_users_type_is_not_taken_for_the_servers(monkeypatch, server, client):
    server.engine.keyspace.values.forms.add({255: lambda flat: None}, {})
    monkeypatch.setattr(Tally, "flat", lambda tally: b"\xff")
    call(client, "TALLY.ADD k 5")
    server.engine.keyspace.keys_memory()
    assert call(client, "TALLY.ADD k 1") == b":6\r\n"


def test_a_rewritten_append_only_file_restores_module_values(server, client):
    call(client, "TALLY.ADD k 5 x")
    values = server.engine.keyspace.values
    value = server.engine.keyspace.databases[0].peek(b"k")
    commands = as_commands(values.codec(value), b"k", value)
    other, reader = serving(SAMPLE)
    assert [reader.call(*argv) for argv in commands] == [b"+OK\r\n"]
    assert call(reader, "TALLY.GET k") == call(client, "TALLY.GET k")


class Own(Tally):
    """A type that defines its own replay and digest."""

    TYPE = "own-tally"

    def replay(self, key: bytes) -> list[list[bytes]]:
        return [[b"TALLY.ADD", key, b"%d" % self.count]]

    def digest_parts(self) -> list[bytes]:
        return [b"%d" % self.count]


def test_a_type_can_define_its_replay_and_digest():
    server, _ = serving()
    codec = ModuleCodec(Own, 3, server.engine.keyspace.values)
    assert as_commands(codec, b"k", Own(4, b"")) == [[b"TALLY.ADD", b"k", b"4"]]
    assert codec.digest(Own(4, b"a"), 0) == codec.digest(Own(4, b"b"), 0) != codec.digest(Own(5, b"a"), 0)
    assert codec.free_effort(Own(4, b"")) == 1 and codec.codes() == [TYPE_MODULE_2] and codec.digest_number() == 5


def test_an_older_encoding_of_a_type_is_loaded(server):
    codec = ModuleCodec(Tally, 2, server.engine.keyspace.values)
    sink = RdbSink()
    codec.save(Tally(9, b"old", 0.25), sink)
    loader = server.engine.keyspace.values.loader(TYPE_MODULE_2, 10)
    source = RdbSource(sink.take())
    assert loader.advance(source, 100)
    value = loader.value
    assert isinstance(value, Tally) and (value.count, value.share) == (9, 0.5)


def test_a_value_that_cannot_be_saved_affects_no_other(server, client):
    call(client, "TALLY.ADD k 1 unsaveable")
    assert call(client, "DUMP k") == b"-ERR internal error\r\n"
    assert call(client, "TALLY.GET k").startswith(b"*3\r\n:1\r\n")
    assert any("this one cannot be saved" in text for _, text in server.logged)


class Broken(Tally):
    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> ModuleValue:
        if encoding == 2:
            raise KeyError("a defect")
        return Tally(1, b"")


@pytest.mark.parametrize(("encoding", "reason"), [(2, "cannot load its value"), (3, "loaded something else")])
def test_an_exception_in_load_is_reported_as_corrupt_data(encoding: int, reason: str):
    server, _ = serving()
    sink = RdbSink()
    ItemWriter().write(sink)
    loader = ModuleCodec(Broken, encoding, server.engine.keyspace.values).load(TYPE_MODULE_2, 10)
    with pytest.raises(FormatError, match=reason):
        loader.advance(RdbSource(sink.take()), 10)


def test_huge_values_load_in_slices():
    server, _ = serving()
    items = ItemWriter()
    Tally(1, b"n").save(items)
    sink = RdbSink()
    items.write(sink)
    loader = ModuleCodec(Tally, 3, server.engine.keyspace.values).load(TYPE_MODULE_2, 10)
    source = RdbSource(sink.take())
    assert [loader.advance(source, 2) for _ in range(3)] == [False, False, True]


def test_saved_items_have_the_right_type_and_range():
    items = ItemWriter()
    for wrong in (1 << 63, -(1 << 63) - 1):
        with pytest.raises(ValueError, match="64 bits"):
            items.number(wrong)
    with pytest.raises(ValueError, match="without a sign"):
        items.unsigned(-1)
    items.unsigned(9)
    with pytest.raises(FormatError, match="another kind"):
        ItemReader(items.items).string()
    with pytest.raises(FormatError, match="counts more"):
        ItemReader(items.items).count()
    with pytest.raises(FormatError, match="ends early"):
        ItemReader([]).number()
    # A four-byte float, which other servers may write, is skipped; an unknown item is an error.
    assert read_item(RdbSource(b"\x03\0\0\xc0\x3f")) == (3, 1.5)
    with pytest.raises(FormatError, match="unknown kind"):
        read_item(RdbSource(b"\x09"))
    with pytest.raises(IncompleteError):
        read_item(RdbSource(b"\x05\x05ab"))


def test_a_type_must_implement_save_and_load():
    with pytest.raises(NotImplementedError):
        ModuleValue().save(ItemWriter())
    with pytest.raises(NotImplementedError):
        ModuleValue.load(ItemReader([]), 1)


def test_an_rdb_file_can_be_checked_without_the_module(tmp_path, server, client):
    call(client, "TALLY.ADD k 1")
    call(client, "SET s v")
    file = tmp_path / "dump.rdb"
    file.write_bytes(saved(server))
    report = check_rdb(str(file))
    assert report.by_type == {"tally-val": 1, "string": 1}


def test_a_module_value_can_be_skipped_in_pieces():
    items = ItemWriter()
    Tally(1, b"n").save(items)
    sink = RdbSink()
    sink.write_length(module_type_id("tally-val", 9))
    items.write(sink)
    data = sink.take()
    registry = build_registry(EncodingLimits())
    registry.passes_over_modules = True
    loader = registry.loader(TYPE_MODULE_2, 10)
    source = RdbSource()
    for place in range(len(data)):
        source.feed(data[place : place + 1])
        source.refill()
        try:
            done = loader.advance(source, 1)
            done = done or loader.advance(source, 1)
        except IncompleteError:
            continue
    assert done and isinstance(loader.value, SkippedValue) and loader.value.type_name == "tally-val"


def test_memory_that_a_module_reports_counts_toward_maxmemory_until_it_is_unloaded(client):
    module = server_of(client.session.context, "tally")
    call(client, "CONFIG SET maxmemory 1mb")
    module.report_memory(lambda: 600_000)
    module.report_memory(lambda: 700_000)
    assert call(client, "SET k v") == b"+OK\r\n"
    module.report_memory(lambda: 2_000_000)
    assert call(client, "SET k v").startswith(b"-OOM ")
    module.end()
    assert call(client, "SET k v") == b"+OK\r\n"


def test_eviction_stops_as_soon_as_the_reported_memory_has_fallen(client):
    module = server_of(client.session.context, "tally")
    call(client, "DEBUG POPULATE 20")
    evicted: list[bytes] = []
    module.on_event(lambda db, kind, event, key: evicted.append(key))
    module.report_memory(lambda: 100_000 * (20 - len(evicted)))
    call(client, "CONFIG SET maxmemory 1050000 maxmemory-policy allkeys-random")
    assert call(client, "DBSIZE") == b":10\r\n"


def test_a_report_of_memory_that_fails_is_logged_once(server, client):
    server_of(client.session.context, "tally").report_memory(lambda: 1 // 0)
    call(client, "CONFIG SET maxmemory 1mb")
    assert call(client, "SET k v") == call(client, "SET k w") == b"+OK\r\n"
    assert sum("ZeroDivisionError" in text for _, text in server.logged) == 1
