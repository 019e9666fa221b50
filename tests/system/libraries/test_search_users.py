"""Packages that search in Redis, unmodified: vectors, agents' memories and object mapping."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from budget import nightly_except

from oracle.servers import ServerProcess
from system.environments import python_environment
from system.libraries.test_users import PROGRAMS, run

#: The program -> its environment.
PYTHON = {
    "redis_om_models": "redis-om",
    "redisvl_search": "redisvl",
    "langgraph_memory": "langgraph",
    "llama_index_store": "llama-index",
    "mem0_memories": "mem0",
}


@pytest.mark.timeout(600)  # the first run installs
@pytest.mark.parametrize("name", nightly_except(PYTHON, "redisvl_search"))
def test_a_package_that_searches(name: str, start: Callable[..., ServerProcess], tmp_path: Path) -> None:
    server = start()
    programs = python_environment(PYTHON[name])
    run(server, tmp_path, str(programs / "python"), str(PROGRAMS / f"{name}.py"))
    assert "Traceback" not in server.output, server.output[-3000:]
