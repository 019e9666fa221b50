"""Check that each page has reached the HTML manual: `python docs/check_html.py SOURCES BUILT`.

Sphinx writes pages of its own, such as search.html, over a page of the same name, and gives no warning.
"""

import html
import re
import sys
from pathlib import Path


def _words(text: str) -> str:
    return " ".join(re.findall(r"\w+", text))


def missing_headings(sources: Path, built: Path) -> list[str]:
    """The headings of the source pages that their HTML pages lack."""
    missing = []
    for source in sorted([*sources.glob("*.rst"), *sources.glob("reference/*.rst")]):
        page = built / source.relative_to(sources).with_suffix(".html")
        markup = page.read_text("utf-8") if page.exists() else ""
        shown = {_words(html.unescape(re.sub("<.*?>", "", each))) for each in re.findall(r"<h\d>(.*?)</h\d>", markup)}
        headings = re.findall(r"^(\S.*)\n[-=~]{3,}$", source.read_text("utf-8"), re.MULTILINE)
        missing += [f"{page.name} lacks {heading!r}" for heading in headings if _words(heading) not in shown]
    return missing


if __name__ == "__main__":
    sys.exit("\n".join(missing_headings(Path(sys.argv[1]), Path(sys.argv[2]))) or 0)
