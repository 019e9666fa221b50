"""The programs in examples/ work as described."""

import os
import re
from collections.abc import Iterator
from pathlib import Path
from urllib.request import urlopen

import pytest

from docs.blocks import ROOT
from docs.session import Session
from embedded.processes import PYTEST, run_python
from machines.forked_python import forked_python
from miniredis.testing import MiniRedis

EXAMPLES = ROOT / "examples"


@pytest.fixture
def server() -> Iterator[MiniRedis]:
    with MiniRedis("thread", decode_responses=True) as started:
        yield started


def run(*words: object, folder: Path = ROOT) -> str:
    return run_python(*words, folder=folder, python=forked_python())


def test_every_example_is_tested() -> None:
    here = Path(__file__).read_text() + (ROOT / "tests" / "system" / "libraries" / "test_embedded_users.py").read_text()
    assert [path.name for path in EXAMPLES.rglob("*.py") if path.name not in here] == []


@pytest.mark.medium
def test_the_rate_limiter_allows_five_calls(server: MiniRedis) -> None:
    program = EXAMPLES / "client" / "rate_limiter.py"
    assert run(str(program), server.url) == "5 of 8 calls were let through\n"
    assert server.command("TTL", "rate:{ann}") > 0


@pytest.mark.medium
def test_the_job_queue_processes_all_jobs(server: MiniRedis) -> None:
    shown = run(str(EXAMPLES / "client" / "job_queue.py"), server.url).splitlines()
    assert sorted(line.split(": ")[1] for line in shown[:-1]) == [f"['page', '{number}']" for number in range(4)]
    assert shown[-1] == "0 jobs left"


@pytest.mark.external
def test_the_web_application_counts_visits(session: Session) -> None:
    (session.folder / "app.py").write_text((EXAMPLES / "embed" / "app.py").read_text())
    redis_port, web_port = session.port_for("6379"), session.port_for("8081")
    session.start(f"REDIS_PORT={redis_port} WEB_PORT={web_port} twistd -noy app.py")
    pages = [urlopen(f"http://127.0.0.1:{web_port}/start", timeout=10).read() for _ in range(2)]
    assert pages == [b"visits: 1\n", b"visits: 2\n"]
    assert session.shown_by("redis-cli get visits:/start") == '"2"\n'


@pytest.mark.slow
def test_the_word_count_adds_up_over_processes(tmp_path: Path) -> None:
    (tmp_path / "text").write_text("to be or not to be to")
    shown = run_python(EXAMPLES / "application" / "word_count.py", *["text"] * 5, folder=tmp_path)
    assert shown == "to 15\nbe 10\nor 5\n"


def test_the_module_keeps_histograms(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(EXAMPLES / "module")  # histogram.py
    with MiniRedis("memory", loadmodule="histogram") as started:
        client = started.client()
        assert client.execute_command("HIST.ADD", "times", *range(1, 101)) == 100
        assert client.execute_command("HIST.ADD", "times", 5000) == 101
        half = float(client.execute_command("HIST.PERCENTILE", "times", 50))
        assert 50 <= half <= 56
        assert client.copy("times", "copy")
        assert float(client.execute_command("HIST.PERCENTILE", "copy", 50)) == half
        assert client.execute_command("HIST.PERCENTILE", "nosuch", 50) is None
        with pytest.raises(Exception, match="a number of at least 1 is needed"):
            client.execute_command("HIST.ADD", "times", "x")
        client.set("text", "a")
        for name in ("HIST.ADD", "HIST.PERCENTILE"):
            with pytest.raises(Exception, match="WRONGTYPE"):
                client.execute_command(name, "text", 50)


@pytest.mark.slow
def test_the_example_with_trial_passes(tmp_path: Path) -> None:
    path = EXAMPLES / "testing" / "test_with_trial.py"
    assert "PASSED (successes=1)" in run("-m", "twisted.trial", str(path), folder=tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "plugins"),
    [
        (
            [
                "test_blocking_clients.py",
                "test_in_memory.py",
                "test_cache.py",
                "test_job_queue.py",
                "test_rate_limiter.py",
            ],
            [],
        ),
        (["test_with_pytest_twisted.py"], ["-p", "pytest_twisted"]),
    ],
)
def test_the_examples_with_pytest_pass(names, plugins, tmp_path):
    """conftest.py provides the client of those with plain redis-py; tests/testing runs them on fakeredis, too."""
    paths = [EXAMPLES / "testing" / name for name in names]
    shown = run(*PYTEST, "-c", os.devnull, "-o", f"cache_dir={tmp_path}", *plugins, "--strict-markers", "-rA", *paths)
    assert "SKIPPED" not in shown
    for path in paths:
        assert all(f"::{name}" in shown for name in re.findall(r"def (test_\w+)", path.read_text()))
