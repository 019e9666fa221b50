"""The members of a group, their quorums, and the single steps in which they change; group.py has the argument.

A member is known by the ID in its state file; its address only says where to look for it.  A server that has no ID
(Redis, Valkey) has its address in place of one.
"""

import re
from collections.abc import Mapping, Set
from dataclasses import dataclass, field, replace
from functools import cached_property
from random import Random
from typing import Final

from miniredis.config.config import Config
from miniredis.data_folder.old_formats.state_files import roster_with_author

ID_PATTERN: Final = rb"[0-9a-f]{16}"
#: In a cluster, the ID of a member begins with so many digits of its node ID.
NODE_DIGITS: Final = 6
#: The reply of a primary whose group replaces that of the replica.
RELEASED: Final = b"RELEASED"
_ID: Final = re.compile(ID_PATTERN + rb"\Z")
_ADDRESS: Final = re.compile(rb"[0-9A-Za-z._:%-]{1,255}:[1-9][0-9]{0,4}\Z")
_WITH_IDS: Final = re.compile(rb"v2,([0-9]{1,17}),([0-9]{1,17}),([0-9]{1,10}),([0-9]{1,10}),([0-9a-f]{16}|),(.+)\Z")


@dataclass(frozen=True)
class Roster:
    """One configuration of a group."""

    #: The term of the primary that wrote it, and a count within that term.
    version: tuple[int, int]
    #: The ID of that primary; empty if it has none.
    author: bytes
    #: A commit needs so many voters beside the primary.
    needed: int
    #: A takeover may miss so many members.  It is below `needed` only while min-sync-replicas changes.
    tolerated: int
    #: Each member, with its last known address.
    addresses: Mapping[bytes, bytes] = field(hash=False)
    #: The members that count for commits and majorities.
    voters: frozenset[bytes]

    @cached_property
    def members(self) -> frozenset[bytes]:
        return frozenset(self.addresses)

    def identify(self, member_id: bytes, address: bytes) -> bytes:
        """The name under which this roster has, or would have, the server with this ID (or none) at this address."""
        if member_id in self.addresses:
            return member_id
        return address if address in self.addresses else member_id or address

    # -- quorums

    def meets_every_commit(self, witnesses: Set[bytes]) -> bool:
        """Whether every commit has involved one of these servers."""
        return bool(self.members & witnesses) and len(self.members - witnesses) <= self.tolerated

    def is_majority(self, servers: Set[bytes]) -> bool:
        """Whether these are most of the voters.  Of two voters, the author has the casting vote."""
        if len(self.voters) == 2 and self.author in self.voters:
            return self.author in servers
        return 2 * len(self.voters & servers) > len(self.voters)

    def can_go_on(self, servers: Set[bytes]) -> bool:
        """Whether these servers can commit, or can take in new members, without a casting vote."""
        count = len(self.voters & servers)
        return count > self.needed or (2 * count > len(self.voters) and self.has_ids())

    def margin(self, missing: Set[bytes]) -> int:
        """How many more members may fail, so that the rest can still take over and commit."""
        for_takeover = self.tolerated - len(self.members & missing)
        return max(min(for_takeover, len(self.voters - missing) - self.needed - 1), 0)

    def is_full_strength(self, count: int) -> bool:
        """Whether `count` voters survive as many failures as min-sync-replicas allows."""
        return count > 2 * self.needed

    def has_ids(self) -> bool:
        """Whether all members respect majorities; those without an ID take over with witnesses alone."""
        return all(map(is_id, self.addresses))

    # -- steps

    def with_ids(self, ids: Mapping[bytes, bytes], author: bytes) -> Roster:
        """The next roster, in which the members at these addresses have these IDs."""
        return replace(
            self._next(),
            author=author,
            addresses={ids.get(member, member): address for member, address in self.addresses.items()},
            voters=frozenset(ids.get(member, member) for member in self.voters),
        )

    def step_toward(self, wanted: Mapping[bytes, bytes], number: int, *, is_committed: bool) -> Roster | None:
        """The next roster on the way to these voters and this min-sync-replicas; None if no step is possible.

        This roster must be settled.  `is_committed`: by a commit, not only by a majority.
        """
        following = self._next()
        addresses = {**self.addresses, **wanted}
        if addresses != self.addresses:
            return replace(following, addresses=addresses)
        if joining := wanted.keys() - self.voters:
            return replace(following, voters=self.voters | {min(joining)})
        if number < self.tolerated:
            return replace(following, tolerated=number)
        if number < self.needed:
            return replace(following, needed=number)
        if not is_committed:
            return None
        if self.needed < number < len(self.voters):
            return replace(following, needed=number)
        if self.tolerated < self.needed:
            return replace(following, tolerated=self.needed)
        if (leaving := self.voters - wanted.keys()) and len(self.voters) > number + 1:
            return replace(following, voters=self.voters - {min(leaving)})
        if self.members != self.voters:
            return replace(following, addresses={member: addresses[member] for member in sorted(self.voters)})
        return None

    def _next(self) -> Roster:
        term, count = self.version
        return replace(self, version=(term, count + 1))

    # -- texts

    def encode(self) -> bytes:
        """v2,TERM,COUNT,NEEDED,TOLERATED,AUTHOR, then ID@ADDRESS or ADDRESS for each member, after + for a voter."""
        words = [
            (b"+" if member in self.voters else b"") + (member + b"@" if is_id(member) else b"") + address
            for member, address in sorted(self.addresses.items())
        ]
        return b"v2,%d,%d,%d,%d,%s,%s" % (*self.version, self.needed, self.tolerated, self.author, b",".join(words))

    def addresses_of(self, members: Set[bytes]) -> list[bytes]:
        return sorted(self.addresses[member] for member in members)


def parse_roster(text: bytes) -> Roster | None:
    """Read the form of `Roster.encode`; None for any other text."""
    if not (found := _WITH_IDS.match(roster_with_author(text))):
        return None
    term, count, needed, tolerated, author, names = found.groups()
    addresses: dict[bytes, bytes] = {}
    voters: set[bytes] = set()
    for word in names.split(b","):
        member_id, at, address = word.removeprefix(b"+").rpartition(b"@")
        if not is_address(address) or (at and not is_id(member_id)):
            return None
        addresses[member_id or address] = address
        if word.startswith(b"+"):
            voters.add(member_id or address)
    return Roster((int(term), int(count)), author, int(needed), int(tolerated), addresses, frozenset(voters))


def encode_members(addresses: Mapping[bytes, bytes]) -> bytes:
    return b",".join([b"%s@%s" % each for each in addresses.items()])


def parse_members(text: bytes) -> dict[bytes, bytes]:
    """Read NAME@ADDRESS,...; invalid entries are left out."""
    entries = [word.partition(b"@") for word in text.split(b",")]
    return {name: address for name, _, address in entries if is_address(address) and (is_id(name) or is_address(name))}


def new_member_id(random: Random, node_id: bytes) -> bytes:
    """`node_id` is empty outside of a cluster."""
    drawn = b"%016x" % random.getrandbits(64)
    named = node_id[:NODE_DIGITS] + drawn[NODE_DIGITS:]
    return named if is_id(named) else drawn


def is_id(text: bytes) -> bool:
    return _ID.match(text) is not None


def is_address(text: bytes) -> bool:
    return _ADDRESS.match(text) is not None and split_address(text)[1] <= 65535


def join_address(host: bytes, port: int) -> bytes:
    return b"%s:%d" % (host, port)


def split_address(address: bytes) -> tuple[str, int]:
    host, _, port = address.rpartition(b":")
    return host.decode(), int(port)


def host_in(address: bytes) -> bytes:
    """The host of an address in the form of CLIENT LIST."""
    return address.rpartition(b":")[0].strip(b"[]")


def own_address(config: Config, local: bytes) -> bytes:
    """The address at which others look for this server, whose end of a connection to them is `local`."""
    port = (config.flag("tls-replication") and config.int("tls-port")) or config.int("port")
    host = config.text("replica-announce-ip") or host_in(local)
    return join_address(host, config.int("replica-announce-port") or port)
