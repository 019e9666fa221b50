"""A library that only some indexes need never keeps a server from loading its data."""

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from miniredis.modules.search.analysis.chinese import _shared
from miniredis.modules.search.analysis.tokenizer import _stemmers
from modules.servers import call, serving
from persistence.harness import DiskServer

CREATE = "FT.CREATE i SCHEMA t TEXT PHONETIC dm:en s GEOSHAPE FLAT"


@pytest.fixture(autouse=True)
def no_stemmer_is_kept() -> Iterator[None]:
    """Stemmers live as long as the process, also those that were created without their library."""
    _stemmers.clear()
    _shared.clear()
    yield
    _shared.clear()
    _stemmers.clear()


@pytest.mark.parametrize("appendonly", ["no", "yes"])
@pytest.mark.parametrize("library", ["Stemmer", "shapely", "doublemetaphone"])
def test_files_with_indexes_load_without_a_library(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, library: str, appendonly: str
) -> None:
    server = DiskServer(tmp_path, None, appendonly=appendonly).load()
    client = server.connect()
    call(client, CREATE)
    call(client, "FT.ALTER i SCHEMA ADD u TEXT r GEOSHAPE")
    client.call(b"HSET", b"d", b"t", b"smith", b"u", b"word", b"s", b"POINT(1 1)")
    assert server.persistence.stop(True)
    monkeypatch.setitem(sys.modules, library, None)
    _stemmers.clear()
    server = DiskServer(tmp_path, None, appendonly=appendonly).load()
    client = server.connect()
    assert client.call(b"FT.SEARCH", b"i", b"@t:smyth @u:word", b"NOCONTENT") == b"*2\r\n:1\r\n$1\r\nd\r\n"
    reply = client.call(b"FT.SEARCH", b"i", b"@s:[INTERSECTS $p]", *b"DIALECT 3 PARAMS 2 p".split(), b"POINT(1 1)")
    assert reply.startswith(b"-ERR GEOSHAPE needs" if library == "shapely" else b"*3\r\n:1\r\n")
    assert server.said("finds less than it should") == (library != "doublemetaphone")
    assert server.persistence.stop(False)


def test_chinese_is_split_into_characters_without_its_library(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "rjieba", None)
    server = DiskServer(tmp_path, None).load()
    client = server.connect()
    call(client, "FT.CREATE i LANGUAGE chinese SCHEMA t TEXT")
    call(client, "HSET d t 我们去北京")
    assert call(client, "FT.SEARCH i 北京 NOCONTENT") == b"*2\r\n:1\r\n$1\r\nd\r\n"
    assert server.said("rjieba")
    assert server.persistence.stop(save=False)


@pytest.mark.parametrize(("library", "field"), [("Stemmer", "TEXT"), ("shapely", "GEOSHAPE")])
def test_a_client_cannot_add_a_field_without_its_library(
    monkeypatch: pytest.MonkeyPatch, library: str, field: str
) -> None:
    monkeypatch.setitem(sys.modules, library, None)
    client = serving()[1]
    assert b"needs the Python package" in call(client, f"FT.CREATE i SCHEMA f {field}")
    assert call(client, "FT.CREATE i SCHEMA n NUMERIC") == b"+OK\r\n"
    assert b"needs the Python package" in call(client, f"FT.ALTER i SCHEMA ADD f {field}")


@pytest.mark.parametrize(
    ("language", "stored", "asked"),
    [("english", "running", "runs"), ("german", "Häuser", "haus"), ("russian", "книгами", "книга")],
)
def test_the_installed_library_finds_stems(language: str, stored: str, asked: str) -> None:
    client = serving()[1]
    assert call(client, f"FT.CREATE i LANGUAGE {language} SCHEMA t TEXT") == b"+OK\r\n"
    assert client.call(b"HSET", b"d", b"t", stored.encode() + b" gr\xfc\xdfe") == b":1\r\n"
    assert call(client, f"FT.SEARCH i {asked} NOCONTENT LANGUAGE {language}") == b"*2\r\n:1\r\n$1\r\nd\r\n"
