"""Creates the objects that are missing on a path, if json-auto-create-deep-paths is set.

A write whose path meets a missing object does other things with that setting than without it.  Its record must not
depend on the setting, so it is replayed place by place, with paths that exist.
"""

from typing import NamedTuple, cast

from miniredis.modules.api import Context
from miniredis.modules.json.packing import Keys
from miniredis.modules.json.path import Path
from miniredis.modules.json.path_parser import LONGEST_PATH
from miniredis.modules.json.query import Match, Walk
from miniredis.modules.json.text import Json, serialize
from miniredis.modules.json.value import JsonValue
from miniredis.modules.json_directives import CREATES_PATHS


class PlaceReplay:
    """Collects a command for each changed place of one document, in the order of the changes."""

    def __init__(self, key: bytes) -> None:
        self._key = key
        #: None if the whole document is replayed.
        self._commands: list[list[bytes]] | None = []

    def add(self, name: bytes, keys: Keys, arguments: list[bytes]) -> None:
        """Servers differ in how a path escapes a name, so such a name is not used."""
        if self._commands is not None:
            path = b"$" + b"".join([b"[%b]" % serialize(key) for key in keys])
            if b"\\" in path or "" in keys or len(path) >= LONGEST_PATH:
                self._commands = None
            else:
                self._commands.append([name, self._key, path, *arguments])

    def use_whole_document(self) -> None:
        self._commands = None

    def record(self, ctx: Context, document: JsonValue) -> None:
        """Call this after the last change."""
        if self._commands is None and ctx.effects.replaying:
            ctx.replay_as([b"JSON.SET", self._key, b"$", serialize(document.root)])
        for argv in self._commands or []:
            ctx.replay_as(argv)


class Missing(NamedTuple):
    """Names to create in an existing object, each inside the one before; the last one gets the value."""

    owner: Match
    names: list[str]

    def depth(self) -> int:
        return len(self.owner.keys()) + len(self.names)

    def create(self, document: JsonValue, value: Json, replay: PlaceReplay | None) -> None:
        self._put(document, value)
        if replay is not None:
            first = cast("dict[str, Json]", self.owner.node)[self.names[0]]
            replay.add(b"JSON.SET", [*self.owner.keys(), self.names[0]], [serialize(first)])

    def _put(self, document: JsonValue, value: Json) -> None:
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


def creates_paths(ctx: Context, is_needed: bool = False) -> bool:
    """`is_needed`: the command would change nothing otherwise.

    Redis logs such a write as it was received, but only if it has changed something.
    """
    return (is_needed and ctx.client.is_replaying) or ctx.server.config.flag(CREATES_PATHS.name)


def replay_by_place(
    ctx: Context, key: bytes, path: Path, root: Json, overlaps: bool, creates: bool
) -> PlaceReplay | None:
    """None if a write to this path can be replayed as it was received.

    `overlaps`: the path has found a node twice, or inside another one.  `creates`: the setting matters to this write.
    """
    if not ctx.effects.replaying:
        return None
    has_new_meaning = not path.is_earlier and (overlaps or path.has_filter)
    return PlaceReplay(key) if has_new_meaning or (creates and path.lacks_last_names(root)) else None


def find_or_plan(path: Path, root: Json) -> list[Match | Missing]:
    """The nodes at the path and the places where one can be created, in document order."""
    names = path.last_names()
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
