"""Finds the constants of the server that may choose between two paths: sizes, counts and times."""

import ast
from collections import defaultdict
from functools import cache

from simulation.source import PACKAGE

PACKAGES = "resp datatypes formats keyspace commands dispatch engine_commands scripting persistence replication cluster"
_ORDERS = ast.Lt, ast.LtE, ast.Gt, ast.GtE
_BOUNDING_CALLS = "min", "max", "range", "islice"
#: A smaller number that is only tested for equality is a tag, and a larger one is the limit of a type.
LEAST_COUNT, MOST = 256, 1 << 31


def _number_of(node: ast.expr | None) -> float | None:
    parts = list(ast.walk(node)) if node else [node]
    is_literal = all(isinstance(each, ast.BinOp | ast.operator | ast.Constant) for each in parts)
    value = eval(ast.unparse(node)) if is_literal else None
    return value if type(value) in (int, float) else None


def _uses_in(tree: ast.Module) -> dict[str, set[str]]:
    """For each name, whether it is a "bound", is "passed" to a function, or is a "tag" or a bit."""
    uses = defaultdict(set)

    def note(use: str, *nodes) -> None:
        for name in (each for node in nodes if node for each in ast.walk(node) if isinstance(each, ast.Name)):
            uses[name.id].add(use)

    for node in ast.walk(tree):
        if isinstance(node, ast.Compare):
            sides = [node.left, *node.comparators]
            if any(isinstance(each, _ORDERS) for each in node.ops):
                note("bound", *sides)
            else:
                note("tag", *[each for each in sides if isinstance(each, ast.Name | ast.Tuple)])
        elif isinstance(node, ast.Call) and ast.unparse(node.func) in _BOUNDING_CALLS:
            note("bound", *node.args)
        elif isinstance(node, ast.Call):
            note("passed", *[each for each in node.args if isinstance(each, ast.Name)])
        elif isinstance(node, ast.BinOp) and isinstance(node.op, ast.BitAnd | ast.BitOr | ast.LShift | ast.RShift):
            note("bit", *[each for each in (node.left, node.right) if isinstance(each, ast.Name)])
    return uses


@cache
def thresholds() -> dict[str, float]:
    """By their paths, as in directives.CONSTANTS."""
    values, uses = {}, defaultdict(set)
    for path in (path for name in PACKAGES.split() for path in sorted((PACKAGE / name).rglob("*.py"))):
        module, tree = ".".join(path.relative_to(PACKAGE).with_suffix("").parts), ast.parse(path.read_text())
        origins = {}
        for node in tree.body:
            if isinstance(node, ast.ImportFrom):
                origins |= {each.name: node.module.removeprefix("miniredis.") for each in node.names}
            elif isinstance(node, ast.AnnAssign | ast.Assign) and (value := _number_of(node.value)) is not None:
                target = node.target if isinstance(node, ast.AnnAssign) else node.targets[0]
                values[f"{module}.{ast.unparse(target)}"] = value
        for name, kinds in _uses_in(tree).items():
            uses[f"{origins.get(name, module)}.{name}"] |= kinds
    return {path: value for path, value in values.items() if _is_threshold(value, uses[path])}


def _is_threshold(value: float, uses: set[str]) -> bool:
    if (
        value in (0, 1)
        or value >= MOST - 1
        or "bit" in uses
        or ("tag" in uses and value < LEAST_COUNT and "bound" not in uses)
    ):
        return False
    return bool(uses & {"bound", "passed"})
