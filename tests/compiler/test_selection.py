"""The lists of what the build compiles agree with the source."""

import ast
import importlib
from fnmatch import filter as matching

import pytest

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


@pytest.mark.medium
def test_each_hot_function_exists():
    """A function that was renamed or moved would no longer be optimised."""
    compiled = compiled_modules()
    gone = [
        f"{module}: {name}"
        for module, names in hot_functions().items()
        for name in names - {"*", *(functions_in(body_of(module)) if module in compiled else ())}
    ]
    assert gone == [], "run `make profile`"


@pytest.mark.medium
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


def assigned_in(node):
    """The names to which a class body assigns, each with whether it is a ClassVar."""
    for each in node.body:
        if isinstance(each, ast.Assign):
            yield from ((name.id, False) for target in each.targets for name in ast.walk(target) if hasattr(name, "id"))
        elif isinstance(each, ast.AnnAssign) and each.value is not None:
            yield each.target.id, "ClassVar" in ast.unparse(each.annotation)


def hidden_overrides(subclass, base):
    """What the body of an interpreted class defines, though the compiled code of this base will never see it.

    Compiled code reads an attribute from the instance's struct, and calls a static, class or final method directly.
    Other methods and properties it looks up in the subclass.
    """
    own = {name for name, _ in assigned_in(subclass)} | {each.name for each in subclass.body if hasattr(each, "name")}
    attributes = {name for name, is_of_class in assigned_in(base) if not is_of_class}
    attributes |= {each.target.id for each in base.body if isinstance(each, ast.AnnAssign) and each.value is None}
    attributes |= {
        each.attr
        for each in ast.walk(base)
        if isinstance(each, ast.Attribute) and isinstance(each.ctx, ast.Store) and ast.unparse(each.value) == "self"
    }
    bound_early = {
        each.name
        for each in base.body
        if isinstance(each, ast.FunctionDef)
        and {"staticmethod", "classmethod", "final"} & set(map(ast.unparse, each.decorator_list))
    }
    return sorted(own & (attributes | bound_early) - {"__slots__"})


@pytest.mark.parametrize(
    ("base", "subclass", "is_hidden"),
    [
        ("x = False", "x = True", True),
        ("x: int", "x: int = 1", True),
        ("def __init__(self): self.x = 1", "@property\n def x(self): ...", True),
        ("@staticmethod\n def x(): ...", "@staticmethod\n def x(): ...", True),
        ("def x(self): ...", "def x(self): ...", False),
        ("x = False", "def __init__(self): self.x = True", False),
    ],
)
def test_overrides_that_compiled_code_cannot_see_are_found(base, subclass, is_hidden):
    nodes = [ast.parse(f"class C:\n {body}").body[0] for body in (subclass, base)]
    assert hidden_overrides(*nodes) == ["x"] * is_hidden


@pytest.mark.medium
def test_interpreted_classes_override_nothing_that_their_compiled_bases_cannot_see():
    compiled = set(compiled_modules())
    hidden = []
    for module in sorted(set(MODULES) - compiled - ONLY_ON_WINDOWS):
        for name, node in classes_of(module).items():
            lineage = getattr(getattr(importlib.import_module(module), name), "__mro__", ())
            # An interpreted class may also come before the compiled one as a second base.
            bodies = [node]
            for base in [each for each in lineage[1:] if each.__module__ in MODULES]:
                base_node = classes_of(base.__module__)[base.__name__]
                if base.__module__ not in compiled:
                    bodies.append(base_node)
                elif not issubclass(base, Exception) and "Protocol" not in " ".join(map(ast.unparse, base_node.bases)):
                    found = [each for body in bodies for each in hidden_overrides(body, base_node)]
                    hidden += [f"{module}: {name}.{each} of {base.__name__}" for each in found]
    assert hidden == [], "set it in __init__, or pass it to the base class"
