"""Helpers of all JSON commands: load a key's document, find and change nodes in it, create error replies."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis.modules.api import NOTIFY_MODULE, Context
from miniredis.modules.json.creation import Missing, creates_paths, find_or_plan
from miniredis.modules.json.path import Path
from miniredis.modules.json.query import Match
from miniredis.modules.json.text import DEEPEST, Json, JsonValue, depth_of, too_deep, type_of
from miniredis.resp.errors import ReplyError, error
from miniredis.resp.numbers import parse_int64

#: Removing a name from an object with at most this many names moves the last name into its place, as Redis does.
#: Larger objects keep their order.
SMALL_OBJECT: Final = 256


def _document(value: object) -> JsonValue | None:
    if value is None or isinstance(value, JsonValue):
        return value
    raise ReplyError(b"Existing key has wrong Redis type")


def read_document(ctx: Context, key: bytes) -> JsonValue | None:
    return _document(ctx.db.lookup(key))


def write_document(ctx: Context, key: bytes) -> JsonValue | None:
    return _document(ctx.db.lookup_write(key))


# -- errors


def no_document() -> ReplyError:
    return error(b"could not perform this operation on a key that doesn't exist")


def no_such_path(path: bytes, alternative: bytes = b"") -> ReplyError:
    """`alternative` names another possible reason, such as "not an array"."""
    shown = path.replace(b"\r", b" ").replace(b"\n", b" ")
    return error(b"Path '" + shown + b"' does not exist" + (b" or " + alternative if alternative else b""))


def wrong_node(wanted: bytes, found: bytes) -> ReplyError:
    return ReplyError(b"WRONGTYPE wrong type of path value - expected " + wanted + b" but found " + found)


def demand_room(ctx: Context, places: int, size: int) -> None:
    """Raise an error if `places` copies of `size` bytes exceed proto-max-bulk-len."""
    if places * size > ctx.server.config.int("proto-max-bulk-len") and not ctx.client.is_replaying:
        raise error(b"the document would become too large")


def index_of(text: bytes) -> int:
    number = parse_int64(text)
    if number is None:
        raise ReplyError(b"Couldn't parse as integer")
    return number


# -- nodes


class Place:
    """A node of a document that can be replaced or removed.  `container` is None for the root."""

    __slots__ = ("container", "depth", "document", "key", "node")

    def __init__(self, document: JsonValue, keys: list[str | int]) -> None:
        """Find the node by its keys.  Raises LookupError if it does not exist."""
        self.document = document
        self.depth = len(keys)
        self.container: dict[str, Json] | list[Json] | None = None
        self.key: str | int = ""
        node = document.root
        for key in keys:
            if isinstance(node, dict) and isinstance(key, str) or isinstance(node, list) and isinstance(key, int):
                self.container = node
                node = node[key]  # type: ignore[index]  # checked in the condition
            else:
                raise LookupError
            self.key = key
        self.node = node

    def put(self, node: Json) -> None:
        """Replace the node."""
        if self.container is None:
            self.document.replace_root(node)
        else:
            self.document.resized(node, self.node)
            self.container[self.key] = node  # type: ignore[index]  # the key was found in this container
        self.node = node

    def remove(self) -> None:
        if isinstance(self.container, dict):
            remove_name(self.document, self.container, str(self.key))
        elif isinstance(self.container, list):
            self.document.resized([], [self.container.pop(int(self.key))])


def remove_name(document: JsonValue, node: dict[str, Json], name: str) -> None:
    document.resized({}, {name: node[name]})
    if len(node) <= SMALL_OBJECT:
        names = list(node)
        last = names[-1]
        if last != name:
            moved = names.index(name)
            values = [node[each] for each in names]
            names[moved], values[moved] = last, values[-1]
            node.clear()
            node.update(zip(names[:-1], values[:-1], strict=True))
            return
    del node[name]


def edited(ctx: Context, key: bytes, document: JsonValue, event: bytes) -> None:
    """Record a change of the document: update its memory count, replicate it and send a keyspace event."""
    ctx.db.put(key, document)
    ctx.changed(NOTIFY_MODULE, event, key)


class Kind:
    """The type of node that a command works on, with the error text for other nodes."""

    def __init__(self, name: bytes, fits: Callable[[Json], bool], complaint: bytes) -> None:
        self.name = name
        self.fits = fits
        self.complaint = complaint


ARRAY: Final = Kind(b"array", lambda node: isinstance(node, list), b"not an array")
OBJECT: Final = Kind(b"object", lambda node: isinstance(node, dict), b"not an object")
STRING: Final = Kind(b"string", lambda node: isinstance(node, str), b"not a string")
BOOLEAN: Final = Kind(b"boolean", lambda node: isinstance(node, bool), b"not a bool")
NUMBER: Final = Kind(
    b"number",
    lambda node: isinstance(node, (int, float)) and not isinstance(node, bool),
    b"does not contains a number",
)


class Change:
    """A command that changes all nodes of one kind at a path.

    `start` is the value that a missing node begins with if json-auto-create-deep-paths is set, None to create none.
    """

    def __init__(
        self, ctx: Context, key: bytes, path: Path, kind: Kind, event: bytes, start: Callable[[], Json] | None = None
    ) -> None:
        self._ctx = ctx
        self._key = key
        self._path = path
        self._kind = kind
        self._event = event
        document = write_document(ctx, key)
        if document is None:
            raise no_document()
        self._document = document
        self._missing: list[tuple[Missing, Json]] = []
        if start is None or not creates_paths(ctx, path):
            self.found = path.find(document.root)
            return
        self.found = []
        for place in find_or_plan(path, document.root):
            if isinstance(place, Missing):
                value = start()
                self._missing.append((place, value))
                place = place.match(value)
            self.found.append(place)

    def demand_depth(self, nodes: list[Json]) -> None:
        """Raise an error if one of the nodes would be too deep in an array that has yet to be created."""
        depth = 1 + max([depth_of(node) for node in nodes])
        if any(place.depth() + depth > DEEPEST for place, _ in self._missing):
            raise too_deep()

    def places(self) -> int:
        return sum([self._kind.fits(match.node) for match in self.found])

    def demand_one(self, shown: bytes) -> None:
        """Raise an error if the path finds no node of this kind."""
        if not self.places():
            raise no_such_path(shown, self._kind.complaint)

    def run(self, change: Callable[[Place], object], gone: Callable[[], object] | None = None) -> list[object]:
        """Call `change` for each node and return its replies, with None for nodes of another kind.

        An earlier change may have removed a later node or changed its type.  Then `gone` gives the reply; without
        `gone` an error is raised.
        """
        replies: list[object] = []
        for place_to_create, value in self._missing:
            place_to_create.create(value)
            self._document.forget_size()
        has_changed = bool(self._missing)
        try:
            for match in self.found:
                if not self._kind.fits(match.node):
                    replies.append(None)
                    continue
                place = self._find_again(match)
                if place is not None:
                    replies.append(change(place))
                    has_changed = True
                elif gone is not None:
                    replies.append(gone())
                else:
                    raise error(b"Path does not exist")
        finally:
            # After an error the earlier changes remain, here and wherever the command is replayed.
            if has_changed:
                edited(self._ctx, self._key, self._document, self._event)
        return replies

    def _find_again(self, match: Match) -> Place | None:
        try:
            place = Place(self._document, match.keys())
        except LookupError:
            return None
        return place if self._kind.fits(place.node) else None

    def reply(self, replies: list[object]) -> object:
        """All replies; for a legacy path the last reply about a node of this kind."""
        if not self._path.is_legacy:
            return replies
        return [reply for reply, match in zip(replies, self.found, strict=True) if self._kind.fits(match.node)][-1]


def answer_each(
    ctx: Context, key: bytes, path: Path, kind: Kind, look: Callable[[Json], object], missing: ReplyError | None = None
) -> object:
    """The reply of a command that reads: `look(node)` for each node of the kind, null for others.

    A legacy path gives the reply for its first node only.  `missing` is the error for a JSONPath if the key does not
    exist.
    """
    document = read_document(ctx, key)
    if document is None:
        if path.is_legacy:
            return None
        raise missing or no_document()
    found = path.values(document.root)
    if not path.is_legacy:
        return [look(node) if kind.fits(node) else None for node in found]
    if not found:
        raise no_such_path(path.full)
    if not kind.fits(found[0]):
        raise wrong_node(kind.name, type_of(found[0]))
    return look(found[0])
