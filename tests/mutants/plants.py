"""Draws *plants*: changes of one line of the server, for the simulation to find."""

import re
from collections.abc import Iterator
from itertools import cycle
from pathlib import Path
from random import Random

from cosmic_ray.ast import ast_nodes, get_ast
from cosmic_ray.mutating import mutate_code

from mutants.operators import DropCheck, DropStatement, likely_mistakes
from mutants.subjects import LEFT_OUT, SUBJECTS
from simulation.source import PACKAGE, Change

#: A change of such a line would only alter a report, a check of the server itself, or an annotation.
REPORTING = re.compile(r"\blog\w*\(|\bproblems\.|counters\.|^\s*(assert|def|super\(\))\b|^\s*\w+: [^=]*\|")


def files_of(subject: str) -> list[Path]:
    paths = {path for pattern in SUBJECTS[subject][0].split() for path in PACKAGE.glob(pattern)}
    return sorted(path for path in paths if not any(map(path.match, LEFT_OUT)))


def _runs_later(node) -> bool:
    """Whether it is in the body of a function, other than a constructor."""
    function = node.search_ancestor("funcdef")
    return bool(function) and function.name.value != "__init__" and node.start_pos > function.children[-1].start_pos


def _draw(path: Path, chance: Random) -> Change | None:
    """A third of the plants lose a check, a third a step, and the others have a wrong operator or constant."""
    source = path.read_text()
    nodes, places = list(ast_nodes(get_ast(source))), []
    for operator in chance.choice([[DropCheck()], [DropStatement()], likely_mistakes()]):
        found = [node for node in nodes for _ in operator.mutation_positions(node)]
        places += [(operator, occurrence) for occurrence, node in enumerate(found) if _runs_later(node)]
    if not places:
        return None
    mutated = mutate_code(source, *chance.choice(places))
    old, new = source.splitlines(keepends=True), mutated.splitlines(keepends=True)
    changed = [at for at, pair in enumerate(zip(old, new, strict=False)) if pair[0] != pair[1]]
    if len(old) != len(new) or len(changed) != 1 or REPORTING.search(old[changed[0]]):
        return None
    try:
        compile(mutated, path, "exec")
    except SyntaxError:  # `not` before an assignment expression
        return None
    first = end = changed[0] + 1
    while first == end or source.count("".join(old[first:end])) > 1:
        first -= 1
    return Change(str(path.relative_to(PACKAGE)), "".join(old[first:end]), "".join(new[first:end]))


def name_of(change: Change) -> str:
    old, new = (" ".join(text.splitlines()[-1].split()) for text in change[1:])
    return f"{Path(change.file).name}: {old}  =>  {new}"


def plants_of(seed: int) -> Iterator[tuple[str, Change]]:
    """For one subject after the other.  Each plant has its own numbers, so a mend in one file changes few others."""
    drawn = set()
    for number, subject in enumerate(cycle(SUBJECTS)):
        chance, paths, change = Random(f"{seed} {number}"), files_of(subject), None
        while change is None:
            [path] = chance.choices(paths, [path.stat().st_size // 2000 for path in paths])
            change = _draw(path, chance)
        if change not in drawn:
            drawn.add(change)
            yield subject, change
