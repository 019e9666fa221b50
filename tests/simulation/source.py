"""Changes the server's source while it is imported: marks become counters, and plants become bugs.

A *mark* is a comment on a line of its own, `# rare: a page is thawed`, so it costs a real server nothing.  Here a call
takes its place.  A compiled module has no source to change, and its marks do not count.
"""

import ast
import re
import sys
from collections import Counter
from importlib.machinery import PathFinder, SourceFileLoader
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple

PACKAGE = Path(find_spec("miniredis").origin).parent
MARK = re.compile(r"^( +)# rare: (.+)$", re.MULTILINE)
#: The mark before each planted statement.
PLANT = "the plant"
#: Called with the name of each mark that is reached.
listeners: list = []


class Change(NamedTuple):
    """`file` is the end of a path.  Of all such files only one may have the text `old`, and only once."""

    file: str
    old: str
    new: str

    def path(self) -> Path:
        found = [path for path in PACKAGE.rglob(self.file) for _ in range(path.read_text().count(self.old))]
        if len(found) != 1:
            raise LookupError(f"{self.file} has this text {len(found)} times: {self.old}")
        return found[0]


def marks_in_source() -> Counter:
    """The marks of all modules that run interpreted."""
    paths = [path for path in PACKAGE.rglob("*.py") if not _is_compiled(path)]
    return Counter(name for path in paths for _, name in MARK.findall(path.read_text()))


def _is_compiled(path: Path) -> bool:
    return not isinstance(PathFinder.find_spec(path.stem, [str(path.parent)]).loader, SourceFileLoader)


def code_of(path: Path, changes: list[Change]):
    text, planted_at = path.read_text(), []
    for change in changes:
        common = next((at for at, pair in enumerate(zip(*change[1:], strict=False)) if pair[0] != pair[1]), 0)
        planted_at.append(text.count("\n", 0, text.index(change.old) + common) + 1)
        text = text.replace(change.old, change.new)
    tree = ast.parse(MARK.sub(lambda mark: f"{mark[1]}__reach__({mark[2]!r})", text), path)
    for line in planted_at:
        _mark_statement(tree, line)
    return compile(tree, path, "exec", dont_inherit=True)


def _mark_statement(tree: ast.AST, line: int) -> None:
    """Count the innermost statement on this line, so that a plant that is missed shows whether it has run."""
    blocks = [getattr(node, part, None) for node in ast.walk(tree) for part in ("body", "orelse", "finalbody")]
    around = [
        (block, each)
        for block in blocks
        if isinstance(block, list)
        for each in block
        if each.lineno <= line <= each.end_lineno
    ]
    for block, statement in around[-1:]:
        [call] = ast.increment_lineno(ast.parse(f"__reach__({PLANT!r})"), line - 1).body
        block.insert(block.index(statement), call)


def _reach(name: str) -> None:
    for listener in listeners:
        listener(name)


class _Loader(SourceFileLoader):
    changes: list[Change]

    def exec_module(self, module) -> None:
        module.__reach__ = _reach
        exec(code_of(Path(self.path), self.changes), vars(module))


class _Finder:
    def __init__(self, changes: list[Change]) -> None:
        self._changes = [(str(change.path()), change) for change in changes]

    def find_spec(self, name: str, folders, target=None):
        spec = PathFinder.find_spec(name, folders) if name.startswith("miniredis.") else None
        if spec is not None and isinstance(spec.loader, SourceFileLoader):
            changes = [change for path, change in self._changes if path == spec.origin]
            if changes or b"# rare: " in spec.loader.get_data(spec.origin):
                spec.loader = _Loader(name, spec.origin)
                spec.loader.changes = changes
        return spec


def install(changes: list[Change]) -> None:
    if compiled := [change.file for change in changes if _is_compiled(change.path())]:
        sys.exit(f"A plant needs the interpreted server, but {compiled[0]} is compiled.")
    sys.meta_path.insert(0, _Finder(changes))
