"""Delays the execution of modules that Twisted imports but a server seldom uses.

Twisted imports asyncio, for example, for three names in its annotations and checks, and asyncio imports ssl, subprocess
and logging.  The modules below are executed when something uses a name of theirs for the first time.  docs/tricks.rst
has the gain.
"""

from __future__ import annotations

import importlib.util
import sys
from _thread import RLock
from collections.abc import Awaitable, Coroutine
from types import CoroutineType, GeneratorType, ModuleType
from typing import Any, Final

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


def load_late(name: str, **substitutes: object) -> None:
    """Delay the execution of a module, unless it was imported before."""
    if name in sys.modules:
        return
    spec = importlib.util.find_spec(name)  # imports the package of the module
    if spec is None or spec.loader is None:
        return
    module = importlib.util.module_from_spec(spec)
    module.__class__ = LateModule
    _substitutes[name] = substitutes
    sys.modules[name] = module
    package, _, own_name = name.rpartition(".")
    if package:
        # `from package import module` then finds the attribute.
        setattr(sys.modules[package], own_name, module)


def is_coroutine(value: object) -> bool:
    """Substitute for asyncio.iscoroutine(), which Twisted calls for results of inlineCallbacks functions.

    Before Python 3.12 that function accepts generators as well; Twisted accepts them in any case.
    """
    return isinstance(value, CoroutineType | GeneratorType | Coroutine)


def get_module(name: str) -> object:
    """Substitute for twisted.python.modules.getModule(), which only the search for plugins calls."""
    modules: Any = sys.modules["twisted.python.modules"]
    execute(modules)
    return modules.getModule(name)


def load_unused_late() -> None:
    """Delay the modules that a server seldom uses.  Call this before Twisted is imported; later it has no effect."""
    load_late("http.cookiejar")
    # Twisted uses the two classes in annotations only.
    load_late("asyncio", iscoroutine=is_coroutine, Future=Awaitable, AbstractEventLoop=object)
    load_late("twisted.python.modules", getModule=get_module)


def end_substitutes() -> None:
    """Give all later imports the real names.  Call this after Twisted was imported."""
    _substitutes.clear()
