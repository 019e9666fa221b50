"""The module in the documentation works exactly as it is shown."""

import re
import sys
import textwrap
from pathlib import Path

import pytest

from modules.servers import call, serving

PAGE = Path(__file__).resolve().parents[2] / "docs" / "modules.rst"


def test_the_documented_module_works(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    found = re.search(r":caption: counters\.py\n\n((?:   .*\n|\n)+)", PAGE.read_text())
    assert found is not None
    (tmp_path / "counters.py").write_text(textwrap.dedent(found.group(1)))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    _, client = serving(b"./counters.py")
    assert call(client, "COUNT.ADD k 5") == b":5\r\n"
    assert call(client, "COUNT.ADD k -2") == b":3\r\n"
    assert call(client, "COUNT.ADD k many") == b"-ERR value is not an integer or out of range\r\n"
    assert call(client, "COUNT.GET k") == b":3\r\n"
    assert call(client, "COPY k twin") == b":1\r\n"
    assert call(client, "COUNT.GET twin") == b":3\r\n"
    assert call(client, "TYPE k") == b"+my-countr\r\n"


def test_every_shipped_module_loads():
    shipped = re.findall(r"loadmodule (miniredis\.modules\.\w+)", PAGE.read_text())
    assert shipped == ["miniredis.modules.ratelimit"]
    _, client = serving(*[name.encode() for name in shipped])
    listed = call(client, "MODULE LIST")
    assert all(name.encode() in listed for name in shipped)
