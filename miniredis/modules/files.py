"""Load a module from a Python file: `loadmodule ./stock.py`."""

import importlib.util
import os
import sys
from types import ModuleType


def is_file_name(path: str) -> bool:
    """Whether `path` names a file, not a Python module or an entry point."""
    return os.path.basename(path) != path or path.endswith(".py")


def import_file(path: str) -> ModuleType:
    """Import the file as a Python module; it may import others from its folder.  Its exceptions are passed on."""
    path = os.path.abspath(path)
    folder, file_name = os.path.split(path)
    # The prefix avoids conflicts with installed modules: the file may be named json.py.
    name = "miniredis_module_" + file_name.removesuffix(".py").replace(".", "_")
    spec = importlib.util.spec_from_file_location(name, path)
    if spec is None or spec.loader is None:
        raise ImportError(f"{path} is not a Python file")
    made = importlib.util.module_from_spec(spec)
    if folder not in sys.path:
        # Added at the end, so that the folder's files do not hide installed packages.
        sys.path.append(folder)
    # Needed while the code runs: dataclasses, for example, look up their module here.
    sys.modules[name] = made
    try:
        spec.loader.exec_module(made)
    except BaseException:
        del sys.modules[name]
        raise
    return made
