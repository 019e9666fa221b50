"""Packages that others build on Redis, unmodified, each in an environment of its own: queues, locks, limits, search.

What one does stands in users/, as a program that ends with "all well" or with what was wrong.
"""

import sys
from pathlib import Path

import pytest

from budget import nightly_except

from oracle.servers import ServerProcess
from system.conftest import Start
from system.environments import node_environment, python_environment
from system.programs import output_of

PROGRAMS = Path(__file__).parent.with_name("users")

#: The program -> its environment.
PYTHON = {
    "rq_queue": "rq",
    "celery_queue": "celery",
    "huey_queue": "huey",
    "dramatiq_queue": "dramatiq",
    "arq_queue": "arq",
    "redis_locks": "redis",
    "limits_windows": "limits",
    "channels_layers": "channels-redis",
    "django_cache": "django-redis",
    "walrus_containers": "walrus",
}
#: Programs that use search or vectors, and the package of each.
SEARCHING = {
    "redis_om_models": "redis-om",
    "redisvl_search": "redisvl",
    "langgraph_memory": "langgraph",
    "llama_index_store": "llama-index",
    "mem0_memories": "mem0",
}
NODE = ["bullmq_queue", "ioredis_scripts"]


def run(server: ServerProcess, folder: Path, *command: str) -> None:
    """The program gets the server's address in URL, and writes what it writes in the folder."""
    url = f"redis://127.0.0.1:{server.port}/0"
    assert output_of(*command, folder=folder, URL=url, PYTHONPATH=str(PROGRAMS)).endswith("all well\n")


@pytest.mark.timeout(300)  # the first run installs
@pytest.mark.parametrize("name", nightly_except(PYTHON, "rq_queue", "celery_queue", "redis_locks"))
def test_of_python(name: str, empty: ServerProcess, tmp_path: Path) -> None:
    programs = python_environment(PYTHON[name])
    run(empty, tmp_path, str(programs / "python"), str(PROGRAMS / f"{name}.py"))


@pytest.mark.timeout(300)
@pytest.mark.parametrize("name", NODE)
def test_of_node(name: str, empty: ServerProcess, tmp_path: Path) -> None:
    folder = node_environment()
    program = folder / f"{name}.js"  # node looks for packages from where the program is
    program.write_text((PROGRAMS / f"{name}.js").read_text())
    run(empty, tmp_path, "node", str(program))


@pytest.mark.timeout(600)  # the first run installs
@pytest.mark.parametrize("name", nightly_except(SEARCHING, "redisvl_search"))
def test_a_package_that_searches(name: str, start: Start, tmp_path: Path) -> None:
    server = start()
    programs = python_environment(SEARCHING[name])
    run(server, tmp_path, str(programs / "python"), str(PROGRAMS / f"{name}.py"))
    assert "Traceback" not in server.output, server.output[-3000:]


def test_a_session_of_txredisapi(empty: ServerProcess) -> None:
    """On the real reactor of a process of its own."""
    assert output_of(sys.executable, PROGRAMS.with_name("txredisapi_session.py"), str(empty.port)) == "all well\n"
