"""Writes measured figures into the documentation, so that nobody copies them by hand.

A page has a place for figures between the comments `.. figures: NAME` and `.. end of figures`.  The figures beside
redis-server stand in docs/benchmark.rst, and the places that quote them are filled from there: by survey.py,
which completes that page, or by `python bench/figures.py`.
"""

from __future__ import annotations

import re
from pathlib import Path

from servers import grid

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


def rows(report: str, heading: str, first_cell: str) -> list[list[str]]:
    """The other cells of the rows that have this first cell, below a heading of benchmark.rst."""
    section = re.split(r"\n[-~]{3,}\n", re.split(rf"\n{re.escape(heading)}\n[-~]+\n", report)[1])[0]
    lines = [re.split(r" {2,}", line) for line in section.splitlines()]
    return [cells[1:] for cells in lines if re.fullmatch(first_cell, cells[0])]


def baseline(report: str) -> str:
    """`redis-server 7.0.15`"""
    return re.findall(r"^redis-server [\d.]+", report, re.MULTILINE)[0]


def headline(report: str) -> str:
    means = rows(report, "Usual commands", "geometric mean")
    lines = []
    for figure, column in (("requests a second", 1), ("CPU time of a request", 2)):
        for mean in means:
            pipeline = "no pipeline" if mean[0] == "1" else f"pipelines of {mean[0]}"
            lines.append([f"{figure}, {pipeline}", mean[column], "1"])
    lines += [
        ["bytes for a key with a value of 100 bytes", *rows(report, "Memory", "keys of 100 bytes")[0][:2]],
        ["memory of an empty server, MB", *rows(report, "Usual commands", "memory while idle, MB")[0]],
        ["start, seconds", *rows(report, "Usual commands", "start to first PONG, s")[0]],
    ]
    return grid(["figure", "miniredis", baseline(report)], lines)


def tls(report: str) -> str:
    lines = [[load, *rows(report, "TLS", load)[0][2:4]] for load in ("GET", "GET, pipeline 16")]
    return grid([f"over TLS, {baseline(report)} = 1", "requests a second", "CPU time of a request"], lines)


def quoting_pages(docs: Path) -> dict[Path, str]:
    """The text that each page which quotes benchmark.rst should have."""
    report = (docs / "benchmark.rst").read_text()
    quotes = {docs.parent / "README.rst": headline(report), docs / "tls.rst": tls(report)}
    return {path: with_figures(path.read_text(), "benchmark.rst", quote) for path, quote in quotes.items()}


def write_quotes(docs: Path) -> None:
    for path, text in quoting_pages(docs).items():
        path.write_text(text)


if __name__ == "__main__":
    write_quotes(Path(__file__).resolve().parents[1] / "docs")
