"""Values and index definitions load in every encoding version that Redis's modules have written."""

from pathlib import Path

import pytest

from formats.payloads import sealed
from miniredis.formats.module_items import MODULE_DOUBLE, MODULE_STRING, MODULE_UNSIGNED, write_module_items
from miniredis.formats.rdb_file import RdbWriter
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.registry import TYPE_MODULE_2
from miniredis.modules.search.ft.rdb import LANGUAGES
from miniredis.modules.value_codecs import module_type_id
from miniredis.persistence.loading import LoadError
from miniredis.testing.memory import MemoryClient
from modules.servers import call, serving
from persistence.harness import DiskServer

NONE = (1 << 64) - 1


def items_of(*values: object) -> list[tuple[int, object]]:
    kinds = {int: MODULE_UNSIGNED, float: MODULE_DOUBLE, bytes: MODULE_STRING}
    return [(kinds[type(value)], value) for value in values]


def encoded(name: str, encoding: int, *values: object) -> bytes:
    sink = RdbSink(False)
    sink.write_length(module_type_id(name, encoding))
    write_module_items(items_of(*values), sink)
    return sink.take()


def payload(name: str, encoding: int, *values: object) -> bytes:
    return sealed(bytes([TYPE_MODULE_2]) + encoded(name, encoding, *values), 9)


def restored(name: str, encoding: int, *values: object) -> MemoryClient:
    client = serving()[1]
    assert client.call(b"RESTORE", b"k", b"0", payload(name, encoding, *values)) == b"+OK\r\n"
    return client


# -- values

#: {"a": [-2, 1.5, true, false, null], "é\"": {}, "s": "["} in RedisJSON 1.
OLD_DOCUMENT = (32, 3, 128, b"a", 64, 5, 8, NONE - 1, 4, 1.5, 16, b"1", 16, b"0", 1, 128, 'é"'.encode(), 32, 0)
OLD_DOCUMENT += (128, b"s", 2, b"[")


def test_documents_of_redisjson_1_load() -> None:
    text = '{"a":[-2,1.5,true,false,null],"é\\"":{},"s":"["}'.encode()
    assert text in call(restored("ReJSON-RL", 0, *OLD_DOCUMENT), "JSON.GET k")


@pytest.mark.parametrize(
    "values", [(3,), (32, 1, 8, 1), (64, 2, 1), (4, float("nan")), (2, b"\xff"), (*(64, 1) * 5000, 1)], ids=len
)
def test_damaged_documents_of_redisjson_1_are_refused(values: tuple[object, ...]) -> None:
    assert serving()[1].call(b"RESTORE", b"k", b"0", payload("ReJSON-RL", 0, *values)) == b"-ERR Bad data format\r\n"


def old_series(encoding: int) -> list[object]:
    """Two samples, a label, and rules with the aggregators sum, first, min, avg and std.p."""
    values: list[object] = [b"k", 0, 4 if encoding < 2 else 61]
    values += [[], [1], [1, 20, 2.0, 2, 0]][encoding]
    values += [1, b"a", b"b", 5]
    for number, state in ((3, [3.0]), (6, [1.0]), (1, [2.0, 1.0, b"\0"]), (4, [3.0, 2.0]), (9, [3.0, 5.0, 2])):
        values += [b"target%d" % number, 100, number, 0, *state]
    if encoding < 2:
        return [*values, 2, 10, 1.0, 20, 2.0]
    samples = b"".join([b"\x0a" + bytes(7), bytes(6) + b"\xf0\x3f", b"\x14" + bytes(7), bytes(7) + b"\x40"])
    return [*values, 1, 10, 2, 64, samples + bytes(32)]


@pytest.mark.parametrize("encoding", [0, 1, 2])
def test_series_of_redistimeseries_before_1_6_load(encoding: int) -> None:
    client = restored("TSDB-TYPE", encoding, *old_series(encoding))
    assert call(client, "TS.ADD k 30 3") == b":30\r\n"
    assert call(client, "TS.RANGE k - +") == b"*3\r\n" + b"".join(b"*2\r\n:%d0\r\n+%d\r\n" % (n, n) for n in (1, 2, 3))
    assert call(client, "TS.QUERYINDEX a=b") == b"*1\r\n$1\r\nk\r\n"
    assert b"+chunkSize\r\n:64\r\n" in call(client, "TS.INFO k")


@pytest.mark.parametrize(("encoding", "more"), [(0, ()), (1, (b"\0",)), (2, (b"\0", 0))])
def test_suggestions_load_in_all_versions(encoding: int, more: tuple[object, ...]) -> None:
    client = restored("trietype0", encoding, 2, b"one\0", 1.0, *more, b"only\0", 9.0, *more)
    assert call(client, "FT.SUGGET k on") == b"*2\r\n$4\r\nonly\r\n$3\r\none\r\n"


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("ReJSON-RL", "the type ReJSON-RL is saved in version 9; the known versions are 0, 2, 3"),
        ("other-one", "no module has the value type other-one"),
    ],
)
def test_a_value_that_cannot_load_is_refused_with_the_reason(tmp_path: Path, name: str, reason: str) -> None:
    value = bytes([TYPE_MODULE_2]) + b"\x01k" + encoded(name, 9)
    (tmp_path / "dump.rdb").write_bytes(b"REDIS0009" + value + b"\xff" + bytes(8))
    with pytest.raises(LoadError, match=reason):
        DiskServer(tmp_path).load()


# -- indexes


def saved_index(encoding: int, *fields: list[object], language: int = 0, seconds: int = 0) -> list[object]:
    """An index i; each field is its name, its type, and the items of that type."""
    values: list[object] = [1, b"i\0", 0x53 | (0x200 if seconds else 0), len(fields)]
    for name, kind, *rest in fields:
        values += [name, *[0] * (encoding >= 18), kind, 0, NONE, *rest]
    values += [b"HASH\0", 1, b"\0", 0, 0, 0, 0, 1.0, language, *[0] * (encoding >= 24)]
    return [*values, seconds * (1 if encoding == 17 else 1000) or NONE, 0]


def loaded(folder: Path, encoding: int, values: list[object], version: bytes = b"7.2.0") -> DiskServer:
    server = DiskServer(folder)
    writer = RdbWriter(server.engine.keyspace.values)
    writer.aux(b"redis-ver", version)
    writer.module_data("ft_index0", encoding, True, items_of(*values))
    (folder / "dump.rdb").write_bytes(writer.take() + b"\xff" + bytes(8))
    return server.load()


def definition_in(server: DiskServer) -> bytes:
    return b" ".join(server.engine.keyspace.values.module_aux["ft_index0"].commands()[0])


TEXT: list[object] = [b"t\0", 1, 0, 2.0]
#: Version -> the items of a FLAT field and of an HNSW field with M 5, EF_CONSTRUCTION 6 and EF_RUNTIME 7.
VECTORS: dict[int, tuple[list[object], list[object]]] = {
    19: ([0, 0, 2, 1, 9, 9], [1, 0, 2, 1, 9, 5, 6, 7]),
    20: ([8, 0, 0, 2, 1, 9, 9], [8, 1, 0, 2, 1, 9, 5, 6, 7]),
    21: ([8, 0, 0, 2, 1, 0, 9, 9], [8, 1, 0, 2, 1, 0, 9, 5, 6, 7]),
    **dict.fromkeys((22, 23, 24), ([8, 0, 0, 2, 1, 0, 9, 9], [8, 2, 1, 0, 0, 2, 1, 0, 9, 5, 6, 7])),
    **dict.fromkeys((25, 26), ([8, 0, 0, 2, 1, 0], [8, 2, 1, 0, 0, 2, 1, 0, 5, 6, 7, 0.01])),
    27: ([8, 0, 0, 2, 1, 0], [8, 2, 1, 0, 0, 2, 1, 0, 5, 6, 7, 0.01, 1]),
    **dict.fromkeys((28, 29), ([8, 0, 0, 2, 1, 0], [8, 2, 1, 0, 0, 2, 1, 0, 5, 6, 7, 0.01, 0, 0, 1])),
}


@pytest.mark.parametrize("encoding", range(17, 30))
def test_indexes_load_in_all_versions(tmp_path: Path, encoding: int) -> None:
    fields: list[list[object]] = [TEXT, [b"g\0", 8, 0, b";"]]
    wanted = b"TEMPORARY 50 SCHEMA t AS t TEXT WEIGHT 2.0 g AS g TAG SEPARATOR ;"
    if encoding >= 19:
        fields += [[b"f\0", 16, *VECTORS[encoding][0]], [b"h\0", 16, *VECTORS[encoding][1]]]
        wanted += b" f AS f VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC IP h AS h VECTOR HNSW 14 TYPE FLOAT32"
        wanted += b" DIM 2 DISTANCE_METRIC IP M 5 EF_CONSTRUCTION 6 EF_RUNTIME 7 EPSILON 0.01"
    if encoding >= 22:
        fields.append([b"s\0", 32, *[0] * (encoding >= 23)])
        wanted += b" s AS s GEOSHAPE FLAT"
    assert definition_in(loaded(tmp_path, encoding, saved_index(encoding, *fields, seconds=50))).endswith(wanted)


@pytest.mark.parametrize("threshold", [0, 5, 102_400])
def test_sq8_of_redis_8_12_is_loaded_shown_and_saved_again(tmp_path: Path, threshold: int) -> None:
    server = loaded(tmp_path, 28, saved_index(28, [b"h\0", 16, *VECTORS[28][1][:-3], 1, threshold, 1]))
    definition = definition_in(server)
    create = server.engine.keyspace.values.module_aux["ft_index0"].commands()[0]
    assert definition.endswith(b" COMPRESSION SQ8 TRAINING_THRESHOLD %d" % threshold)
    client = server.connect()
    assert b"+compression\r\n+SQ8\r\n+training_threshold\r\n:%d\r\n" % threshold in call(client, "FT.INFO i")
    call(client, "FT.DROPINDEX i")
    assert client.call(*create) == b"+OK\r\n"
    call(client, "SAVE")
    assert definition_in(DiskServer(tmp_path).load()) == definition


def test_a_vamana_field_of_redis_8_loads(tmp_path: Path) -> None:
    field = [b"v\0", 16, 16, 2, 3, 2048, 0, 4, 0, 0, 0x10804, 40, 250, 2, 20, 0.5]
    assert definition_in(loaded(tmp_path, 25, saved_index(25, field))).endswith(
        b"GRAPH_MAX_DEGREE 40 CONSTRUCTION_WINDOW_SIZE 250 SEARCH_WINDOW_SIZE 20 TRAINING_THRESHOLD 2048 REDUCE 2 "
        b"EPSILON 0.5 COMPRESSION LeanVec4x8"
    )


@pytest.mark.parametrize(
    ("encoding", "version", "number", "language"),
    [
        (23, b"7.4.0", 22, b"spanish"),
        (25, b"8.10.0", 22, b"spanish"),
        (23, b"8.10.0", 22, b"serbian"),
        (23, b"8.10.0", 23, b"spanish"),
        (23, b"8.10.0", 2, b"armenian"),
        (23, b"8.10.0", 15, b"italian"),
        (23, b"8.10.0", 28, b"chinese"),
    ],
)
def test_languages_are_read_by_the_numbers_of_the_server_that_saved_them(
    tmp_path: Path, encoding: int, version: bytes, number: int, language: bytes
) -> None:
    server = loaded(tmp_path, encoding, saved_index(encoding, TEXT, language=number), version)
    assert b"LANGUAGE " + language in definition_in(server)


def test_every_language_survives_a_restart(tmp_path: Path) -> None:
    server = DiskServer(tmp_path).load()
    client = server.connect()
    for language in LANGUAGES[1:]:
        client.call(b"FT.CREATE", language, b"LANGUAGE", language, b"SCHEMA", b"n", b"NUMERIC")
    call(client, "SAVE")
    commands = [
        each.engine.keyspace.values.module_aux["ft_index0"].commands() for each in (server, DiskServer(tmp_path).load())
    ]
    assert commands[0] == commands[1]


@pytest.mark.parametrize(
    ("encoding", "values", "reason"),
    [
        (16, saved_index(17, TEXT), "saved in version 16; the known versions are 17 to 29"),
        (30, saved_index(29, TEXT), "saved in version 30"),
        (28, saved_index(28, [b"h\0", 16, *VECTORS[28][1][:-3], 2, 0, 1]), "no compression with the number 2"),
        (23, saved_index(23, TEXT, TEXT), "the index 'i' cannot be loaded: Duplicate field in schema - t"),
        (23, saved_index(23, TEXT, language=99), "no language with the number 99"),
        (23, saved_index(23, [b"g\0", 8, 0, b""]), "the separator of a tag field"),
        (23, saved_index(23, [b"v\0", 16, 8, 0, 0, NONE, 0, 0, 9, 9]), "DIM of a vector field must be between"),
        (23, [2, *saved_index(23, TEXT)[1:] * 2], "is there twice"),
    ],
)
def test_an_index_that_cannot_load_is_refused_with_the_reason(
    tmp_path: Path, encoding: int, values: list[object], reason: str
) -> None:
    with pytest.raises(LoadError, match=reason):
        loaded(tmp_path, encoding, values)
