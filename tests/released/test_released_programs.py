"""Programs, configurations and command lines written for a released miniredis keep working."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from urllib.request import urlopen

import pytest

from docs.session import Session
from released import interface

pytestmark = pytest.mark.external

HERE = Path(__file__).resolve().parent
PROGRAMS = HERE / "programs"


@pytest.fixture
def session(tmp_path: Path) -> Iterator[Session]:
    running = Session(tmp_path / "programs")
    for path in PROGRAMS.iterdir():
        if path.is_file():
            (running.folder / path.name).write_text(running.placed(path.read_text()))
    yield running
    running.close()


@pytest.mark.parametrize("release", sorted(path.name for path in (HERE / "files").iterdir()))
def test_documented_names_accept_the_same_arguments(release: str) -> None:
    now = interface.describe()
    missing = []
    for line in (HERE / "files" / release / "interface.txt").read_text().splitlines():
        name, called, arguments = line.partition(":")
        if name not in now:
            missing.append(name)
            continue
        own = now[name]
        if called and own is not None:
            old = arguments.split()
            if [argument for argument in own if argument in old] != old:
                missing.append(f"{line} is now {own}")
    assert missing == []


def test_a_released_client_program_works(session: Session) -> None:
    session.start('miniredis-server --port 6379 --save ""')
    assert session.shown_by("python client_calls.py redis://127.0.0.1:6379") == "done\n"


def test_a_released_program_with_the_endpoint_works(session: Session) -> None:
    assert session.shown_by("python endpoint.py") == "done\n"


def test_released_tests_with_the_pytest_fixture_pass(session: Session) -> None:
    assert "6 passed" in session.shown_by("pytest -q test_with_the_fixture.py")


def test_released_tests_with_the_names_of_fakeredis_pass(session: Session) -> None:
    assert "8 passed" in session.shown_by("pytest -q test_with_the_fakes.py")


def test_a_released_program_with_open_works(session: Session) -> None:
    assert session.shown_by("python open_calls.py") == "done\n"
    assert session.shown_by("miniredis shell -n 1 data/app get greeting") == "hello\n"


def test_a_released_program_with_the_extensions_works(session: Session) -> None:
    assert session.shown_by("python extension_calls.py") == "done\n"


def test_released_command_lines_import_and_export(session: Session) -> None:
    shown = session.shown_by
    assert "FT.CREATE products" in shown("miniredis import products.csv shop --index --dry-run")
    shown("miniredis import products.csv shop --index --key id --decimal comma")
    shown("miniredis import products.csv shop --prefix item: --as json --replace")
    assert shown("miniredis shell shop ft.search products '@price:[1000 2000]' nocontent") == "1\nproducts:3\n"
    assert shown("miniredis shell shop json.get item:1 $.price") == "[19.9]\n"
    assert "2,Wool hiking socks,clothes,12.50" in shown("miniredis export - shop --prefix products: --format csv")


def test_a_released_search_program_works(session: Session) -> None:
    session.start('miniredis-server --port 6379 --save "" --search-default-dialect 2')
    assert session.shown_by("python search_calls.py redis://127.0.0.1:6379") == "done\n"


def test_released_tests_under_trial_pass(session: Session) -> None:
    assert "PASSED (successes=1)" in session.shown_by("trial ./test_under_the_reactor.py")


def test_a_released_web_application_works(session: Session) -> None:
    session.start("REDIS_PORT=6379 WEB_PORT=8081 twistd -noy app.py")
    assert urlopen(f"http://127.0.0.1:{session.port_for('8081')}/start", timeout=10).read() == b"visits: 1\n"


def test_a_released_module_works(session: Session) -> None:
    session.start("PYTHONPATH=. miniredis-server --port 6379 --loadmodule histogram")
    assert session.shown_by("redis-cli hist.add times 1 2 3") == "(integer) 3\n"
    assert session.shown_by("redis-cli copy times twin") == "(integer) 1\n"


@pytest.mark.parametrize(
    "command",
    [
        "miniredis-server served.conf",
        "miniredis-server served.conf --maxmemory 50mb",
        "twistd -n miniredis served.conf",
    ],
)
def test_released_configuration_files_work(session: Session, command: str) -> None:
    session.start(command)
    assert session.shown_by("redis-cli --user ann --pass secret --no-auth-warning get cached:1") == "(nil)\n"
    assert session.shown_by("redis-cli json.set document '$' '[1]'") == "OK\n"
    assert session.shown_by("redis-cli cl.throttle user 15 30 60").startswith("1) (integer) 0\n")
    assert "ERR unknown command" in session.shown_by("redis-cli flushall")


def test_released_command_lines_work(session: Session) -> None:
    shown = session.shown_by
    session.start('miniredis-server --port 6379 --dir . --save "" --pidfile server.pid --port-file port')
    assert shown("cat port").strip() == str(session.port_for("6379"))
    assert shown("redis-cli set key value") == "OK\n"
    assert shown("redis-cli save") == "OK\n"
    assert shown("miniredis-check-rdb dump.rdb")
    assert shown("miniredis-gencert tls --host redis.example --client alice")
    assert "set" in shown("miniredis-benchmark -p 6379 -t set -n 100 -q").lower()
    assert "--maxmemory" in shown("miniredis-server --help")
