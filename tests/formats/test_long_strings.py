"""Strings that are written in steps load as they were, and no step has much output."""

from random import Random

import pytest

from miniredis.formats.long_strings import (
    CACHE_BYTES,
    STEP_BYTES,
    write_long_string,
    write_module_items_in_steps,
    write_pieces,
)
from miniredis.formats.module_items import MODULE_STRING, MODULE_UNSIGNED, read_module_items
from miniredis.formats.rdb_primitives import RdbSink, RdbSource

NOISE = Random(0).randbytes(CACHE_BYTES + 6 * STEP_BYTES + 7)


def source_of(data: bytes) -> RdbSource:
    source = RdbSource()
    source.feed(data)
    source.finish()
    source.refill()
    return source


@pytest.mark.parametrize(
    ("text", "is_shorter"),
    [(NOISE, False), (bytes(9 * STEP_BYTES + 1), True), (bytes(20 * STEP_BYTES) + NOISE, True)],
    ids=["random", "zeros", "more than the cache"],
)
def test_a_long_string_is_compressed_in_pieces_if_that_helps(text: bytes, is_shorter: bool) -> None:
    sink = RdbSink()
    chunks = [sink.take() for _ in write_long_string(text, sink)]
    assert max(map(len, chunks)) < 2 * STEP_BYTES
    assert (sum(map(len, chunks)) < len(text)) == is_shorter
    assert source_of(b"".join(chunks)).read_string() == text


def test_many_items_of_a_module_take_several_steps() -> None:
    items: list[tuple[int, object]] = [(MODULE_UNSIGNED, 1 << 40), (MODULE_STRING, b"text")] * (STEP_BYTES // 8)
    sink = RdbSink()
    chunks = [sink.take() for _ in write_module_items_in_steps(items, sink)]
    assert len(chunks) > 1
    assert read_module_items(source_of(b"".join(chunks) + sink.take())) == items


@pytest.mark.parametrize("text", [b"", b"123", b"text"])
def test_a_single_piece_is_written_as_an_ordinary_string_without_a_pause(text: bytes) -> None:
    sink, ordinary = RdbSink(), RdbSink()
    ordinary.write_string(text)
    assert list(write_pieces([text], sink)) == []
    assert sink.take() == ordinary.take()
