"""Every page reaches the HTML manual.  `make docs` runs `missing_headings` on the real build."""

import re
from pathlib import Path

from docs.blocks import ROOT
from docs.check_html import missing_headings

NAMES = {path.stem for path in (ROOT / "docs").glob("*.rst")}


def test_no_page_has_a_name_that_sphinx_reserves() -> None:
    assert NAMES & {"search", "genindex", "modindex", "py-modindex"} == set()


def test_the_front_page_lists_every_page() -> None:
    listed = re.findall(r"^   ([\w-]+)$", (ROOT / "docs" / "index.rst").read_text(), re.MULTILINE)
    assert sorted(listed) == sorted(NAMES - {"index"})


def test_overwritten_and_missing_pages_are_reported(tmp_path: Path) -> None:
    for name in ("good", "lost", "search"):
        (tmp_path / f"{name}.rst").write_text("Search & find\n=============\n")
    (tmp_path / "good.html").write_text('<h1>Search &amp; find<a href="#top">#</a></h1>')
    (tmp_path / "search.html").write_text("<a>Search &amp; find</a><h1>Search</h1>")
    assert [line.split()[0] for line in missing_headings(tmp_path, tmp_path)] == ["lost.html", "search.html"]
