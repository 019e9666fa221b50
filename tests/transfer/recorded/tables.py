"""Generated tables whose meaning is known, and what `miniredis import --index` makes of them.

As a program it prints tables.jsonl; see test_recorded.py.
"""

import csv
import io
import json
import re
import tempfile
from binascii import crc32
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import NamedTuple

import openpyxl
import redis

from miniredis.testing import MiniRedis
from transfer.recorded.transfers import run_program

COUNT = 360


class Column(NamedTuple):
    name: str
    #: "number", "list", "prose", or "text" for a value that is searched as a whole.
    meaning: str
    #: The possible cells, with `|` between them.  `=` parts a number from its value, and prose from a word to search.
    cells: str
    #: Whether the cells may mean something else, so that a message with an option is enough.
    is_ambiguous: bool = False


COLUMNS = [
    Column("name", "text", "Ann Lee|Zoë Adams|Bob O'Neil|Cy Young|Di Wu|Émile Roy|Will"),
    Column("guest", "text", "Ann|Bob|Cy|Di|Ed"),
    Column("title", "text", "It|Blue Monday|The Long Walk|Up|Night Train|Heat|Old Boy"),
    Column("town", "text", "Oslo|Rome|Bern|Graz|Łódź"),
    Column("drink", "text", "tea|milk|water|"),
    Column("place", "text", "Portland, OR|Austin, TX"),
    Column("Order No", "text", "A17|A18|B2|C305|D44"),
    Column("email", "text", "ann@example.com|bob@example.org|cy.young@example.com"),
    Column("date", "text", "2024-01-02|2024-01-03|2025-11-30"),
    Column("Datum", "text", "02.01.2024|15.03.2024|31.12.2025"),
    Column("zip", "text", "01067|10115|02134"),
    Column("phone", "text", "+4930123456|+15550100|+442079460"),
    Column("user", "text", "1234567890123456701|1234567890123456702|1234567890123456703"),
    Column("hash", "text", "-1234567890123456701|-1234567890123456702"),
    Column("income", "text", "$25,000 - $49,999|$50,000 - $74,999|$100,000+"),
    Column("employees", "text", "1-999|1,000-4,999|5,000+"),
    Column("Packung", "text", "1,5 l|0,5 l|1,25 l"),
    Column("version", "text", "3.10|3.9|3.1"),
    Column("python", "text", "3.8|3.10|3.12"),
    Column("surname", "text", "山田 太郎|佐藤 花子|鈴木 一郎|高橋 健|田中 愛|伊藤 翔"),
    Column("Year", "number", "2021|2022|2023|1999"),
    Column("stock", "number", "0|15|230|7|"),
    Column("rain", "number", "1.5|0.25|12.75|-3.5"),
    Column("price", "number", "2.5|3.20|3.2|1.25"),
    Column("hours", "number", "2.5|3.20|4|1.25"),
    Column("created", "number", "1700000000123|1700000000124|1712345678901"),
    Column("revenue", "number", "$1,234.50=1234.5|$7.00=7|$12,000.00=12000"),
    Column("Betrag", "number", "19,90=19.9|1.049,00=1049|0,50=0.5"),
    Column("weight", "number", "1,5=1.5|2,5=2.5|4"),
    Column("share", "number", "12%=12|7.5%=7.5|100%=100"),
    Column("depth", "number", "1,5=1.5|2,5=2.5|4", is_ambiguous=True),
    Column("change", "number", "+1.5|-0.7|+2.25|+0.1|+3.3", is_ambiguous=True),
    Column("category", "list", "Action, Thriller|Comedy, Romance", is_ambiguous=True),
    Column("tags", "list", "red,blue|green|blue,new,sale"),
    Column("mood", "list", "calm, warm|dark, cold", is_ambiguous=True),
    Column("description", "prose", "Manages our projects in Tokyo=project|Designs boots for the winter=boot"),
]
type Rows = list[list[str]]


def marked(rows: Rows, mark: str) -> Rows:
    return [[mark + rows[0][0], *rows[0][1:]], *rows[1:]]


def with_remarks(rows: Rows, places: range, gap: int) -> Rows:
    return [[*row, *[""] * gap, "ask again" if at in places else ""] for at, row in enumerate(rows)]


LAYOUTS: dict[str, Callable[[Rows], Rows]] = {
    "plain": lambda rows: rows,
    "title": lambda rows: [["Report for May"], [], *rows],
    "title without a gap": lambda rows: [["Report for May"], *rows],
    "preamble": lambda rows: [["Account: 4711"], ["Printed on 2 May"], [], *rows],
    "comments": lambda rows: [["# exported at night"], ["# do not edit"], *rows],
    "#header": lambda rows: marked(rows, "#"),
    "# header": lambda rows: marked(rows, "# "),
    "comment and #header": lambda rows: [["## format 4"], *marked(rows, "#")],
    "one remark": lambda rows: with_remarks(rows, range(3, 4), 2),
    "many remarks": lambda rows: with_remarks(rows, range(3, 99), 0),
    "empty row": lambda rows: [*rows[:3], [], *rows[3:]],
}


class Table:
    """Only `Random.random` gives the same numbers in every Python, so nothing else is used."""

    def __init__(self, seed: int) -> None:
        random = Random(seed).random
        layout = list(LAYOUTS)[seed % len(LAYOUTS)]
        self.form = [",", ";", "\t", ",", "xlsx"][seed % 5]
        self.size = [5, 7, 12, 25][int(random() * 4)]
        self.columns: dict[Column, list[str]] = {}
        for column in sorted(COLUMNS, key=lambda _: random())[: 2 + int(random() * 4)]:
            cells = (column.cells if len(self.columns) > 1 else column.cells.rstrip("|")).split("|")
            self.columns[column] = sorted((cells * self.size)[: self.size], key=lambda _: random())
        written = ([each.name, *(cell.partition("=")[0] for cell in cells)] for each, cells in self.columns.items())
        self.rows = LAYOUTS[layout]([*map(list, zip(*written, strict=True))])
        self.title = f"{seed}: {layout}, {self.form}"

    def content(self) -> bytes:
        if self.form != "xlsx":
            csv.writer(text := io.StringIO(), delimiter=self.form).writerows(self.rows)
            return text.getvalue().encode()
        book = openpyxl.Workbook()
        for row in self.rows:
            book.active.append([int(cell) if re.fullmatch(r"[1-9]\d{0,12}", cell) else cell or None for cell in row])
        book.save(data := io.BytesIO())
        return data.getvalue()


def queries(column: Column, cell: str, type_: str) -> list[str]:
    """What a user asks of a field of this type to find a cell."""
    meant = cell.rpartition("=")[2]
    if column.meaning == "number" or type_ == "NUMERIC":
        return [f"[{meant} {meant}]"]
    parts = [part.strip() for part in meant.split(",")] if column.meaning == "list" else [meant]
    if type_ == "TEXT":
        return ["(" + re.sub(r"\W", " ", part) + ")" for part in parts]
    return ["{" + re.sub(r"(\W)", r"\\\1", part) + "}" for part in parts]


def is_right(call: Callable, column: Column, cells: list[str], stored: list[str], field: dict) -> bool:
    """Whether the values are stored, and the index finds exactly the rows that have each."""
    if len(stored) != len(cells) or not field:
        return False
    if column.meaning != "number" and stored != [cell.partition("=")[0] for cell in cells]:
        return False
    wanted: dict[object, tuple[str, set[str]]] = {}
    for number, cell in enumerate(cells, 1):
        for query in queries(column, cell, field["type"]) if cell else ():
            value = float(cell.rpartition("=")[2]) if column.meaning == "number" else query
            wanted.setdefault(value, (query, set()))[1].add(f"t:{number}")
    options = "NOCONTENT", "LIMIT", 0, 99, "DIALECT", 2
    try:
        return all(
            set(call("FT.SEARCH", "t", f"@{field['attribute']}:{query}", *options)[1:]) == keys
            for query, keys in wanted.values()
        )
    except redis.ResponseError:
        return False


def pairs(reply: list) -> dict:
    return dict(zip(reply[::2], reply[1::2], strict=False))


def result_of(table: Table, server: MiniRedis) -> tuple[dict[str, str], str]:
    """For the rows and each column a summary that begins with "right" or "wrong", and the output of the import."""
    with (
        tempfile.TemporaryDirectory() as folder,
        redis.Redis(server.host, server.port, protocol=2, decode_responses=True) as client,
    ):
        client.response_callbacks.clear()
        call = client.execute_command
        call("FLUSHALL")
        (path := Path(folder, "t")).write_bytes(table.content())
        status, output, errors = run_program(["import", str(path), f"{server.host}:{server.port}", "--index"])
        reads = client.pipeline(transaction=False)
        for at in range(call("DBSIZE")):
            reads.hgetall(f"t:{at + 1}")
        records = [*map(pairs, reads.execute())]
        attributes = pairs(call("FT.INFO", "t"))["attributes"] if call("FT._LIST") else []
        fields = {each["identifier"].lstrip("# "): each for each in map(pairs, attributes)}
        verdicts = {True: "right", False: "wrong"}
        result = {"rows": f"{verdicts[(status, len(records)) == (0, table.size)]} {len(records)}, status {status}"}
        for column, cells in table.columns.items():
            field = fields.get(column.name, {})
            stored = [record.get(field.get("identifier"), "") for record in records]
            checksum = crc32(json.dumps([field.get("identifier"), field.get("attribute"), stored]).encode())
            verdict = verdicts[is_right(call, column, cells, stored, field)]
            result[column.name] = f"{verdict} {field.get('type')}{field.get('SEPARATOR', '')} {checksum:08x}"
        return result, "".join(output + errors)


if __name__ == "__main__":
    with MiniRedis("thread") as started:
        for each in map(Table, range(COUNT)):
            print(json.dumps(result_of(each, started)[0]))
