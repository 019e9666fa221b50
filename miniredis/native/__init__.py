"""The modules that are written in C, and the only way to them.  Their source is in the project's folder `native`.

An installation without a C compiler has none of them.  So each function has a twin in Python, or its caller another
way to the same result.  Beside each NAME.c, the stub NAME.pyi lists its functions.
"""

from __future__ import annotations

from importlib import import_module
from types import ModuleType
from typing import Any, Final

#: NAME.c is built as the module _NAME of this package.
MODULES: Final = (
    "bits", "bytework", "clock", "counting", "decimals", "defrag", "digests", "doc_sets", "entries", "filters",
    "growth", "id_maps", "info_lines", "intsets", "item_packs", "json_paths", "json_text", "list_packs", "lua_bridge",
    "lzf", "membership", "plain_values", "positions", "postings", "ranges", "rdb_items", "records", "samples",
    "score_packs", "score_trees", "sorting", "terms", "tls", "vectors",
)  # fmt: skip


def native_module(module: str) -> ModuleType | None:
    """The module, or None if it was not built.  A misspelt name raises an error, and does not just cost speed."""
    if module not in MODULES:
        raise LookupError(f"there is no module {module!r} in C")
    try:
        return import_module(f"{__name__}._{module}")
    except ModuleNotFoundError:
        return None


def from_native(module: str, name: str, twin: object) -> Any:
    """A function or class of a module, or `twin` if the module was not built.  A built module must have the name.

    For mypy, tools/native_types.py replaces `Any` by the types of the stub and of the twin.
    """
    found = native_module(module)
    return twin if found is None else getattr(found, name)
