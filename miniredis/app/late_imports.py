"""Delays the execution of modules that Twisted imports but a server seldom uses.

Twisted imports asyncio, for example, for three names in its annotations and checks, and asyncio imports ssl, subprocess
and logging.  The modules below are executed when something uses a name of theirs for the first time.

The delay saves 2.6 and 3.0 MB of an empty server's resident memory for asyncio and http.cookiejar, 7 and 8%.  Most of
the others take 1 to 8 ms to import.  Under `twistd` and in applications it has no effect.
tests/app/test_late_imports.py fails if Twisted uses these modules earlier, or a substitute in another way.
"""

import sys
from _thread import RLock
from collections.abc import Awaitable, Coroutine, Sequence
from functools import partial
from importlib.machinery import ModuleSpec, PathFinder
from types import CoroutineType, ModuleType
from typing import Any, Final, cast

#: Only one thread executes a module.
_lock: Final = RLock()
#: Substitutes for names that Twisted imports from a module but uses later, by module.
_substitutes: Final[dict[str, dict[str, object]]] = {}


class LateModule(ModuleType):
    """A module that is executed at the first use of a name that has no substitute; then it is an ordinary module.

    `from module import name` is a use, too: only substitutes avoid the execution there.
    """

    def __getattr__(self, name: str) -> Any:
        # The import system looks for special names, such as __path__.  `from module import *` begins with __all__.
        if name.startswith("__") and name != "__all__":
            raise AttributeError(f"module {self.__name__!r} has no attribute {name!r}")
        substitutes = _substitutes.get(self.__name__, {})
        if name in substitutes:
            return substitutes[name]
        execute(self)
        return getattr(self, name)


def execute(module: ModuleType) -> None:
    """Execute a delayed module, unless it was executed already."""
    with _lock:
        if not isinstance(module, LateModule):
            return
        assert module.__spec__ is not None and module.__spec__.loader is not None
        module.__class__ = ModuleType  # type: ignore[assignment]  # mypy sees LateModule only
        try:
            module.__spec__.loader.exec_module(module)
        except BaseException:
            module.__class__ = LateModule  # the next use tries again
            raise


class _Delaying:
    """An import hook: finds a module that is to be delayed, and loads it as a `LateModule`."""

    def find_spec(self, fullname: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(fullname, path) if fullname in _substitutes else None
        if spec is not None and spec.loader is not None:
            spec.loader, spec.loader_state = cast(Any, self), spec.loader
        return spec

    def create_module(self, spec: ModuleSpec) -> None:
        """The import system creates an ordinary module."""

    def exec_module(self, module: ModuleType) -> None:
        spec = module.__spec__
        assert spec is not None
        module.__loader__ = spec.loader = spec.loader_state
        module.__class__ = LateModule


_hook: Final = _Delaying()


def load_late(name: str, **substitutes: object) -> None:
    """Delay the execution of a module, unless it was imported before."""
    _substitutes[name] = substitutes
    if _hook not in sys.meta_path:
        sys.meta_path.insert(0, _hook)


def load_at_call(name: str, *functions: str) -> None:
    """As `load_late`, with substitutes that execute the module when they are called."""
    load_late(name, **{function: partial(_call, name, function) for function in functions})


def _call(name: str, function: str, /, *arguments: object, **keywords: object) -> object:
    module = sys.modules[name]
    execute(module)
    return getattr(module, function)(*arguments, **keywords)


def is_coroutine(value: object) -> bool:
    """Substitute for asyncio.iscoroutine(), which Twisted calls for each coroutine that it runs."""
    return isinstance(value, CoroutineType | Coroutine)


def load_unused_late() -> None:
    """Delay the modules that a server seldom uses.  Call this before Twisted is imported; later it has no effect."""
    for name in ("http.cookiejar", "ipaddress", "pathlib", "pickle", "pty", "tokenize"):
        load_late(name)
    for name in ("twisted.internet.udp", "twisted.internet.unix", "twisted.persisted.sob"):
        load_late(name)
    load_at_call("twisted.python.filepath", "_asFilesystemBytes", "_coerceToFilesystemEncoding")
    load_at_call("urllib.parse", "quote", "unquote")
    # Twisted uses the two classes in annotations only.
    load_late("asyncio", iscoroutine=is_coroutine, Future=Awaitable, AbstractEventLoop=object)
    if sys.implementation.name == "cpython":
        load_late("platform", python_implementation=lambda: "CPython")
    load_at_call("html", "escape")
    load_at_call("twisted.logger._json", "eventAsJSON", "eventFromJSON", "eventsFromJSONLogFile", "jsonFileLogObserver")
    load_at_call("twisted.python.modules", "getModule")


def end_substitutes() -> None:
    """Give all later imports the real names.  Call this after Twisted was imported."""
    _substitutes.clear()
    if _hook in sys.meta_path:
        sys.meta_path.remove(_hook)
