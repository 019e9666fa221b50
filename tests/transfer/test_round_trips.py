"""Export, then import without options, gives the same data, in each format."""

import json
import os
import struct

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from miniredis.transfer import exporting

FORMATS = ["csv", "tsv", "jsonl", "json", "xlsx", "parquet"]
TABLES = {"csv", "tsv", "xlsx"}
#: What import would tidy, convert or skip in a file from elsewhere.
DELICATE = [
    *(
        "",
        " a ",
        "\t",
        "a\rb",
        "a\r\nb",
        "\n",
        "\0",
        "\ufeffa",
        "a\x1a",
        '"',
        '\\"',
        "'",
        "a,b",
        "a;b",
        "a|b",
        "#",
        "{",
    ),
    *("=1+1", "'=1", '="7"', "-5", "+49", "@a", "_x000D_", "<a>", "sep=;", "PAR1", '{"a": 1}', "[1, 2]", "é"),
    *("1", "2", "007", "-0", "1.50", "0.5", "1e5", "1,5", "1,234", "1.234", "$5", "(7.00)", "9" * 20, "N/A", "True"),
    *("total", "id", "ID", "key", "a", "b"),
]
TEXTS = st.sampled_from(DELICATE) | st.text(max_size=3).filter(lambda text: text != "_as")  # a reserved name
PLAIN = st.sampled_from(["a", "b", "1", "2", "id"])
NAMES = (PLAIN | TEXTS).filter(bool)
HASHES = st.dictionaries(NAMES, PLAIN | TEXTS, min_size=1, max_size=3)
LEAVES = st.none() | st.booleans() | st.integers(-(2**63), 2**63 - 1) | st.floats(-1e300, 1e300) | TEXTS
VALUES = st.recursive(LEAVES, lambda inner: st.lists(inner, max_size=2) | st.dictionaries(TEXTS, inner), max_leaves=4)
DOCUMENTS = st.dictionaries(PLAIN | TEXTS, VALUES, max_size=3).map(json.dumps)


def under_keys(records):
    numbered = st.lists(records, min_size=1, max_size=3).map(lambda each: {str(n): r for n, r in enumerate(each, 1)})
    return numbered | st.dictionaries(NAMES, records, min_size=1, max_size=3)


def content(desk):
    client = desk.client
    return {
        key: client.hgetall(key)
        if client.type(key) == "hash"
        else json.dumps(json.loads(client.execute_command("JSON.GET", key)), sort_keys=True)
        for key in client.scan_iter()
    }


def check_round_trip(desk, form, records):
    desk.client.flushall()
    for name, record in records.items():
        if isinstance(record, dict):
            desk.client.hset(f"shop:{name}", mapping=record)
        else:
            desk.client.execute_command("JSON.SET", f"shop:{name}", "$", record)
    expected = content(desk)
    written = desk.export(f"out.{form}", "--force")
    if form in TABLES:
        assert ("looks like a missing one" in desk.output) == any("" in each.values() for each in records.values())
        filled = {key: {name: value for name, value in each.items() if value} for key, each in expected.items()}
        expected = {key: each for key, each in filled.items() if each}
    desk.client.flushall()
    assert desk.load(written, name="shop") == int(len(expected) < len(records)), (written, desk.output)
    assert content(desk) == expected, written


def round_trips(examples):
    @pytest.mark.parametrize("form", FORMATS)
    @settings(max_examples=examples, suppress_health_check=list(HealthCheck))
    @given(data=st.data())
    def test(desk, form, data):
        check_round_trip(desk, form, data.draw(under_keys(HASHES if form in TABLES else HASHES | DOCUMENTS)))

    return test


test_export_then_import_gives_the_same_records = pytest.mark.slow(round_trips(10))
test_export_then_import_gives_the_same_records_in_many_cases = pytest.mark.nightly(round_trips(200))


@pytest.mark.medium_after_first
@pytest.mark.parametrize("form", ["csv", "xlsx"])
@pytest.mark.parametrize(
    "records",
    [
        {"a": {"n": "1"}, "total": {"n": "2"}},
        {"1": {"name": "a", "n": "1"}, "2": {"name": "total", "n": "2"}},
        {"1": {"name": "a"}, "2": {"name": "name"}},
        {"shop:1": {"n": "1"}},
        {"1": {"2025": "1", "7": "2"}},
        {"1": {"id": "1", "a": " x ", "b": "x\ry", "c": "True", "d": "1,5"}},
        {"1": {"a;b": "1;2"}, "2": {"a;b": "3;4"}},
    ],
)
def test_a_table_keeps_what_import_would_skip_or_tidy(desk, form, records):
    check_round_trip(desk, form, records)


def test_export_says_that_a_table_does_not_keep_documents(desk):
    desk.client.execute_command("JSON.SET", "shop:1", "$", '{"a": {"b": 1}, "c": [true], "d": null}')
    assert desk.export("out.csv") == b"a.b,c\r\n1,[true]\r\n"
    assert "a JSON document becomes a row of texts" in desk.output


@pytest.mark.medium_after_first
@pytest.mark.parametrize("form", ["csv", "jsonl.bz2", "parquet"])
@pytest.mark.parametrize(
    ("vector_type", "blob"),
    [
        ("FLOAT32", struct.pack("<2f", 1 / 3, 3.4028235e38)),
        ("FLOAT64", struct.pack("<2d", 1 / 3, 1e-300)),
        ("FLOAT16", struct.pack("<2e", 1 / 3, 65504)),
        ("BFLOAT16", b"\xab\x3e\x80\xbf"),
        ("INT8", b"\x80\x7f"),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_vectors_return_with_the_same_bytes_into_their_index(desk, form, vector_type, blob):
    schema = f"v VECTOR FLAT 6 TYPE {vector_type} DIM 2 DISTANCE_METRIC L2"
    desk.client.execute_command(*f"FT.CREATE shop PREFIX 1 shop: SCHEMA {schema}".split())
    desk.raw.hset("shop:a", "v", blob)
    written = desk.export(f"out.{form}")
    desk.client.delete("shop:a")
    assert desk.load(written) == 0, desk.output
    assert desk.raw.hget("shop:a", "v") == blob


def test_an_export_writes_through_a_link_and_into_a_pipe(desk):
    desk.load("id,name\n1,ann\n")
    (desk.folder / "link.csv").symlink_to("real.csv")
    text = desk.export("link.csv")
    assert (desk.folder / "link.csv").is_symlink() and b"ann" in text
    (real := desk.folder / "real.csv").chmod(0o600)
    owner = (65534, 65534) if os.getuid() == 0 else (os.getuid(), max(os.getgid(), *os.getgroups(), 0))
    os.chown(real, *owner)
    assert desk.run(exporting, "link.csv", "--prefix", "shop:", "--force") == 0
    assert (real.stat().st_mode & 0o777, real.stat().st_uid, real.stat().st_gid) == (0o600, *owner)
    os.mkfifo(pipe := desk.folder / "pipe.csv")
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        assert desk.run(exporting, "pipe.csv", "--prefix", "shop:", "--force") == 0
        assert (pipe.is_fifo(), reader.read()) == (True, text)


def test_a_new_export_is_private(desk):
    desk.load("id,name\n1,ann\n")
    desk.export("new.csv")
    assert (desk.folder / "new.csv").stat().st_mode & 0o777 == 0o600
