"""Finds the optional parts of a server by their class, such as its cluster node.

The engine stores them here because it must not import their packages.
"""

from typing import cast


class Parts:
    """At most one part of each class.  A part is found by its own class and by each of its base classes."""

    def __init__(self) -> None:
        self._by_class: dict[type, object] = {}

    def add(self, part: object) -> None:
        for kind in type(part).__mro__:
            self._by_class[kind] = part

    def remove(self, kind: type) -> None:
        """Remove the part of this class, if there is one."""
        part = self._by_class.get(kind)
        self._by_class = {each: other for each, other in self._by_class.items() if other is not part}

    def find[P](self, kind: type[P]) -> P | None:
        """The part of this class; None if this server has none."""
        return cast("P | None", self._by_class.get(kind))

    def get[P](self, kind: type[P]) -> P:
        """The part of this class, for commands that only servers with this part have."""
        return cast(P, self._by_class[kind])
