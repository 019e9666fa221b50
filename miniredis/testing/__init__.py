"""Test servers inside the process, with a controllable clock and faults; the pytest plugin; fakeredis's names.

Each name is imported at its first use, because pytest loads the plugin of this package in every run of every project
that has miniredis installed, and that must not take time.
"""

from __future__ import annotations

import gc
import sys
from importlib import import_module
from importlib.util import find_spec
from types import ModuleType
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from miniredis.testing import aioredis as aioredis
    from miniredis.testing.data import Scores as Scores
    from miniredis.testing.fakes.fake_asyncio import FakeAsyncConnection as FakeAsyncConnection
    from miniredis.testing.fakes.fake_asyncio import FakeAsyncRedis as FakeAsyncRedis
    from miniredis.testing.fakes.fake_asyncio import FakeAsyncRedisConnection as FakeAsyncRedisConnection
    from miniredis.testing.fakes.fake_cluster import FakeCluster as FakeCluster
    from miniredis.testing.fakes.fake_redis import FakeConnection as FakeConnection
    from miniredis.testing.fakes.fake_redis import FakeRedis as FakeRedis
    from miniredis.testing.fakes.fake_redis import FakeRedisConnection as FakeRedisConnection
    from miniredis.testing.fakes.fake_redis import FakeStrictRedis as FakeStrictRedis
    from miniredis.testing.fakes.fake_sentinel import FakeSentinel as FakeSentinel
    from miniredis.testing.fakes.fake_server import FakeServer as FakeServer
    from miniredis.testing.fakes.fake_tcp import TcpFakeServer as TcpFakeServer
    from miniredis.testing.fakes.fake_valkey import FakeAsyncValkey as FakeAsyncValkey
    from miniredis.testing.fakes.fake_valkey import FakeStrictValkey as FakeStrictValkey
    from miniredis.testing.fakes.fake_valkey import FakeValkey as FakeValkey
    from miniredis.testing.in_memory.memory_stage import StartFailed as StartFailed
    from miniredis.testing.server import MiniRedis as MiniRedis

#: Each name -> the module that defines it.
PLACES = {
    "MiniRedis": "server",
    "Scores": "data",
    "StartFailed": "in_memory.memory_stage",
    "FakeServer": "fakes.fake_server",
    "FakeRedis": "fakes.fake_redis",
    "FakeStrictRedis": "fakes.fake_redis",
    "FakeConnection": "fakes.fake_redis",
    "FakeRedisConnection": "fakes.fake_redis",
    "FakeAsyncRedis": "fakes.fake_asyncio",
    "FakeAsyncConnection": "fakes.fake_asyncio",
    "FakeAsyncRedisConnection": "fakes.fake_asyncio",
    "FakeValkey": "fakes.fake_valkey",
    "FakeStrictValkey": "fakes.fake_valkey",
    "FakeAsyncValkey": "fakes.fake_valkey",
    "FakeValkeyConnection": "fakes.fake_valkey",
    "FakeAsyncValkeyConnection": "fakes.fake_valkey",
    "TcpFakeServer": "fakes.fake_tcp",
    "FakeCluster": "fakes.fake_cluster",
    "FakeSentinel": "fakes.fake_sentinel",
}
#: The modules above that need a client library -> that library.
LIBRARIES = {
    "fakes.fake_redis": "redis",
    "fakes.fake_asyncio": "redis",
    "fakes.fake_sentinel": "redis",
    "fakes.fake_valkey": "valkey",
}
#: The version of fakeredis that the Fake classes replace.  It is `__version__`, by which suites choose their tests.
FAKEREDIS_VERSION = "2.42.0"


def replace_fakeredis() -> None:
    """Let `import fakeredis` and `fakeredis.aioredis` give this package, for the rest of the process.

    Modules that have imported the real one before keep it.
    """
    for name in [name for name in sys.modules if name.partition(".")[0] == "fakeredis"]:
        del sys.modules[name]
    sys.modules["fakeredis"] = sys.modules[__name__]
    if _is_installed("redis"):
        sys.modules["fakeredis.aioredis"] = _import("aioredis")


def _is_installed(library: str) -> bool:
    return library in sys.modules or find_spec(library) is not None


def _public_names() -> list[str]:
    """The names that can be imported with the installed client libraries."""
    usable = [name for name, place in PLACES.items() if place not in LIBRARIES or _is_installed(LIBRARIES[place])]
    return [*usable, "replace_fakeredis"]


def __dir__() -> list[str]:
    return sorted({*globals(), *_public_names()})


def __getattr__(name: str) -> object:
    if name == "__all__":
        return _public_names()
    if name == "__version__":
        return FAKEREDIS_VERSION
    if name == "aioredis":
        return _import(name)
    if name not in PLACES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    found: object = getattr(_import(PLACES[name]), name)
    globals()[name] = found  # the next use does not call this function
    return found


def _import(module: str) -> ModuleType:
    # All objects that an import creates stay, so the garbage collector would only waste time.
    collects = gc.isenabled()
    gc.disable()
    try:
        return import_module(f"miniredis.testing.{module}")
    finally:
        # Move all objects to the oldest generation.
        gc.freeze()
        gc.unfreeze()
        if collects:
            gc.enable()
