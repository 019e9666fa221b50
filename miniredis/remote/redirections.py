"""Finds the node of a cluster for a command: the map of slots, MOVED and ASK.  A node is whatever the caller uses."""

import re
from collections.abc import Callable
from typing import Any, Final, NamedTuple

SLOTS: Final = 16384
_REDIRECTION: Final = re.compile(r"(MOVED|ASK) (\d{1,5}) (.*):(\d{1,5})")


class Redirect(NamedTuple):
    """The parts of a MOVED or ASK error."""

    is_ask: bool
    slot: int
    host: str
    port: int


def parse_redirect(error: str) -> Redirect | None:
    found = _REDIRECTION.fullmatch(error)
    if found is None or int(found[2]) >= SLOTS:
        return None
    return Redirect(found[1] == "ASK", int(found[2]), found[3], int(found[4]))


def _host(name: bytes | str | None) -> str:
    """Empty for an unknown host, which callers take for that of the node that they have asked."""
    text = name.decode() if isinstance(name, bytes) else name or ""
    return "" if text == "?" else text


class SlotMap[Node]:
    """`primaries[slot]` and, for reads, `replicas[slot]`."""

    def __init__(self) -> None:
        self.primaries: list[Node | None] = [None] * SLOTS
        self.replicas: list[tuple[Node, ...]] = [()] * SLOTS
        #: All primaries, kept separately because the lists are long.
        self.shards: set[Node] = set()
        self.nodes: set[Node] = set()

    def assign(self, first: int, last: int, primary: Node, *replicas: Node) -> None:
        """Assign the slots `first` to `last` to `primary`."""
        count = last + 1 - first
        self.primaries[first : last + 1] = [primary] * count
        self.replicas[first : last + 1] = [replicas] * count
        self.shards.add(primary)
        self.nodes.update((primary, *replicas))


def slot_map[Node](reply: list[Any], node_at: Callable[[str, int], Node]) -> SlotMap[Node]:
    """Parse the reply of CLUSTER SLOTS.  `node_at` gets a host, which may be empty, and a port."""
    found: SlotMap[Node] = SlotMap()
    for first, last, *nodes in reply:
        found.assign(int(first), int(last), *[node_at(_host(host), int(port)) for host, port, *_ in nodes])
    return found


class Route[Node]:
    """The way of one command: it goes to `node` next, after ASKING if `is_asking`.

    `locate` gets a redirection and the node that sent it, and returns the node that it names, or None to stop.
    """

    def __init__(self, node: Node, locate: Callable[[Redirect, Node], Node | None], most_redirections: int) -> None:
        self.node = node
        self.is_asking = False
        self._locate = locate
        self._left = most_redirections

    def follow(self, error: str, slots: SlotMap[Node] | None = None) -> bool:
        """Return whether the command must be sent again after this error.  MOVED also corrects `slots`."""
        redirect = parse_redirect(error)
        if redirect is None or not self._left:
            return False
        node = self._locate(redirect._replace(host=_host(redirect.host)), self.node)
        if node is None:
            return False
        self._left -= 1
        self.node, self.is_asking = node, redirect.is_ask
        if slots is not None and not redirect.is_ask:
            slots.assign(redirect.slot, redirect.slot, node)
        return True
