"""Long documents are indexed in steps; whoever asks the index finds all documents as they are now."""

from __future__ import annotations

import pytest

from miniredis.modules.loading import LoadedModules
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.ft import scheduler
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.indexer import Entry
from miniredis.modules.search.index.long_documents import LongDocument
from modules.servers import call, serving

TEXT = b" ".join([b"word%d" % number for number in range(3000)])
FOUND = b"*2\r\n:1\r\n$3\r\nd:1\r\n"


class Served:
    """A server whose index does one step of a long document at once."""

    def __init__(self) -> None:
        self.server, self.client = serving()
        call(self.client, "FT.CREATE i PREFIX 1 d: SCHEMA t TEXT n NUMERIC")
        self.catalog.indexer.slice_ns = -1

    @property
    def catalog(self) -> Catalog:
        catalog = self.server.engine.parts.get(LoadedModules).servers[b"search"].state
        assert isinstance(catalog, Catalog)
        return catalog

    def entry(self) -> Entry:
        return self.catalog.entries[b"i"]

    def write_long(self, key: bytes = b"d:1", text: bytes = TEXT) -> None:
        assert self.client.call(b"HSET", key, b"t", text).startswith(b":")
        assert self.entry().is_behind()

    def search(self, query: bytes) -> bytes:
        return self.client.call(b"FT.SEARCH", b"i", query, b"NOCONTENT", b"SORTBY", b"n")


@pytest.fixture
def served() -> Served:
    return Served()


def test_a_search_finds_a_long_document_at_once(served: Served) -> None:
    served.write_long()
    assert served.search(b"word2999") == FOUND
    assert not served.entry().is_behind()


def test_a_long_document_is_indexed_while_nobody_asks(served: Served) -> None:
    served.write_long()
    for _ in range(200):
        served.server.advance(0.01)
    assert not served.entry().is_behind()
    assert served.search(b"word0") == FOUND


def test_later_changes_reach_the_index_in_their_order(served: Served) -> None:
    served.write_long()
    for command in (
        "HSET d:2 t word7 n 2",
        "HSET d:3 t word7 n 3",
        "HSET d:2 t word8",
        "DEL d:3",
        "HSET other t word7",
    ):
        call(served.client, command)
    assert served.search(b"word7") == FOUND
    assert served.search(b"word8") == b"*3\r\n:2\r\n$3\r\nd:2\r\n$3\r\nd:1\r\n"
    served.write_long(text=TEXT + b" more")
    served.write_long(text=TEXT + b" else")
    assert served.search(b"more") == b"*1\r\n:0\r\n"
    assert served.search(b"else") == FOUND
    served.write_long()
    call(served.client, "DEL d:1")
    assert served.search(b"word7") == b"*1\r\n:0\r\n"


def test_many_changes_do_not_wait_for_long(served: Served) -> None:
    served.write_long()
    for number in range(500):
        call(served.client, f"HSET d:{number + 2} n 1")
    assert len(served.entry().changed_keys) < 50


@pytest.mark.parametrize("new", ["d:2", "e:2"])
def test_a_long_document_is_renamed(served: Served, new: str) -> None:
    served.write_long()
    call(served.client, f"RENAME d:1 {new}")
    assert served.search(b"word7") == (FOUND.replace(b"d:1", b"d:2") if new == "d:2" else b"*1\r\n:0\r\n")


@pytest.mark.parametrize("command", ["SWAPDB 0 1", "FLUSHALL", "FT.DROPINDEX i", "FT.DROPINDEX i DD"])
def test_a_long_document_is_gone_with_its_index_or_database(served: Served, command: str) -> None:
    served.write_long()
    call(served.client, command)
    call(served.client, "FT._CREATEIFNX i PREFIX 1 d: SCHEMA t TEXT n NUMERIC")
    assert served.search(b"word7") == (FOUND if command == "FT.DROPINDEX i" else b"*1\r\n:0\r\n")


@pytest.mark.parametrize("command", ["FT.ALTER i SCHEMA ADD u TAG", "FT.SYNUPDATE i group word7 seven"])
def test_definitions_change_after_a_long_document(served: Served, command: str) -> None:
    served.write_long()
    assert call(served.client, command) == b"+OK\r\n"
    for _ in range(200):
        served.server.advance(0.01)
    assert served.search(b"seven") == (FOUND if "SYN" in command else b"*1\r\n:0\r\n")
    assert served.search(b"word7") == FOUND


def test_existing_long_documents_are_indexed(served: Served) -> None:
    served.write_long()
    served.write_long(b"d:2")
    call(served.client, "FT.CREATE j SCHEMA t TEXT")
    for _ in range(500):
        served.server.advance(0.01)
    assert call(served.client, "FT.SEARCH j word7 NOCONTENT").startswith(b"*3\r\n:2\r\n")


def test_other_commands_about_the_index_wait_too(served: Served) -> None:
    served.write_long()
    assert b"+num_docs\r\n:1\r\n" in call(served.client, "FT.INFO i")
    served.write_long(b"d:2", TEXT + b" rare")
    assert call(served.client, "FT.SPELLCHECK i rare") == b"*0\r\n"
    served.write_long(b"d:3", TEXT + b" some")
    assert call(served.client, "FT.AGGREGATE i some LOAD 1 @n") == b"*2\r\n:1\r\n*0\r\n"
    served.write_long(b"d:4", TEXT + b" other")
    assert call(served.client, "FT.PROFILE i SEARCH QUERY other NOCONTENT").startswith(b"*2\r\n*2\r\n:1\r\n$3\r\nd:4")


@pytest.mark.interpreted
def test_a_document_that_fails_is_logged_and_others_follow(served: Served, monkeypatch: pytest.MonkeyPatch) -> None:
    served.write_long()
    call(served.client, "HSET d:2 t word7")

    def broken() -> Steps:
        raise ValueError
        yield

    monkeypatch.setattr(served.entry(), "long_document", LongDocument(b"d:1", broken()))
    assert served.search(b"word7") == FOUND.replace(b"d:1", b"d:2")
    assert any("could not be indexed: b'd:1'" in text for _, text in served.server.logged)


@pytest.mark.interpreted
@pytest.mark.parametrize(
    ("command", "reply"),
    [
        ("FT.SEARCH i word7 NOCONTENT TIMEOUT 10", FOUND),
        ("FT.INFO i", b"num_docs\r\n:1\r\n"),
        ("FT.SPELLCHECK i word7", b"*0\r\n"),
    ],
)
def test_a_command_waits_for_the_index_in_slices(
    served: Served, monkeypatch: pytest.MonkeyPatch, command: str, reply: bytes
) -> None:
    """The time until the index has followed all changes does not count for the timeout."""
    call(served.client, "CONFIG SET search-on-timeout fail")
    served.write_long()
    behind: list[bool] = []
    run_slice = scheduler.run_slice

    def run(running: scheduler.RunningQuery, end_ns: int) -> bool:
        behind.append(served.entry().is_behind())
        if behind[-1]:
            served.server.clock.moved_s += 1
        return run_slice(running, end_ns)

    monkeypatch.setattr(served.server.engine.scheduler, "budget_ns", -1)
    monkeypatch.setattr(scheduler, "run_slice", run)
    assert reply in call(served.client, command)
    assert behind.count(True) > 5
