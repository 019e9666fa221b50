"""Facts about commands that the client needs before sending: positions of keys, whether it blocks, which nodes get it.

The table follows from the server's declarations.  For unknown commands, such as those of modules, the first argument is
assumed to be the key.
"""

from collections.abc import Sequence
from functools import cache
from typing import Final

from miniredis.client.table import FACTS
from miniredis.resp.key_search import KeySpec

#: These block but must use the shared connection, because they wait for the writes of their own connection.
SHARED_THOUGH_BLOCKING: Final = ("wait", "waitaof")


#: Most commands share a few specifications.
_spec: Final = cache(KeySpec)


class Facts:
    """One command; `keys` has the notation of the server's declarations."""

    def __init__(self, name: str, letters: str, keys: str, request_policy: str, response_policy: str) -> None:
        self.reads = "r" in letters
        self.writes = "w" in letters
        self.blocks = "b" in letters and name not in SHARED_THOUGH_BLOCKING
        self.cacheable = "c" in letters
        #: It changes the state of the connection, so the client has a method or object for it.
        self.own_form = "o" in letters
        self.request_policy = "" if request_policy == "-" else request_policy
        self.response_policy = "" if response_policy == "-" else response_policy
        self._specs = [] if keys == "-" else [_spec(notation) for notation in keys.split(";")]

    def key_positions(self, words: list[bytes]) -> list[int]:
        """The positions of keys among `words`, in ascending order."""
        found: set[int] = set()
        for spec in self._specs:
            found.update(spec.positions(words) or ())
        return sorted(found)


BY_NAME: Final = {row.split(" ")[0].encode(): Facts(*row.split(" ")) for row in FACTS.split("\n") if row}
NOTHING_KNOWN: Final = Facts("", "-", "-", "-", "-")
PERHAPS_A_KEY: Final = Facts("", "w", "index:1>range:last0/step1/limit0", "-", "-")
CONTAINERS: Final = frozenset(name.partition(b"|")[0] for name in BY_NAME if b"|" in name)
#: Known commands without a line in the table.
PLAIN: Final = frozenset(b"ping echo time lastsave role lolwut command publish hello info acl client script".split())


def facts_of(words: Sequence[bytes]) -> Facts:
    name = words[0].lower()
    if name in CONTAINERS and len(words) > 1:
        found = BY_NAME.get(name + b"|" + words[1].lower())
        if found is not None:
            return found
        return BY_NAME.get(name, NOTHING_KNOWN)
    found = BY_NAME.get(name)
    if found is not None:
        return found
    return NOTHING_KNOWN if name in PLAIN else PERHAPS_A_KEY
