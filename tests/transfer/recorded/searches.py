"""What queries find in generated tables after `miniredis import --index`.

As a program it prints searches.jsonl, which also depends on the columns of tables.py; see test_recorded.py.
"""

import csv
import io
import json
import re
import tempfile
from binascii import crc32
from pathlib import Path
from random import Random

import redis

from miniredis.testing import MiniRedis
from transfer.recorded import tables
from transfer.recorded.tables import Column, pairs, queries
from transfer.recorded.transfers import run_program

COLUMNS = [
    *tables.COLUMNS,
    Column("months", "list", "06,07|01,02|07|07,12"),
    Column("season", "list", "10,07|11,08|07"),
    Column("routes", "list", "1-101,2-205|3-310|1-101|4-415"),
    Column("room", "list", "12,13a|12|13a|14"),
    Column("country", "list", "France|France, Belgium|Spain, Mexico|Spain"),
    Column("firm", "text", "Acme, Inc.|Acme|Bolt, Ltd.|Bolt"),
    Column("volume", "text", "1,5-2,5|0,5-1|3-4"),
    Column("Labor Force", "number", " 1,234.50 =1234.5|7.25 =7.25|12,000.00 =12000"),
    Column("summary", "prose", "Keeps tea warm for hours=tea|A|Folding table with four legs=leg"),
    Column("comment", "prose", "No|Light jacket with taped seams=jacket|Socks for long winter hikes=sock"),
    Column("plot", "prose", "It|A clown haunts a small town=clown|Two friends rob a bank=friend"),
]
#: Each column is the first of two tables.
COUNT = 2 * len(COLUMNS)
ROWS = 5
#: The kinds of queries for a column.
VALUES, WITH_STOP_WORDS, ONLY_STOP_WORDS, OTHERS = "values", "with stop words", "only stop words", "others"
STOP_WORDS = ("a", "it", "no", "will")


def table(seed: int) -> dict[Column, list[str]]:
    """Only `Random.random` gives the same numbers in every Python, so nothing else is used."""
    random = Random(seed).random
    chosen = [COLUMNS[seed // 2], *sorted(COLUMNS, key=lambda _: random())[: 1 + seed % 2 * 2]]
    return {each: sorted((each.cells.rstrip("|").split("|") * ROWS)[:ROWS], key=lambda _: random()) for each in chosen}


def questions(column: Column, cells: list[str], field: dict) -> dict[str, dict[str, set[str] | None]]:
    """By their kind, the queries and the keys that they should find; None if that is a matter of opinion."""
    asked: dict[str, dict] = {}
    for number, cell in enumerate(cells, 1):
        is_lost = cell.lower() in STOP_WORDS and field["type"] == "TEXT"
        for query in queries(column, cell, field["type"]):
            kinds = {ONLY_STOP_WORDS if is_lost else VALUES: [query]}
            if field["type"] == "TEXT" and not is_lost:
                kinds[WITH_STOP_WORDS] = [f"({word} {query[1:]}" for word in STOP_WORDS]
            for kind, texts in kinds.items():
                for text in texts:
                    asked.setdefault(kind, {}).setdefault(text, set()).add(f"t:{number}")
        if field["type"] == "TAG":  # the whole cell and each part, whatever was meant
            written = cell.partition("=")[0]
            for part in [written, *written.split(",")]:
                asked.setdefault(OTHERS, {})["{" + re.sub(r"(\W)", r"\\\1", part.strip()) + "}"] = None
    if column.meaning == "number":  # 3.2 and 3.20 are one value
        for query, keys in asked[VALUES].items():
            value = float(query.split()[0][1:])
            keys.update(f"t:{at}" for at, cell in enumerate(cells, 1) if float(cell.rpartition("=")[2]) == value)
    return asked


def result_of(seed: int, server: MiniRedis) -> tuple[dict[str, str], str]:
    """For each "column/kind" a verdict with a checksum of all that was found, and the output of the import."""
    columns = table(seed)
    written = ([each.name, *(cell.partition("=")[0] for cell in cells)] for each, cells in columns.items())
    csv.writer(text := io.StringIO(), quoting=csv.QUOTE_ALL).writerows(zip(*written, strict=True))
    with (
        tempfile.TemporaryDirectory() as folder,
        redis.Redis(server.host, server.port, protocol=2, decode_responses=True) as client,
    ):
        client.response_callbacks.clear()
        call = client.execute_command
        call("FLUSHALL")
        (path := Path(folder, "t")).write_bytes(text.getvalue().encode())
        _, output, errors = run_program(["import", str(path), f"{server.host}:{server.port}", "--index"])
        attributes = pairs(call("FT.INFO", "t"))["attributes"] if call("FT._LIST") else []
        fields = {each["identifier"]: each for each in map(pairs, attributes)}
        result = {}
        for column, cells in columns.items():
            field = fields.get(column.name)
            for kind, wanted in questions(column, cells, field).items() if field else ():
                searches = client.pipeline(transaction=False)
                for query in wanted:
                    searches.execute_command(
                        "FT.SEARCH", "t", f"@{field['attribute']}:{query}", "NOCONTENT", "DIALECT", 2
                    )
                found = [sorted(each[1:]) if isinstance(each, list) else [] for each in searches.execute(False)]
                is_right = found == [keys and sorted(keys) for keys in wanted.values()]
                verdict = "any" if kind == OTHERS else "right" if is_right else "wrong"
                result[f"{column.name}/{kind}"] = f"{verdict} {crc32(json.dumps([[*wanted], found]).encode()):08x}"
        return result, "".join(output + errors)


if __name__ == "__main__":
    with MiniRedis("thread") as started:
        for each in range(COUNT):
            print(json.dumps(result_of(each, started)[0]))
