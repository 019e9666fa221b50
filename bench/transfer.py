"""Measures `miniredis import` and `export` beside sqlite-utils, in CPU time, and their memory at two sizes.

    python bench/transfer.py --server 'miniredis-server --port {port} --dir {dir} --save ""' [--rows N] [--write docs]

Our times include that of the server.  sqlite-utils detects the types of the columns, as `import` does.
"""

import argparse
import csv
import os
import random
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from figures import parse_options, write_figures
from servers import Server, environment, grid, started

COLUMNS = ["id", "title", "category", "city", "zip", "price", "stock", "rating", "added", "description"]
WORDS = ["steel", "wool", "camp", "table", "light", "water", "bottle", "folding", "red", "blue", "garden", "Köln"]


class Cost(NamedTuple):
    seconds: float
    megabytes: float


def rows(count: int) -> Iterator[list[object]]:
    chance = random.Random(1)
    for number in range(1, count + 1):
        title, description = (" ".join(chance.choices(WORDS, k=length)) for length in (3, 10))
        yield [
            *(number, title, chance.choice(WORDS), chance.choice(WORDS).title(), f"{chance.randrange(10**5):05}"),
            *(f"{chance.uniform(1, 900):.2f}", chance.randrange(500), chance.choice(["", 3.5, 4, 4.5])),
            *(f"2026-{chance.randint(1, 12):02}-{chance.randint(1, 28):02}", description.replace(" red", ", red")),
        ]


def write_table(path: Path, count: int) -> None:
    with path.open("w", newline="", encoding="utf-8") as file:
        table = csv.writer(file)
        table.writerow(COLUMNS)
        table.writerows(rows(count))


def cost_of(words: list[object], output: Path, server: Server | None = None) -> Cost:
    before = server.cpu_seconds() if server else 0
    with output.open("wb") as file:
        process = subprocess.Popen([*map(str, words)], stdout=file, stderr=file, env=environment())
        _, process.returncode, usage = os.wait4(process.pid, 0)
    if process.returncode:
        raise SystemExit(f"{words} failed:\n{output.read_text(errors='replace')[-2000:]}")
    served = server.cpu_seconds() - before if server else 0
    return Cost(usage.ru_utime + usage.ru_stime + served, usage.ru_maxrss / 1024)


def ours(command: str, folder: Path) -> dict[str, Cost]:
    program = Path(shlex.split(command)[0]).with_name("miniredis")
    with started("miniredis", command) as server:

        def run(verb: str, file: str, prefix: str) -> Cost:
            words = [program, verb, folder / file, server.port, "--prefix", prefix]
            return cost_of(words + ["--force"] * (verb == "export"), folder / "log", server)

        costs = {"import CSV": run("import", "shop.csv", "a:")}
        costs["export CSV"] = run("export", "out.csv", "a:")
        costs["export JSON Lines"] = run("export", "shop.jsonl", "a:")
        server.command("FLUSHALL")
        costs["import JSON Lines"] = run("import", "shop.jsonl", "a:")
    return costs


def theirs(program: str, folder: Path) -> dict[str, Cost]:
    one, other, log = folder / "one.db", folder / "other.db", folder / "log"
    return {
        "import CSV": cost_of([program, "insert", one, "shop", folder / "shop.csv", "--csv", "--pk", "id"], log),
        "export CSV": cost_of([program, "rows", one, "shop", "--csv"], log),
        "export JSON Lines": cost_of([program, "rows", one, "shop", "--nl"], log),
        "import JSON Lines": cost_of(
            [program, "insert", other, "shop", folder / "shop.jsonl", "--nl", "--pk", "id"], log
        ),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="the program miniredis is beside its first word")
    parser.add_argument("--sqlite-utils", default=str(Path(sys.executable).with_name("sqlite-utils")))
    parser.add_argument("--rows", type=int, default=300_000)
    parser.add_argument("--write", type=Path, metavar="DOCS", help="write the figures into benchmark.rst there")
    options = parse_options(parser, rows=20_000)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_table(folder / "shop.csv", options.rows // 10)
        small = ours(options.server, folder)
        write_table(folder / "shop.csv", options.rows)
        large, reference = ours(options.server, folder), theirs(options.sqlite_utils, folder)
    header = [f"{options.rows:,} rows", "CPU, s", "sqlite-utils", "memory, MB", "with a tenth of the rows"]
    lines = []
    for job, cost in large.items():
        seconds = (f"{each.seconds:.1f}" for each in (cost, reference[job]))
        lines.append([job, *seconds, *(f"{each.megabytes:.0f}" for each in (cost, small[job]))])
    version = subprocess.check_output([options.sqlite_utils, "--version"], text=True).split()[-1]
    text = f"A table of {len(COLUMNS)} columns, beside sqlite-utils {version}.\n\n{grid(header, lines)}"
    print(text)
    if options.write:
        write_figures(options.write / "benchmark.rst", "bench/transfer.py", text)


if __name__ == "__main__":
    main()
