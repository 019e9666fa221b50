"""Finds each kind of standing problem that the server declares, for the page that lists them and for their tests."""

from importlib import import_module
from pathlib import Path

from miniredis.dispatch.problems import ProblemKind

ROOT = Path(__file__).resolve().parents[1]


def declared_kinds() -> dict[str, list[ProblemKind]]:
    """By their names; a few names have a second remedy for other circumstances."""
    found: dict[str, list[ProblemKind]] = {}
    for path in sorted((ROOT / "miniredis").rglob("*.py")):
        if "ProblemKind(" in path.read_text(encoding="utf-8"):
            module = import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))
            for kind in [each for each in vars(module).values() if isinstance(each, ProblemKind)]:
                if kind not in found.setdefault(kind.name, []):
                    found[kind.name].append(kind)
    return dict(sorted(found.items()))
