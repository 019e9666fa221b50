"""In every format and beside any other column, a typed cell keeps its value, and so does a text with two readings."""

import csv
import io
import json
import random
from functools import partial

import openpyxl
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

#: Each makes three cells from a number between 1 and 9.
TEXTS = [
    lambda n: [f"{n}.10", f"{n}.9", f"{n}.1"],
    lambda n: [f"{n}.2", f"{n}.20", "4"],
    lambda n: [f"00{n}", "12", "N/A"],
    lambda n: [f"+49{n}0", "+1555", "+3"],
    lambda n: [f"10.100.200.12{n}", "192.168.100.101", "-"],
    lambda n: [f"10{n},102,103", "204", "5"],
    lambda n: [f"(199{n})", "2004", "2019-"],
    lambda n: [f"{n}E3", "5", "6"],
    lambda n: [f"{n}/2", f"0{n}.02.2026", "1:30"],
    lambda n: [f"${n}", "5 €", "6"],
    lambda n: [str(n), "7", "on request"],
]
NUMBERS = [lambda n: [n + 0.125, 4, 100.375], lambda n: [n + 0.5, -2.25, 1e-7], lambda n: [n * 1000, 0, 1234]]
#: Columns that tempt a guess about the others, and what they are in a table.
NEIGHBOURS = [
    (["1.049,00", "19,90", "3"], [1049, 19.9, 3]),
    (["1,049.00", "19.90", "3"], [1049, 19.9, 3]),
    (["3.5", "4.25", "1"], [3.5, 4.25, 1]),
]


def rows_of(columns):
    return [list(columns), *zip(*columns.values(), strict=True)]


def records_of(columns):
    return [dict(zip(columns, row, strict=True)) for row in rows_of(columns)[1:]]


def delimited(columns, **dialect):
    csv.writer(text := io.StringIO(), **dialect).writerows(rows_of(columns))
    return text.getvalue()


def xlsx(columns):
    book = openpyxl.Workbook()
    for row in rows_of(columns):
        book.active.append(row)
    book.save(data := io.BytesIO())
    return data.getvalue()


def parquet(columns):
    pq.write_table(pa.table(columns), data := io.BytesIO())
    return data.getvalue()


UNTYPED = {
    "csv": delimited,
    "semicolons": partial(delimited, delimiter=";"),
    "tsv": partial(delimited, delimiter="\t"),
    "R": partial(delimited, delimiter=" ", quoting=csv.QUOTE_NONNUMERIC),
}
TYPED = {
    "parquet": parquet,
    "json": lambda columns: json.dumps(records_of(columns)),
    "jsonl": lambda columns: "\n".join(map(json.dumps, records_of(columns))),
    "pandas": lambda columns: json.dumps({name: dict(enumerate(cells)) for name, cells in columns.items()}),
}
WRITERS = {**UNTYPED, "xlsx": xlsx, **TYPED}


@pytest.mark.parametrize("form", WRITERS)
@pytest.mark.parametrize(
    "seeds", [range(3), pytest.param(range(3, 60), marks=pytest.mark.nightly)], ids=["few", "many"]
)
def test_values_arrive_unchanged(desk, form, seeds, count):
    for seed in seeds:
        chance = random.Random(f"{form} {seed}")
        neighbour, as_numbers = NEIGHBOURS[seed % 3]
        has_commas = seed % 3 == 0
        makers = {f"text{at}": make for at, make in enumerate(chance.sample(TEXTS, 6))}
        words = ["--as", chance.choice(["hash", "json"])]
        if not has_commas or form in TYPED:
            makers["choices"] = lambda n: [f"{n},{n + 1}", "3", "2,10"]
        if form not in UNTYPED:
            makers |= {f"number{at}": make for at, make in enumerate(NUMBERS)}
            words += chance.choice([[], ["--type", "number0=number"]])
            words += chance.choice([[], ["--decimal", "comma" if has_commas else "point"]])
        columns = {name: chance.sample(make(chance.randint(1, 9)), 3) for name, make in makers.items()}
        desk.client.flushall()
        assert desk.load(WRITERS[form](columns | {"price": neighbour}), *words) == 0, (seed, desk.output)
        stored = desk.hashes() if "hash" in words else desk.documents()
        for name, cells in (columns | {"price": neighbour if form in TYPED else as_numbers}).items():
            found = [stored[f"shop:{at}"].get(name) for at in (1, 2, 3)]
            if "hash" in words and not isinstance(cells[0], str):
                found = [*map(float, found)]
            assert found == cells, (seed, desk.output)
    count("seeds", len(seeds))
