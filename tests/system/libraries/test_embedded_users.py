"""Unmodified packages on `miniredis.open`, each with a kill in the middle, and a Node suite on `miniredis --test`.

The applications are those of examples/application.  The programs in embedded/ use them, and end with "all well".
"""

import os
import shutil
from pathlib import Path

import hiredis
import pytest

from budget import nightly_except

from system.conftest import ENVIRONMENT, ROOT, program
from system.environments import PINS, node_environment, redis_py, site_packages
from system.nodes import until
from system.programs import output_of

PROGRAMS = Path(__file__).parent.with_name("embedded")
EXAMPLES = ROOT / "examples"

GUNICORN = "web_workers.py gunicorn django_visits:app --bind 127.0.0.1:{port} --workers 2 --max-requests 10"
#: The example -> its environment, and the program that uses it.
APPLICATIONS = {
    "fastapi_visits.py": ("applications", "web_workers.py uvicorn fastapi_visits:app --port {port} --workers 2"),
    "django_visits.py": ("applications", f"{GUNICORN} --preload"),
    "django_visits.py without preload": ("applications", GUNICORN.replace("10", "25")),
    "docket_tasks.py": ("applications", "docket_kill.py"),
    "celery_tasks.py": ("celery", "celery_kill.py"),
    "rq_jobs.py": ("rq", "rq_kill.py"),
    "redisvl_films.py": ("redisvl", "redisvl_kill.py"),
    "langgraph_notes.py": ("langgraph", "langgraph_kill.py"),
}

#: The environment -> the functions of url_libraries.py for its libraries.
URL_LIBRARIES = {
    "applications": "django docket",
    "arq": "arq",
    "caches": "redis_py redis_py_async dogpile cashews",
    "celery": "celery kombu",
    "channels-redis": "channels",
    "django-redis": "django_redis",
    "dramatiq": "dramatiq",
    "huey": "huey",
    "langgraph": "langgraph langgraph_async langchain",
    "limits": "limits limits_async",
    "redisvl": "pydantic redisvl redisvl_async",
    "rq": "rq",
    "url-users": "saq aiocache",
    "walrus": "walrus",
}

#: The last release of each minor version of redis-py, and 8.0.0, which differs on Unix sockets.
REDIS_PY = """
    5.3.1 6.0.0 6.1.1 6.2.0 6.3.0 6.4.0 7.0.1 7.1.1 7.2.2 7.3.1 7.4.1 8.0.0 8.0.1 8.1.0 8.2.1
""".split()  # noqa: SIM905


def run(environment: str, command: str, folder: Path) -> None:
    """Run a program in the Python with the wheel, with the packages of an environment; nothing may keep running."""
    run_with(site_packages(environment), command, folder)


def run_with(packages: Path | str, command: str, folder: Path) -> None:
    name, *words = command.split()
    variables = {"HOME": str(folder), "PYTHONPATH": f"{packages}:{EXAMPLES / 'application'}"}
    assert output_of(program("python"), PROGRAMS / name, *words, folder=folder, **variables).endswith("all well\n")
    until(lambda: f"{folder.resolve()}/data" not in output_of("ps", "-A", "-ww", "-o", "args"), "it still runs", 30)


@pytest.mark.timeout(300)  # the first run installs
@pytest.mark.parametrize("name", nightly_except(APPLICATIONS, "rq_jobs.py"))
def test_an_application_goes_on_after_a_kill(name: str, tmp_path: Path) -> None:
    run(*APPLICATIONS[name], tmp_path)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("environment", nightly_except(URL_LIBRARIES, "caches", "redisvl"))
def test_libraries_take_the_tcp_url(environment: str, tmp_path: Path) -> None:
    run(environment, f"url_libraries.py {URL_LIBRARIES[environment]}", tmp_path)


@pytest.mark.nightly
@pytest.mark.timeout(400)
def test_celery_works_off_a_backlog_that_is_larger_than_memory(tmp_path: Path) -> None:
    run("celery", "celery_backlog.py", tmp_path)


@pytest.mark.timeout(300)
def test_caching_libraries_memoize_more_than_fits_in_memory(tmp_path: Path) -> None:
    """With the example memoize.py."""
    run("caches", "memoize_twice.py", tmp_path)


@pytest.mark.parametrize("environment", nightly_except(["redis-5", "redis-6", "redis-7"], "redis-5"))
def test_clients_work_with_older_major_versions_of_redis_py(environment: str, tmp_path: Path) -> None:
    run(environment, "clients_kill.py", tmp_path)


@pytest.mark.parametrize("version", nightly_except(REDIS_PY, "8.0.0"))
def test_clients_take_the_usual_options_in_each_minor_version_of_redis_py(version: str, tmp_path: Path) -> None:
    run_with(redis_py(version), "client_options.py", tmp_path)


@pytest.mark.parametrize("parser", ["hiredis", "without-hiredis"])
@pytest.mark.parametrize("version", nightly_except(REDIS_PY, REDIS_PY[0], REDIS_PY[-1]))
def test_clients_behave_as_those_of_each_minor_version_of_redis_py(version: str, parser: str, tmp_path: Path) -> None:
    (tmp_path / "hiredis").symlink_to(Path(hiredis.__file__).parent)
    run_with(f"{redis_py(version)}:{tmp_path}", f"client_shortcuts.py {parser}", tmp_path)


@pytest.mark.parametrize("kind", nightly_except(["unknown", "unknown beta"], "unknown beta"))
def test_an_unknown_version_of_redis_py_gets_no_shortcuts(kind: str, tmp_path: Path) -> None:
    run_with(redis_py(REDIS_PY[-1]), f"client_shortcuts.py without-hiredis {kind}", tmp_path)


def test_the_list_of_versions_ends_with_the_pinned_redis_py() -> None:
    assert f"redis=={REDIS_PY[-1]}" in (PINS / "redis.txt").read_text().split()


@pytest.mark.nightly
@pytest.mark.parametrize("name", ["gevent_kill.py", "gevent_late.py"])
def test_under_gevent_a_waiting_client_lets_the_server_be_restarted(name: str, tmp_path: Path) -> None:
    run("freezegun", name, tmp_path)


@pytest.mark.timeout(300)
def test_a_suite_for_node_controls_clock_and_faults(tmp_path: Path) -> None:
    shutil.copy(EXAMPLES / "testing" / "session.test.js", tmp_path)
    (tmp_path / "node_modules").symlink_to(node_environment() / "node_modules")
    path = f"{ENVIRONMENT / 'bin'}:{os.environ['PATH']}"
    assert "end after half an hour" in output_of("node", "--test", "session.test.js", folder=tmp_path, PATH=path)
