"""Blobs of small collections that are changed and encoded in C, which is compiled here, equal those of Python."""

from __future__ import annotations

from types import ModuleType

import pytest
from hypothesis import given
from hypothesis import strategies as st

from miniredis.datatypes.packed import packed_reply_in_python, packed_splice_in_python
from native_build import build_native

items = st.lists(st.binary(max_size=12) | st.binary(min_size=250, max_size=255), max_size=5)


@pytest.fixture(scope="session")
def native(tmp_path_factory: pytest.TempPathFactory) -> ModuleType:
    return build_native("packed", tmp_path_factory.mktemp("native"))


@given(blob=st.binary(max_size=20), added=items, data=st.data())
def test_splices_are_equal(native: ModuleType, blob: bytes, added: list[bytes], data: st.DataObject) -> None:
    start, end = sorted(data.draw(st.integers(0, len(blob))) for _ in range(2))
    assert native.packed_splice(blob, start, end, *added) == packed_splice_in_python(blob, start, end, *added)


@given(first=items, second=items)
def test_replies_are_equal(native: ModuleType, first: list[bytes], second: list[bytes]) -> None:
    blobs = [packed_splice_in_python(b"", 0, 0, *each) for each in (first, second)]
    assert native.packed_reply(*blobs) == packed_reply_in_python(*blobs)


def test_places_and_lengths_beyond_the_blob_are_refused(native: ModuleType) -> None:
    for arguments in [(-1, 0), (2, 1), (0, 3), (0, 0, bytes(256))]:
        with pytest.raises(IndexError):
            native.packed_splice(b"\x01a", *arguments)
    with pytest.raises(IndexError):
        native.packed_reply(b"", b"\x02a")
