"""The syntax trees of source files, shared by all tests: parsing or walking the whole package takes seconds."""

import ast
from functools import cache
from pathlib import Path

LEAVES = (ast.Name, ast.Constant, ast.expr_context)


@cache
def tree_of(path: Path) -> ast.Module:
    return ast.parse(path.read_bytes())


@cache
def nodes_of(tree: ast.AST) -> list[ast.AST]:
    """All nodes but the plain names and constants, which are most of them."""
    nodes = [tree]
    for node in nodes:
        nodes += [child for child in ast.iter_child_nodes(node) if not isinstance(child, LEAVES)]
    return nodes
