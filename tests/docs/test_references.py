"""Files that pages and templates refer to exist, and GitHub's issue forms are valid."""

import re
from pathlib import Path

import pytest
import yaml

from docs.blocks import PAGES, ROOT

TEXTS = sorted([*PAGES, *ROOT.glob("*.md"), *(ROOT / ".github").rglob("*.md"), ROOT / "examples" / "README.rst"])
FORMS = sorted(path for path in (ROOT / ".github" / "ISSUE_TEMPLATE").glob("*.yml") if path.name != "config.yml")
FOLDERS = "docs|tests|miniredis|deploy|examples|bench|native|twisted|\\.github"
FILE = re.compile(rf"[`<]((?:{FOLDERS})/[\w./-]*\w|[A-Z]+\.(?:rst|md))[`>]")
#: Created by a build, or in the folder of a user.
MADE = {"docs/_build", "docs/reference"}
LINK = re.compile(r"<([\w./-]+)(?:#([\w-]+))?>`__|^\.\. image:: (?!reference/)(\S+)", re.MULTILINE)
PAGE_LINK = re.compile(r":doc:`(?:[^`<]*<)?([\w/-]+)>?`")


@pytest.mark.parametrize("path", TEXTS, ids=lambda path: path.name)
def test_files_named_by_a_page_exist(path: Path) -> None:
    named = set(FILE.findall(path.read_text())) - MADE
    assert [name for name in sorted(named) if not (ROOT / name).exists()] == []


@pytest.mark.parametrize("path", PAGES, ids=lambda path: path.name)
def test_links_and_pictures_of_a_page_exist(path: Path) -> None:
    for file, section, picture in LINK.findall(path.read_text()):
        target = path.parent / (file or picture)
        assert target.exists(), target
        if section:
            assert f"\n{section}\n---" in target.read_text().lower().replace(" ", "-"), (target, section)
    generated = {f"reference/{name}" for name in ("api", "commands", "directives", "machines", "problems")}
    names = set(PAGE_LINK.findall(path.read_text())) - generated
    assert [name for name in names if not (path.parent / f"{name}.rst").exists()] == []


def test_the_examples_page_lists_every_example() -> None:
    page = (ROOT / "examples" / "README.rst").read_text()
    paths = [path.relative_to(ROOT / "examples") for path in (ROOT / "examples").rglob("*.py")]
    assert [str(path) for path in paths if str(path) not in page and f"{path.parts[0]}/``" not in page] == []


@pytest.mark.parametrize("path", FORMS, ids=lambda path: path.name)
def test_issue_forms_are_valid(path: Path) -> None:
    form = yaml.safe_load(path.read_text())
    assert {"name", "description", "body"} <= set(form)
    fields = [field for field in form["body"] if field["type"] != "markdown"]
    assert len({field["id"] for field in fields}) == len(fields)
    for field in fields:
        assert field["type"] in {"textarea", "input", "dropdown", "checkboxes"}
        assert field["attributes"]["label"]
        assert field["type"] not in ("dropdown", "checkboxes") or field["attributes"]["options"]
