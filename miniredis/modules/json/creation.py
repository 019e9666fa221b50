"""Creates the objects that are missing on a path, if json-auto-create-deep-paths is set."""

from __future__ import annotations

from typing import NamedTuple

from miniredis.modules.api import Context
from miniredis.modules.json.path import Path
from miniredis.modules.json.query import Match, Names, Walk
from miniredis.modules.json.text import Json
from miniredis.modules.json.value import JsonValue
from miniredis.modules.json_directives import CREATES_PATHS


class Missing(NamedTuple):
    """Names to create in an existing object, each inside the one before; the last one gets the value."""

    owner: Match
    names: list[str]

    def depth(self) -> int:
        return len(self.owner.keys()) + len(self.names)

    def create(self, document: JsonValue, value: Json) -> None:
        node = self.owner.node
        for name in self.names[:-1]:
            if not isinstance(node, dict):
                return  # the value of a place that this path also matches
            if name not in node:
                document.put_name(node, name, {})
            node = node[name]
        if isinstance(node, dict):
            document.put_name(node, self.names[-1], value)

    def match(self, value: Json) -> Match:
        """The node that `create` will add."""
        found = self.owner
        for name in self.names:
            found = Match(found, name, value)
        return found


def creates_paths(ctx: Context, path: Path | None = None) -> bool:
    # A command is logged only if it changed something: if its one place is missing, the setting was on then.
    if ctx.client.is_replaying and path is not None and path.is_static():
        return True
    return ctx.server.config.flag(CREATES_PATHS.name)


def names_at_end(path: Path) -> list[str]:
    """The names with which the path ends: only these can be created."""
    names: list[str] = []
    for step in reversed(path.steps):
        if not isinstance(step, Names) or len(step.names) != 1:
            break
        names.append(step.names[0])
    return names[::-1]


def find_or_plan(path: Path, root: Json) -> list[Match | Missing]:
    """The nodes at the path and the places where one can be created, in document order."""
    names = names_at_end(path)
    places: list[Match | Missing] = []
    for match in Walk(root).find(path.steps[: len(path.steps) - len(names)], root):
        found = match
        for number, name in enumerate(names):
            if not isinstance(found.node, dict):
                break
            if name not in found.node:
                places.append(Missing(found, names[number:]))
                break
            found = Match(found, name, found.node[name])
        else:
            places.append(found)
    return places
