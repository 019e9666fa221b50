import pytest

from docs.session import Session


@pytest.fixture
def session(tmp_path):
    yield (running := Session(tmp_path / "page"))
    running.close()
