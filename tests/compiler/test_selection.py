"""The lists of what the build compiles agree with the source."""

from __future__ import annotations

import ast
import importlib
from fnmatch import filter as matching

from miniredis import native
from syntax_trees import tree_of
from tools.compiler import selection
from tools.compiler.selection import ROOT, compiled_modules, hot_functions, module_name, source_path

MODULES = sorted(module_name(path) for path in (ROOT / "miniredis").rglob("*.py") if not path.stem.startswith("__"))
ONLY_ON_WINDOWS = {"miniredis.operating_system.win32", "miniredis.operating_system.winsock"}


def body_of(module):
    return tree_of(ROOT / source_path(module)).body


def classes_of(module):
    return {node.name: node for node in body_of(module) if isinstance(node, ast.ClassDef)}


def functions_in(body, prefix=""):
    for node in body:
        if isinstance(node, ast.FunctionDef):
            yield prefix + node.name
        elif isinstance(node, ast.ClassDef):
            yield from functions_in(node.body, f"{node.name}.")


def test_each_pattern_matches_a_module():
    patterns = [*selection.COMPILED, *selection.INTERPRETED, *selection.ALL_HOT]
    assert [pattern for pattern in patterns if not matching(MODULES, f"miniredis.{pattern}")] == []


def test_the_loader_knows_each_c_file():
    assert sorted(selection.native_modules()) == [f"miniredis.native._{name}" for name in native.MODULES]


def test_each_hot_function_exists():
    """A function that was renamed or moved would no longer be optimised."""
    compiled = compiled_modules()
    gone = [
        f"{module}: {name}"
        for module, names in hot_functions().items()
        for name in names - {"*", *(functions_in(body_of(module)) if module in compiled else ())}
    ]
    assert gone == [], "run `make profile`"


def test_interpreted_classes_derive_only_from_compiled_classes_that_allow_it():
    """Otherwise mypyc raises an error, but only for the first instance, in an installed server."""
    compiled = set(compiled_modules())
    refused = []
    for module in set(MODULES) - compiled - ONLY_ON_WINDOWS:
        for name in classes_of(module):
            for base in getattr(getattr(importlib.import_module(module), name), "__mro__", ())[1:]:
                if base.__module__ not in compiled or issubclass(base, Exception):
                    continue
                node = classes_of(base.__module__)[base.__name__]
                marks = " ".join(map(ast.unparse, [*node.decorator_list, *node.bases]))
                if not any(mark in marks for mark in ("allow_interpreted_subclasses=True", "Protocol")):
                    refused.append(f"{module}: {name} is a {base.__name__}")
    assert refused == []
