"""Fixtures for the tests of folders."""

from collections.abc import Iterator

import pytest

import miniredis
from embedded.processes import pass_on_thread_hooks


@pytest.fixture(scope="module", autouse=True)
def _threads_count_for_coverage() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patched:
        pass_on_thread_hooks(patched.setattr)
        yield


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[miniredis.Database]:
    """A database that the tests of a module share, since each start takes a process."""
    with miniredis.open(tmp_path_factory.mktemp("shared") / "app") as db:
        yield db
