"""Provides real threads, sockets and epoll for the server if gevent or eventlet has patched them.

The server must reply while the greenlet that uses it blocks, so it cannot be a greenlet itself.  Twisted and the
server's modules get the original modules; the tested program keeps the patched ones.
"""

import selectors
import socket
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType
from typing import Any, Final

from miniredis import real_time

#: In the order of their dependencies.
REPLACED: Final = ("_thread", "time", "select", "threading", "selectors", "socket", "queue")
#: Modules that get the original names back, except those that serve greenlets.
SERVING: Final = ("twisted.", "miniredis.")
KEPT: Final = ("miniredis.testing.", "miniredis.embedded.")
PATCHERS: Final = ("gevent", "eventlet")

_real: dict[str, ModuleType] = {}


def are_threads_patched() -> bool:
    return type(threading.Lock()).__module__ != "_thread"


def _is_anything_patched() -> bool:
    """Those libraries can also leave the threads out."""
    used = (socket.socket, selectors.DefaultSelector)
    return are_threads_patched() or any(str(getattr(each, "__module__", "")).startswith(PATCHERS) for each in used)


def real_module(name: str) -> Any:
    """A module without patches."""
    return _real_modules()[name] if _is_anything_patched() else sys.modules.get(name) or __import__(name)


def real_threading() -> Any:
    """The module `threading`, or a copy of it while a test mocks a part.  Debuggers see only the original's threads."""
    module = real_module("threading")
    parts = (module.Thread, getattr(module.Thread, "start", None), module.Event, module.Condition)
    is_whole = all(getattr(part, "__module__", None) == module.__name__ for part in parts)
    return module if is_whole else real_time.untouched("threading")


def _real_modules() -> dict[str, ModuleType]:
    if not _real:
        before = {name: __import__(name) for name in REPLACED}
        try:
            for name in REPLACED:
                _real[name] = real_time.untouched(name)
                sys.modules[name] = _real[name]
        finally:
            sys.modules.update(before)
    return _real


@contextmanager
def real_threads() -> Iterator[None]:
    """Modules imported in this context get the original modules; at its end, Twisted and the server get them, too."""
    if not _is_anything_patched():
        yield
        pool = sys.modules.get("twisted.python.threadpool")
        if pool is not None and not isinstance(pool.ThreadPool.threadFactory, type):  # it was imported under a mock
            pool.ThreadPool.threadFactory = real_threading().Thread
        return
    before = {name: __import__(name) for name in REPLACED}
    sys.modules.update(_real_modules())
    try:
        yield
    finally:
        sys.modules.update(before)
    _put_back(before)


def _put_back(patched: dict[str, ModuleType]) -> None:
    """Replace each patched function or module in the server's modules by the original."""
    known: dict[int, object] = {}
    for name, module in patched.items():
        known[id(module)] = _real[name]
        for word, value in vars(module).items():
            if callable(value) and word in dir(_real[name]):
                known[id(value)] = getattr(_real[name], word)
    for name, module in list(sys.modules.items()):
        if name.startswith(SERVING) and not name.startswith(KEPT):
            for word, value in list(vars(module).items()):
                if id(value) in known:
                    setattr(module, word, known[id(value)])
    pool = sys.modules.get("twisted.python.threadpool")
    if pool is not None:
        pool.ThreadPool.threadFactory = _real["threading"].Thread
        pool.ThreadPool.currentThread = staticmethod(_real["threading"].current_thread)
