"""A database that the tests of a module share, since each start takes a process."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

import miniredis


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[miniredis.Database]:
    with miniredis.open(tmp_path_factory.mktemp("shared") / "app") as db:
        yield db
