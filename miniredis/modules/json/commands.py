"""The commands that change documents as a whole or nodes of any type: JSON.SET, MSET, MERGE, DEL, CLEAR.

The other commands are in reading.py, inspection.py, updates.py and arrays.py.
"""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.formats.dialects import Dialect
from miniredis.keyspace.effects import NOTIFY_MODULE
from miniredis.modules.json.bson import parse_bson
from miniredis.modules.json.creation import Missing, PlaceReplay, creates_paths, find_or_plan, replay_by_place
from miniredis.modules.json.documents import (
    Place,
    definite_place,
    demand_at_most,
    demand_room,
    draft_of,
    edited,
    no_document,
    place_at,
    remove_name,
    value_to_write,
    write_document,
)
from miniredis.modules.json.half_floats import CONVERSIONS, with_floats
from miniredis.modules.json.packing import Keys, pack
from miniredis.modules.json.path import Path, path_to_write
from miniredis.modules.json.query import outermost, to_delete
from miniredis.modules.json.text import DEEPEST, DEEPEST_STORED, Json, copy_of, depth_of, serialize, too_deep
from miniredis.modules.json.value import JsonValue, packed_document
from miniredis.resp.errors import error, syntax_error, wrong_number_of_arguments
from miniredis.resp.replies import OK

documents = CommandGroup("module", NAMED_KEYS)

SET_TRIPLES: Final = "index:1>range:last-1/step3/limit0[OW+update]"
NOT_AT_ROOT: Final = b"new objects must be created at the root"


class _Options:
    """The options after the value of JSON.SET and JSON.MERGE."""

    def __init__(self, words: list[bytes], known: tuple[bytes, ...]) -> None:
        self.condition = b""
        self.floats = b""
        self._form = b"JSON"
        at = 0
        while at < len(words):
            word = words[at].upper()
            at += 1
            if word not in known or (word in (b"NX", b"XX") and self.condition):
                raise syntax_error()
            if word in (b"NX", b"XX"):
                self.condition = word
                continue
            if at == len(words):
                raise wrong_number_of_arguments(b"json.set") if word == b"FPHA" else syntax_error()
            if word == b"FPHA":
                self.floats = words[at].upper()
                if self.floats not in CONVERSIONS:
                    raise error(b"invalid FPHA type")
            else:
                self._form = words[at]
                if self._form not in (b"STRING", b"JSON", b"BSON"):
                    raise error(b"wrong format")
            at += 1

    def value_of(self, ctx: Context, text: bytes) -> Json:
        if self._form == b"BSON":
            node = parse_bson(text, is_whole=not ctx.client.is_replaying)
        else:
            node = value_to_write(ctx, text, DEEPEST_STORED if ctx.client.is_replaying else DEEPEST)
        return with_floats(node, self.floats, text) if self.floats else node

    def _is_plain_text(self) -> bool:
        return not self.floats and self._form != b"BSON"

    def packed(self, text: bytes, depth: int) -> bytes:
        """The value in packed form, for a place at this depth; empty if it has none."""
        return pack(text, DEEPEST - depth) if self._is_plain_text() and depth <= DEEPEST else b""

    def document_of(self, ctx: Context, text: bytes) -> JsonValue:
        document = packed_document(text, DEEPEST) if self._is_plain_text() else None
        if document is None:
            document = JsonValue(self.value_of(ctx, text))
            document.may_be_small = not self._is_plain_text()  # otherwise `pack` has seen the text already
        return document


NO_OPTIONS: Final = _Options([], ())


#: Where to write a value: the keys of a node to replace and None, or the keys of an object and a name to add to it.
type _Target = tuple[Keys, str | None]
#: A key, path and value of JSON.MSET: as a JSON.SET, its targets or None for the root, and the value.
type _Assignment = tuple[list[bytes], list[_Target] | None, JsonValue]


def _targets(root: Json, path: Path, condition: bytes) -> list[_Target]:
    """The nodes at the path, or the objects to which its last name can be added; empty if NX or XX is not met."""
    places: list[Keys] = []
    if condition != b"NX" and path.find(root, places):
        return [(keys, None) for keys in places]
    if condition == b"XX":
        return []
    if not path.is_static():
        raise error(b"wrong static path")
    name = path.last_name()
    if name is not None:
        return [(keys, name) for keys in path.owners(root)]
    if not path.find(root):
        raise error(b"array index out of range")
    return []


def _each_once(targets: list[_Target], path: Path, keeps_inner: bool) -> tuple[list[_Target], bool]:
    """The targets without repeated ones, and whether any has overlapped with another.

    Those inside another target are left out too, unless `keeps_inner` is set.
    """
    if len(targets) < 2 or not path.may_overlap or path.is_earlier:
        return targets, False
    places = [keys for keys, _ in targets]
    outer = outermost(places)
    unique = [list(keys) for keys in dict.fromkeys(map(tuple, places))] if keeps_inner else outer
    return [(keys, None) for keys in unique], len(outer) < len(places)


def _demand_depth(targets: list[_Target], node: Json) -> None:
    depth = depth_of(node)
    for keys, name in targets:
        if len(keys) + (0 if name is None else 1) + depth > DEEPEST:
            raise too_deep()


def _put(
    document: JsonValue, targets: list[_Target], node: Json, argv: list[bytes], replay: PlaceReplay | None,
    merges: bool = False, keeps_names: bool = True, overlaps: bool = False,
) -> bool:  # fmt: skip
    """Write the value to the targets, or merge it into them; return whether anything changed.

    `keeps_names`: a name that is to be added keeps its value if it exists by now.
    """
    changed = False
    for number, (keys, name) in enumerate(targets):
        place = place_at(document, keys)
        if place is None:
            continue  # an earlier target contained this one and was replaced
        # Each target gets its own copy, so that later changes affect only one.
        # By the earlier rules the first has none, even if the next target is inside it.
        value = copy_of(node) if number or overlaps else node
        if name is None and merges:
            _merge_at(place, value)
        elif name is None:
            place.put(value)
        elif isinstance(place.node, dict) and not (keeps_names and name in place.node):
            document.put_name(place.node, name, value)
        else:
            continue
        changed = True
        if replay is not None:
            replay.add(argv[0], keys if name is None else [*keys, name], argv[3:])
    return changed


def _write(
    ctx: Context, argv: list[bytes], document: JsonValue | None, path: Path, condition: bytes, node: Json,
    merges: bool = False, of_mset: PlaceReplay | None = None,
) -> JsonValue | None:  # fmt: skip
    """Write the value of a JSON.SET or JSON.MERGE to all places at its path; None if nothing has changed."""
    replay = of_mset
    if document is None:
        if not creates_paths(ctx, is_needed=True) or len(path.last_names()) != len(path.steps):
            raise error(NOT_AT_ROOT)
        document, replay = JsonValue({}), replay or PlaceReplay(argv[1])
        replay.use_whole_document()
    draft = draft_of(ctx, document)
    root = draft.tree
    missing: list[Missing] = []
    targets: list[_Target] = []
    may_create = condition != b"XX" and not (path.is_definite and (path.is_root() or path.owners(root)))
    is_needed = may_create and ctx.client.is_replaying and (condition == b"NX" or not path.find(root))
    places = find_or_plan(path, root) if may_create and creates_paths(ctx, is_needed) else []
    for place in places:
        if isinstance(place, Missing):
            missing.append(place)
        elif condition != b"NX":
            targets.append((place.keys(), None))
    if not places:
        targets = _targets(root, path, condition)
    targets, overlaps = _each_once(targets, path, keeps_inner=merges and isinstance(node, dict))
    _demand_depth(targets, node)
    if missing and max([place.depth() for place in missing]) + depth_of(node) > DEEPEST:
        raise too_deep()
    demand_room(ctx, len(targets) + len(missing), len(argv[3]))
    replay = replay or replay_by_place(ctx, argv[1], path, root, overlaps, may_create)
    for absent in missing:
        absent.create(draft, copy_of(node), replay)
    if not _put(draft, targets, node, argv, replay, merges, overlaps=overlaps) and not missing:
        return None
    document.take(draft)
    if replay is not None and of_mset is None:
        replay.record(ctx, document)
    return document


def _write_packed(document: JsonValue, path: Path, condition: bytes, value: bytes) -> bool | None:
    """As `_write`, for a packed document and value and a definite path; None if the path needs `_write`."""
    start, end = document.locate(path.head)
    if condition == (b"NX" if end else b"XX"):
        return False
    if end:
        document.splice(start, end, value)
        return True
    name = path.last_name()
    start, end = document.locate(path.head[:-1])
    if name is None or not end or document.packed[start] != ord("{"):
        return None
    document.splice(end - 1, end - 1, b"".join([b"," if end - start > 2 else b"", serialize(name), b":", value]))
    return True


def _merge_at(place: Place, patch: Json) -> None:
    if isinstance(patch, dict) and isinstance(place.node, dict):
        _merge(place.document, place.node, patch)
    else:
        place.put(_without_nulls(patch))


def _merge(document: JsonValue, target: dict[str, Json], patch: dict[str, Json]) -> None:
    """Merge as RFC 7396 defines it.  The recursion is safe because the nesting of both values is limited."""
    for name, node in patch.items():
        old = target.get(name)
        if node is None:
            if name in target:
                remove_name(document, target, name)
        elif isinstance(node, dict) and isinstance(old, dict):
            _merge(document, old, node)
        else:
            document.put_name(target, name, _without_nulls(node))


def _without_nulls(patch: Json) -> Json:
    """What a patch makes of a value that is no object."""
    if not isinstance(patch, dict):
        return patch
    return {name: _without_nulls(node) for name, node in patch.items() if node is not None}


@documents.command(
    "JSON.SET",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(M+N) where M is the size of what was there and N that of the new value",
    summary="Sets the JSON value at a path.",
    syntax="key path json [NX | XX] [FPHA <BF16 | FP16 | FP32 | FP64>] [FORMAT <STRING | JSON | BSON>]",
    acl="only json write",
)
def json_set(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    options = _Options(argv[4:], (b"NX", b"XX", b"FPHA", b"FORMAT")) if len(argv) > 4 else NO_OPTIONS
    document = write_document(ctx, key)
    path = path_to_write(ctx, argv[2])
    if path.is_root():
        new = options.document_of(ctx, argv[3])
        if options.condition == (b"XX" if document is None else b"NX"):
            return None
        document = new if document is None else document.become(new)
    else:
        changed: bool | None = None
        if document is not None and document.packed and path.is_definite:
            packed = options.packed(argv[3], len(path.head))
            changed = _write_packed(document, path, options.condition, packed) if packed else None
        if changed is None:
            node = options.value_of(ctx, argv[3])
            if document is None and options.condition == b"XX":
                return None
            document = _write(ctx, argv, document, path, options.condition, node)
        if document is None or changed is False:
            return None
    edited(ctx, key, document, b"json.set")
    return OK


@documents.command(
    "JSON.MSET",
    since="2.6.0",
    flags="write denyoom",
    keys=SET_TRIPLES,
    complexity="O(K*(M+N)) where K is the number of keys",
    summary="Sets JSON values in several keys.",
    syntax="key path json [key path json ...]",
    acl="only json write",
)
def json_mset(ctx: Context, argv: list[bytes]) -> object:
    """Stores all values, or none and replies null.

    It is replayed as a JSON.SET for each place, since the setting also decides when its paths are followed.  Redis logs
    it as it is, even if it has left out the values that had no place.
    """
    if creates_paths(ctx):
        return _mset_creating_paths(ctx, argv)
    asked: list[_Assignment] = []
    # Check all arguments before the first change.
    for at in range(1, len(argv), 3):
        document = write_document(ctx, argv[at])
        if at + 2 >= len(argv):
            raise wrong_number_of_arguments(b"json.mset")
        path, text, single = path_to_write(ctx, argv[at + 1]), argv[at + 2], [b"JSON.SET", *argv[at : at + 3]]
        if path.is_root():
            asked.append((single, None, packed_document(text, DEEPEST) or JsonValue(value_to_write(ctx, text))))
            continue
        if document is None:
            raise error(NOT_AT_ROOT)
        places = _each_once(_targets(draft_of(ctx, document).tree, path, b""), path, keeps_inner=False)[0]
        node = value_to_write(ctx, text)
        _demand_depth(places, node)
        demand_room(ctx, len(places), len(text))
        asked.append((single, places, JsonValue(node)))
    if not ctx.client.is_replaying and not _all_have_places(asked):
        return None
    for single, targets, value in asked:
        key = single[1]
        document = write_document(ctx, key) or JsonValue(None)
        if targets is None:
            document.become(value)
            ctx.replay_as(single)
        else:
            draft, replay = draft_of(ctx, document), PlaceReplay(key) if ctx.effects.replaying else None
            if not _put(draft, targets, value.tree, single, replay, keeps_names=ctx.client.is_replaying):
                continue
            document.take(draft)
            if replay is not None:
                replay.record(ctx, document)
        edited(ctx, key, document, b"json.mset")
    return OK


def _all_have_places(asked: list[_Assignment]) -> bool:
    """Whether each value has a target, and no earlier value of the command takes a target away."""
    # For each key, the places that are written so far, with the number of the last assignment to them.
    written: dict[bytes, dict[tuple[str | int, ...], int]] = {}
    trees: dict[int, JsonValue] = {}
    for number, (single, targets, _) in enumerate(asked):
        if targets is None:
            written[single[1]] = {(): number}
            continue
        if not targets:
            return False
        earlier = written.setdefault(single[1], {})
        for keys, name in targets:
            whole = tuple(keys if name is None else [*keys, name])
            around = [(earlier[whole[:end]], end) for end in range(len(whole)) if whole[:end] in earlier]
            if around:
                last, end = max(around)
                if last not in trees:
                    trees[last] = JsonValue(asked[last][2].root)
                place = place_at(trees[last], keys[end:])
                if place is None or (name is not None and not isinstance(place.node, dict)):
                    return False
            earlier[whole] = number
    return True


def _mset_creating_paths(ctx: Context, argv: list[bytes]) -> object:
    """JSON.MSET in which a value can be written to a place that an earlier value of the command has created."""
    if len(argv) % 3 != 1:
        raise wrong_number_of_arguments(b"json.mset")
    changed: dict[bytes, JsonValue] = {}
    replays = {key: PlaceReplay(key) for key in argv[1::3]}
    for at in range(1, len(argv), 3):
        key, path, node = argv[at], path_to_write(ctx, argv[at + 1]), value_to_write(ctx, argv[at + 2])
        document = changed.get(key)
        if document is None:
            # All changes are made in copies, so that an error in a later one changes nothing.
            stored = write_document(ctx, key)
            document = None if stored is None else JsonValue(copy_of(stored.root))
        if path.is_root():
            document = document or JsonValue(None)
            document.replace(node)
            replays[key].add(b"JSON.SET", [], [argv[at + 2]])
        else:
            document = _write(ctx, [b"JSON.SET", *argv[at : at + 3]], document, path, b"", node, of_mset=replays[key])
        if document is not None:
            changed[key] = document
        elif not ctx.client.is_replaying:
            return None
    for key, document in changed.items():
        edited(ctx, key, document, b"json.mset")
        replays[key].record(ctx, document)
    return OK


@documents.command(
    "JSON.MERGE",
    since="2.6.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(M+N) where M is the size of what was there and N that of the new value",
    summary="Merges a JSON value into the values at a path (RFC 7396).",
    syntax="key path json [FORMAT <STRING | JSON | BSON>]",
    acl="only json write",
)
def json_merge(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    options = _Options(argv[4:], (b"FORMAT",)) if len(argv) > 4 else NO_OPTIONS
    document = write_document(ctx, key)
    patch = options.value_of(ctx, argv[3])
    path = path_to_write(ctx, argv[2])
    place = definite_place(ctx, document, path.head) if document is not None and path.is_definite else None
    if place is not None and place.depth + depth_of(patch) <= DEEPEST:
        demand_room(ctx, 1, len(argv[3]))
        _merge_at(place, patch)
        place.finish()
        document = place.document
    elif document is None and path.is_root():
        document = JsonValue(patch)
    else:
        document = _write(ctx, argv, document, path, b"", patch, merges=True)
        if document is None:
            return None
    edited(ctx, key, document, b"json.merge")
    return OK


def _delete_definite(ctx: Context, document: JsonValue, keys: Keys) -> int:
    """Delete the node with these keys; return 1 if it existed."""
    if document.packed and not document.locate(keys)[1]:
        return 0
    owner = definite_place(ctx, document, keys[:-1])
    if owner is None:
        return 0
    node, key = owner.node, keys[-1]
    if isinstance(node, dict) and isinstance(key, str) and key in node:
        remove_name(document, node, key)
    elif isinstance(node, list) and isinstance(key, int) and max(key, 0) < len(node):
        document.resized([], [node.pop(max(key, -len(node)))])
    else:
        return 0
    owner.finish()
    return 1


def _delete_all(ctx: Context, argv: list[bytes], document: JsonValue, path: Path) -> int:
    """Delete the nodes at a path and count them."""
    places: list[Keys] = []
    draft = draft_of(ctx, document)
    path.find(draft.tree, places)
    replay = replay_by_place(ctx, argv[1], path, draft.tree, overlaps=False, creates=False)
    count = 0
    for keys in to_delete(places):
        count += _delete_definite(ctx, draft, keys)
        if replay is not None:
            replay.add(argv[0], keys, [])
    if count:
        document.take(draft)
        if replay is not None:
            replay.record(ctx, document)
    return count


def _delete(ctx: Context, argv: list[bytes]) -> object:
    demand_at_most(ctx, argv, 3)
    path = path_to_write(ctx, argv[2] if len(argv) > 2 else b".")
    document = write_document(ctx, argv[1])
    if document is None:
        return 0
    if path.is_root():
        ctx.db.remove(argv[1])
        ctx.changed(NOTIFY_MODULE, b"json.del", argv[1])
        return 1
    count = _delete_definite(ctx, document, path.head) if path.is_definite else _delete_all(ctx, argv, document, path)
    if count and ctx.client.dialect is Dialect.NEWER_REDIS and document.is_empty():
        # That primary has deleted the key too.
        ctx.db.remove(argv[1])
        ctx.changed(NOTIFY_MODULE, b"json.del", argv[1])
        ctx.replay_as([b"DEL", argv[1]])
    elif count:
        edited(ctx, argv[1], document, b"json.del")
    return count


for _name in ("JSON.DEL", "JSON.FORGET"):
    documents.command(
        _name,
        arity=-2,
        flags="write",
        keys=CHANGE_KEY,
        complexity="O(N) where N is the size of what is deleted",
        summary="Deletes the JSON values at a path.",
        syntax="key [path]",
        acl="only json write",
    )(_delete)


def _is_full(node: Json) -> bool:
    """Whether JSON.CLEAR changes this node."""
    return isinstance(node, (dict, list, int, float)) and not isinstance(node, bool) and bool(node)


@documents.command(
    "JSON.CLEAR",
    since="2.0.0",
    flags="write",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the size of what is cleared",
    summary="Empties the arrays and objects at a path and sets its numbers to 0.",
    syntax="key [path]",
    acl="only json write",
)
def json_clear(ctx: Context, argv: list[bytes]) -> object:
    demand_at_most(ctx, argv, 3)
    path = path_to_write(ctx, argv[2] if len(argv) > 2 else b".")
    document = write_document(ctx, argv[1])
    if document is None:
        raise no_document()
    cleared = 0
    places: list[Keys] = []
    draft = draft_of(ctx, document)
    path.find(draft.tree, places)
    replay = replay_by_place(ctx, argv[1], path, draft.tree, overlaps=False, creates=False)
    for keys in outermost(places) if path.may_overlap else places:
        place = place_at(draft, keys)
        if place is not None and _is_full(place.node):
            place.put({} if isinstance(place.node, dict) else [] if isinstance(place.node, list) else 0)
            cleared += 1
            if replay is not None:
                replay.add(argv[0], keys, [])
    if cleared:
        document.take(draft)
        edited(ctx, argv[1], document, b"json.clear")
        if replay is not None:
            replay.record(ctx, document)
    return cleared
