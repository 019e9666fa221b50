"""The members of a group, and the steps in which they change.

Commits count only *voters*; a takeover must reach all but `needed` of the *members*, which include the voters.  A
server first becomes a member and then a voter, and leaves in the opposite order.  The primary takes a step only after
the previous one is committed in its term, so the voters of one roster are members of the next and of the previous one:
whichever of the two a candidate knows, its quorum meets every commit.  Rosters are ordered by their version, not by the
data, as in Schultz et al., "Design and Analysis of a Logless Dynamic Reconfiguration Protocol" (2021).
"""

from __future__ import annotations

import re
from collections.abc import Set
from dataclasses import dataclass
from typing import Final

from miniredis.config.config import Config

_NAME: Final = re.compile(rb"[0-9A-Za-z._:%-]{1,255}:[1-9][0-9]{0,4}\Z")
_HEAD: Final = re.compile(rb"([0-9]{1,17}),([0-9]{1,17}),([0-9]{1,10}),(.+)\Z")


@dataclass(frozen=True)
class Roster:
    """Servers are named by their address, host:port."""

    #: The term of the primary that wrote it, and a count within that term.
    version: tuple[int, int]
    #: A commit needs at least so many voters beside the primary: min-sync-replicas when the group was founded.
    needed: int
    members: frozenset[bytes]
    voters: frozenset[bytes]

    def encode(self) -> bytes:
        names = [b"+" + name if name in self.voters else name for name in sorted(self.members)]
        return b"%d,%d,%d,%s" % (*self.version, self.needed, b",".join(names))

    def is_quorum(self, witnesses: Set[bytes]) -> bool:
        """Whether every commit has involved one of these servers."""
        return bool(self.members & witnesses) and len(self.members - witnesses) <= self.needed

    def step_toward(self, wanted: Set[bytes]) -> Roster | None:
        """The next roster on the way to these voters; None if there is nothing to change."""
        voters = self.members & wanted
        if len(voters) <= self.needed:
            voters = self.voters
        members = self.voters | wanted
        if (members, voters) == (self.members, self.voters):
            return None
        term, count = self.version
        return Roster((term, count + 1), self.needed, members, voters)


def parse_roster(text: bytes) -> Roster | None:
    found = _HEAD.match(text)
    if found is None:
        return None
    words = found[4].split(b",")
    members = frozenset(word.removeprefix(b"+") for word in words)
    if not all(is_name(name) for name in members):
        return None
    voters = frozenset(word[1:] for word in words if word.startswith(b"+"))
    return Roster((int(found[1]), int(found[2])), int(found[3]), members, voters)


def is_name(name: bytes) -> bool:
    return _NAME.match(name) is not None and address_of(name)[1] <= 65535


def name_of(host: bytes, port: int) -> bytes:
    return b"%s:%d" % (host, port)


def address_of(name: bytes) -> tuple[str, int]:
    host, _, port = name.rpartition(b":")
    return host.decode(), int(port)


def host_in(address: bytes) -> bytes:
    """The host of an address in the form of CLIENT LIST."""
    return address.rpartition(b":")[0].strip(b"[]")


def own_name(config: Config, local: bytes) -> bytes:
    """The name that others give this server, whose end of a connection to them is `local`."""
    port = (config.flag("tls-replication") and config.int("tls-port")) or config.int("port")
    return name_of(config.text("replica-announce-ip") or host_in(local), config.int("replica-announce-port") or port)
