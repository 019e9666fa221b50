"""Servers in memory with modules, for the tests of this folder."""

import sys
from collections.abc import Callable
from types import SimpleNamespace
from unittest.mock import patch

from config.building import config_with
from machines.engines import build_engine_quickly
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.config.config import Config
from miniredis.modules.api import CommandGroup, Context, Module
from miniredis.testing.memory import START_MS, MemoryClient, MemoryServer


def configured(*modules: bytes, **settings: bytes) -> Config:
    """A configuration that loads these modules; `_` in a name stands for `-`."""
    config = config_with(**{"enable_module_command": b"yes", "enable_debug_command": b"yes", **settings})
    config.assign_lines("loadmodule", [module.split() for module in modules])
    return config


def server_of(config: Config, start_ms: int = START_MS) -> MemoryServer:
    """Its modules are not looked for among the entry points, for which all installed packages would be read."""
    with patch("importlib.metadata.entry_points", lambda **chosen: []):
        return MemoryServer(config, start_ms=start_ms, build=build_engine_quickly)


def serving(*modules: bytes, **settings: bytes) -> tuple[MemoryServer, MemoryClient]:
    server = server_of(configured(*modules, **settings))
    return server, server.connect()


def serving_code(**commands: Callable[[Context, list[bytes]], object]) -> tuple[MemoryServer, MemoryClient]:
    """A server with the module `own`, which has these commands; each may write the key in its first argument."""
    group = CommandGroup("module")
    for name, code in commands.items():
        group.command(name.upper(), arity=-1, flags="write", keys=CHANGE_KEY)(code)
    sys.modules["own"] = SimpleNamespace(module=Module("own", 1, groups=[group]))
    try:
        return serving(b"own")
    finally:
        del sys.modules["own"]


def call(client: MemoryClient, text: str) -> bytes:
    """Send a command and return the encoded reply."""
    return client.call(*text.encode().split())
