"""A server and its client; a file that needs modules or data in them has its own fixture `served`."""

from collections.abc import Iterator

import pytest

from miniredis.commands.declaration import CATEGORIES
from modules.servers import serving


@pytest.fixture(autouse=True)
def usual_categories() -> Iterator[None]:
    """Undo what modules add to the whole process, since other tests count the command categories."""
    before = list(CATEGORIES)
    yield
    CATEGORIES[:] = before


@pytest.fixture
def served():
    return serving()


@pytest.fixture
def server(served):
    return served[0]


@pytest.fixture
def client(served):
    return served[1]
