"""Other programs read from an exported Parquet file what was stored, and `import` reads what pandas has meant."""

import io
import json
import subprocess
from random import Random

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from transfer.test_round_trips import check_round_trip

from system.environments import python_environment

MEMBERS = {
    "maker": ["Acme", 'The "Best"', "null", "12", ""],
    "price": [10, 12.5, 0],
    "share": [1, 1.0, 0.25, 1e-7, 1e22],
    "user": [2**62 + 1, -5],
    "hash": [2**64 - 1, 3],
    "sold": [True, False],
    "tags": [["a", "b"], [], ["c", None]],
    "sizes": [[1, 2.5], [3]],
    "seat": [{"city": "Oslo", "at": [10.75, 59]}, {"city": None, "at": []}],
}
NUMBERS = {
    "dose": ["0.00001", "1e-07", "0.5"],
    "price": ["19.90", "5.00"],
    "rain": ["10", "12.5"],
    "cost": ["3", "2.50", "1.0"],
    "n": ["-7", "9" * 18],
}
TEXTS = {"zip": ["007", "01067"], "version": ["3.10", "3.20"], "code": ["1e5", "+3", "0.1234567890123456789"]}


def drawn(random, columns, others):
    """Some records.  Each column has one of the lists `others` beside its values; `...` is a missing member."""
    values = {name: columns[name] + random.choice(others) for name in random.sample(list(columns), 4)}
    rows = [{"id": f"r{at}"} | {name: random.choice(each) for name, each in values.items()} for at in range(6)]
    return [{name: value for name, value in row.items() if value is not ...} for row in rows]


def exported_cases(desk, seed):
    """The content of files that `import` reads back exactly, each with the values of its columns."""
    random = Random(seed)
    documents, hashes = (
        drawn(random, MEMBERS, [[], [None], [...], [None, ...]]),
        drawn(random, NUMBERS | TEXTS, [[], [...]]),
    )
    as_numbers = [{name: json.loads(text) if name in NUMBERS else text for name, text in row.items()} for row in hashes]
    for stored, rows in ((map(json.dumps, documents), documents), (hashes, as_numbers)):
        check_round_trip(desk, "parquet", {f"r{at}": each for at, each in enumerate(stored)})
        columns = {name: [row.get(name) for row in rows] for name in set().union(*rows)}
        flat = {name: values for name, values in columns.items() if not {list, dict} & set(map(type, values))}
        yield (desk.folder / "out.parquet").read_bytes(), flat
        if flat != columns:
            before, content = desk.documents(), desk.export("out.parquet", "--nested", "--force")
            desk.client.flushall()
            assert desk.load(content) == 0 and desk.documents() == before
            yield content, columns


@pytest.mark.parametrize("seeds", [range(8), pytest.param(range(8, 150), marks=pytest.mark.nightly)], ids=str)
@pytest.mark.medium
def test_a_reader_of_parquet_gets_the_stored_values(desk, seeds):
    for seed in seeds:
        for content, columns in exported_cases(desk, seed):
            assert pq.ParquetFile(io.BytesIO(content)).read(list(columns)).to_pydict() == columns, seed


READ_WITH_PANDAS = """
import json, sys, pandas, pyarrow
for path in sys.argv[1:]:
    print(json.dumps(pyarrow.Table.from_pandas(pandas.read_parquet(path)).to_pydict()))
"""


@pytest.mark.nightly
@pytest.mark.external
def test_pandas_gets_the_stored_values(desk):
    """pandas has an environment of its own, since pyarrow behaves differently if it can import it."""
    wanted = {}
    for seed in range(40):
        for content, columns in exported_cases(desk, seed):
            (path := desk.folder / f"{len(wanted)}.parquet").write_bytes(content)
            wanted[path] = columns
    output = subprocess.check_output([python_environment("pandas") / "python", "-c", READ_WITH_PANDAS, *wanted])
    for read, columns in zip(map(json.loads, output.splitlines()), wanted.values(), strict=True):
        assert {name: read[name] for name in columns} == columns


def store(desk, *documents):
    for at, document in enumerate(documents, 1):
        desk.client.execute_command("JSON.SET", f"shop:{at}", "$", json.dumps(document))


def saved(table):
    pq.write_table(table, data := io.BytesIO())
    return data.getvalue()


def test_nulls_and_whole_prices_need_no_further_column(desk):
    store(desk, {"maker": "Acme", "price": 10}, {"maker": None, "price": 12.5})
    stored, content = desk.documents(), desk.export("out.parquet")
    read = pq.read_table(io.BytesIO(content)).to_pydict()
    assert read == {"maker": ["Acme", None], "price": [10, 12.5], "_as": ["json"] * 2}
    desk.client.flushall()
    assert desk.load(content) == 0 and desk.documents() == stored


def test_lists_and_objects_are_json(desk):
    store(desk, {"tags": ["a"], "seat": {"n": 1}, "to": "Ann"}, {"tags": None, "to": ["Bob"]})
    read = pq.read_table(io.BytesIO(desk.export("out.parquet"))).drop_columns("_as").to_pydict()
    assert read == {"tags": ['["a"]', "null"], "seat": ['{"n":1}', None], "to": ['"Ann"', '["Bob"]']}


def test_a_cell_that_was_changed_after_the_export_counts(desk):
    store(desk, {"size": 38}, {"size": 40}, {"size": "XL"})
    table = pq.read_table(io.BytesIO(desk.export("out.parquet")))
    assert table["size"].to_pylist() == ["38", "40", "XL"]
    desk.client.flushall()
    assert desk.load(saved(table.set_column(0, "size", [["38", "M", "XL"]]))) == 0
    assert desk.documents() == {"shop:1": {"size": 38}, "shop:2": {"size": "M"}, "shop:3": {"size": "XL"}}


@pytest.mark.parametrize(
    ("name", "numbers", "key", "label"),
    [
        ("id", (101, 103, 1), "102", {"id": "102"}),
        (None, (10, 0, -5), "2", {"index": "5"}),
        (None, (0, 2, 1), "2", {}),
        ("id", (101, 109, 1), "2", {}),
        ("id", (1, 3, 0), "2", {}),
    ],
)
def test_labels_in_the_metadata_of_pandas_are_a_column(desk, name, numbers, key, label):
    index = {"kind": "range", "name": name, **dict(zip(("start", "stop", "step"), numbers, strict=True))}
    about = json.dumps({"index_columns": [index], "columns": []})
    assert desk.load(saved(pa.table({"guest": ["Ann", "Bob"]}, metadata={"pandas": about}))) == 0
    assert desk.hashes()[f"shop:{key}"] == {"guest": "Bob", **label}


def test_periods_are_known_by_their_column_alone(desk):
    about = {"ARROW:extension:name": "pandas.period", "ARROW:extension:metadata": '{"freq": "M"}'}
    month = pa.field("month", pa.int64(), metadata=about)
    schema = pa.schema([month, ("span", pa.struct([month]))])
    assert desk.load(saved(pa.table([[672], [{"month": 673}]], schema=schema))) == 0
    assert desk.hashes()["shop:1"]["month"] == "2026-01" and "'span' contains periods" in desk.output


def test_periods_of_pandas_are_no_counts(desk):
    units = {"D": "1970-02-24", "M": "1974-07", "Q-DEC": "1983Q3", "Y-DEC": "2024", "h": "54"}
    about = {"index_columns": [], "columns": [{"field_name": each, "numpy_type": f"period[{each}]"} for each in units]}
    assert desk.load(saved(pa.table({each: [54] for each in units}, metadata={"pandas": json.dumps(about)}))) == 0
    assert desk.hashes() == {"shop:1": units} and "'h' has periods" in desk.output
