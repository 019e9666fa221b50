"""A set of prefixes that tells quickly whether a key begins with one of them.

Every write of a hash asks while there is a search index, so the prefixes are not tried in turn.  They are kept in a
PATRICIA tree: a look-up reads one byte of the key at each fork, and compares only the prefix at which it ends.
"""

from mypy_extensions import i64


class _Node:
    """The prefixes that begin with `start`.  A node that is no prefix itself has at least two children."""

    def __init__(self, start: bytes, uses: int, children: list[_Node]) -> None:
        self.start = start
        #: How often `start` itself is in the set.
        self.uses: i64 = uses
        self.children = children
        #: For each byte after `start` the index of its child.  0 if it has none: the final comparison then fails.
        self.places = _places(children, len(start))

    def child_for(self, prefix: bytes) -> _Node | None:
        """The child that has the same byte after `start` as the longer `prefix`."""
        if not self.children:
            return None
        at = len(self.start)
        child = self.children[self.places[prefix[at]]]
        return child if child.start[at] == prefix[at] else None

    def become(self, start: bytes, uses: int, children: list[_Node]) -> None:
        """Change in place, so that the parent need not change."""
        self.start = start
        self.uses = uses
        self.children = children
        self.places = _places(children, len(start))


def _places(children: list[_Node], at: int) -> bytes:
    if not children:
        return b""
    places = bytearray(256)
    for index, child in enumerate(children):
        places[child.start[at]] = index
    return bytes(places)


def _initials(root: _Node | None) -> bytes:
    if root is None:
        return bytes(256)
    if root.uses > 0 and not root.start:
        return b"\x01" * 256
    initials = bytearray(256)
    for node in [root] if root.start else root.children:
        initials[node.start[0]] = 1
    return bytes(initials)


class KeyPrefixes:
    """Prefixes of keys.  One that was added several times stays until it is removed as often."""

    def __init__(self) -> None:
        self._root: _Node | None = None
        #: For each byte 1 if a covered key can begin with it.  A look here is much cheaper than a call of `covers`.
        self.initials = bytes(256)

    def covers(self, key: bytes) -> bool:
        """Whether `key` begins with one of the prefixes."""
        node = self._root
        if node is None:
            return False
        while node.uses == 0:
            at: i64 = len(node.start)
            if at >= len(key):
                return False
            node = node.children[node.places[key[at]]]
        return key.startswith(node.start)

    def matching(self, key: bytes) -> list[bytes]:
        """All prefixes with which `key` begins, the shortest first."""
        found: list[bytes] = []
        node = self._root
        while node is not None:
            if node.uses > 0:
                if not key.startswith(node.start):
                    break
                found.append(node.start)
            at: i64 = len(node.start)
            if at >= len(key) or not node.children:
                break
            node = node.children[node.places[key[at]]]
        return found

    def add(self, prefix: bytes) -> None:
        """Add a prefix; the empty one covers all keys."""
        self._insert(prefix)
        self.initials = _initials(self._root)

    def remove(self, prefix: bytes) -> None:
        """Undo one `add` of this prefix.  Raises `KeyError` if there was none."""
        self._delete(prefix)
        self.initials = _initials(self._root)

    def _insert(self, prefix: bytes) -> None:
        node = self._root
        if node is None:
            self._root = _Node(prefix, 1, [])
            return
        shared = 0
        while True:
            start = node.start
            while shared < len(start) and shared < len(prefix) and start[shared] == prefix[shared]:
                shared += 1
            if shared < len(start):
                node.become(start[:shared], 0, [_Node(start, node.uses, node.children)])
            if shared == len(prefix):
                node.uses += 1
                return
            child = node.child_for(prefix)
            if child is None:
                node.become(node.start, node.uses, [*node.children, _Node(prefix, 1, [])])
                return
            node = child

    def _delete(self, prefix: bytes) -> None:
        parent: _Node | None = None
        node = self._root
        while node is not None and len(node.start) < len(prefix):
            parent = node
            node = node.child_for(prefix)
        if node is None or node.start != prefix or node.uses == 0:
            raise KeyError(prefix)
        node.uses -= 1
        if node.uses == 0 and not node.children:
            if parent is None:
                self._root = None
                return
            parent.become(parent.start, parent.uses, [child for child in parent.children if child is not node])
            node = parent
        if node.uses == 0 and len(node.children) == 1:
            only = node.children[0]
            node.become(only.start, only.uses, only.children)
