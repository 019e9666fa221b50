"""A server in memory and its clients; see tests/commands/conftest.py for what they can do."""

from types import ModuleType

import pytest

from native_build import build_native

from commands.conftest import client, record, server  # noqa: F401


@pytest.fixture(scope="session")
def lua_bridge(tmp_path_factory: pytest.TempPathFactory) -> ModuleType:
    """The C module that connects Python and Lua."""
    return build_native("lua_bridge", tmp_path_factory.mktemp("native"))
