"""Sphinx's configuration.

The pages that are made from tables are written before a build, and pydoctor writes the API beside it.
"""

from __future__ import annotations

import sys
from pathlib import Path

from pygments.lexer import RegexLexer, bygroups
from pygments.token import Comment, Keyword, String, Text
from sphinx.application import Sphinx

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parent / "tests")]

from docs.pages import write_pages  # noqa: E402
from miniredis import __version__  # noqa: E402

project = "miniredis"
project_copyright = "the miniredis authors"
version = release = __version__
html_theme = "furo"
html_title = f"miniredis {__version__}"
exclude_patterns = ["_build"]
nitpicky = True
extensions = ["pydoctor.sphinx_ext.build_apidocs"]
pydoctor_args = [
    "--project-name=miniredis",
    f"--project-version={__version__}",
    f"--project-base-dir={HERE.parent}",
    "--html-output={outdir}/api",
    "--docformat=plaintext",
    "--theme=base",
    f"--template-dir={HERE / 'api_theme'}",
    "--system-class=docs.api_privacy.PublicApiSystem",
    "-W",
    "-q",
    str(HERE.parent / "miniredis"),
]
pydoctor_url_path = ""  # nothing refers into it

#: The pages of release 0.6 that are parts of others now.  Their addresses lead there.
MOVED = {
    "backlogs": "disk.html#backlogs",
    "backup": "guarantees.html#backup",
    "cluster-reference": "cluster.html",
    "disk-reference": "disk.html",
    "embeddings": "searching.html#embeddings",
    "import-reference": "import.html",
    "modules-reference": "modules.html#built-in",
    "open-reference": "application.html",
    "performance": "development.html#performance",
    "persistence": "guarantees.html#persistence",
    "search-reference": "searching.html",
    "sentinel": "replication.html#sentinel",
    "server-reference": "manual.html",
    "simulation": "development.html#simulation",
    "synchronous": "replication.html#synchronous",
    "synchronous-reference": "replication.html#synchronous-limits",
    "tricks": "development.html#tricks",
}

write_pages(HERE / "reference")


class RedisConfLexer(RegexLexer):
    """redis.conf: a comment, or a directive with its words."""

    name = "redis.conf"
    tokens = {
        "root": [
            (r"^\s*#.*\n", Comment),
            (r"^(\s*)([\w.-]+)", bygroups(Text, Keyword)),
            (r'"[^"\n]*"', String),
            (r"[^\"\n]+|\"", Text),
            (r"\n", Text),
        ]
    }


def write_redirections(app: Sphinx, problem: Exception | None) -> None:
    for name, target in MOVED.items():
        text = f'<!DOCTYPE html><meta http-equiv="refresh" content="0; url={target}"><a href="{target}">Moved</a>\n'
        Path(app.outdir, f"{name}.html").write_text(text)


def setup(app: Sphinx) -> None:
    app.connect("build-finished", write_redirections)
    app.add_lexer("redis-conf", RedisConfLexer)
