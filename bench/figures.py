"""Writes measured figures into the documentation, so that nobody copies them by hand.

A page has a place for figures between the comments `.. figures: NAME` and `.. end of figures`.  Each part of the bench
has one in docs/benchmark.rst, and the places that quote that page are filled from there: after each part, or by
`python bench/figures.py`.
"""

import argparse
import os
import platform
import re
import sys
import textwrap
from pathlib import Path

from servers import grid, version_of

END = ".. end of figures"


def with_figures(page: str, name: str, figures: str) -> str:
    """The page with new figures at the place of this name."""
    before, start, rest = page.partition(f".. figures: {name}\n")
    _, end, after = rest.partition(END)
    if not end:
        raise ValueError(f"the page has no place for the figures {name!r}")
    return f"{before}{start}\n{figures}\n\n{end}{after}"


def write_figures(path: Path, name: str, figures: str) -> None:
    path.write_text(with_figures(path.read_text(), name, figures))


def parse_options(parser: argparse.ArgumentParser, **short: object) -> argparse.Namespace:
    """Add the option --short, which gives the other options these defaults."""
    parser.add_argument("--short", action="store_true", help="fewer rounds and requests")
    if "--short" in sys.argv:
        parser.set_defaults(**short)
    return parser.parse_args()


def machine() -> str:
    """`2 cores of Intel Xeon @ 2.00GHz`"""
    names = re.findall(r"^model name\s*: (.+)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    name = re.sub(r"\((R|TM)\)| Processor| CPU", "", names[0]) if names else platform.machine()
    return f"{os.cpu_count()} cores of {name}"


def report(docs: Path | None, part: str, method: str, tables: str) -> None:
    """Print the figures of one part, and write them into the documentation if its folder is given."""
    method = re.sub(r"\b1 rounds", "1 round", method)
    references = f"Redis {version_of('redis8')} or Valkey {version_of('valkey')}"
    text = f"Beside {references}, CPython {platform.python_version()}, {machine()}; {method}."
    text = f"{textwrap.fill(text, 120)}\n\n{tables}"
    print(f"{part}\n\n{text}\n", flush=True)
    if docs is not None:
        write_figures(docs / "benchmark.rst", part, text)
        write_quotes(docs)


def figures_of(page: str, part: str) -> str:
    return page.partition(f".. figures: {part}\n")[2].partition(END)[0]


def rows(page: str, part: str, first_cell: str) -> list[list[str]]:
    """The other cells of the rows that have this first cell, in a part of benchmark.rst."""
    lines = [re.split(r" {2,}", line) for line in figures_of(page, part).splitlines()]
    return [cells[1:] for cells in lines if re.fullmatch(first_cell, cells[0])]


def baseline(page: str, part: str) -> str:
    """`Redis 8.8.0 or Valkey 9.1.0`"""
    return re.findall(r"^Beside ([^,]+),", figures_of(page, part), re.MULTILINE)[0]


def headline(page: str) -> str:
    means = rows(page, "usual commands", "geometric mean")
    lines = [
        [f"requests a second, {'no pipeline' if mean[0] == '1' else f'pipelines of {mean[0]}'}", mean[1], "1"]
        for mean in means
    ]
    lines += [
        ["CPU time under application loads", *rows(page, "applications", "geometric mean")[0], "1"],
        ["memory for large data", rows(page, "large data", "geometric mean")[0][0], "1"],
        ["memory of an empty server, MB", *rows(page, "usual commands", "memory while idle, MB")[0]],
    ]
    return grid(["figure", "miniredis", baseline(page, "usual commands")], lines)


def quoting_pages(docs: Path) -> dict[Path, str]:
    """The text that each page which quotes benchmark.rst should have."""
    readme = docs.parent / "README.rst"
    return {readme: with_figures(readme.read_text(), "benchmark.rst", headline((docs / "benchmark.rst").read_text()))}


def write_quotes(docs: Path) -> None:
    for path, text in quoting_pages(docs).items():
        path.write_text(text)


if __name__ == "__main__":
    write_quotes(Path(__file__).resolve().parents[1] / "docs")
