"""Asks the other members for their state, at every address where one may be.  Asking changes nothing there."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

from miniredis.replication.interfaces import Network
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.peers import Peer, Standing, Testimony
from miniredis.replication.synchronous.terms import Position

#: The limit for the answers to one request.
ANSWER_MS: Final = 1500


@dataclass(frozen=True)
class Finding:
    """The known state of one member."""

    address: bytes
    standing: Standing
    position: Position | None = None
    #: The term in which it is the primary; 0 if it is none.
    leads_term: int = 0


class Survey:
    """`on_change` is called after each answer."""

    def __init__(
        self, ledger: Ledger, network: Network, on_change: Callable[[], None], *, is_trial: bool = False
    ) -> None:
        self._is_trial = is_trial
        self.ledger = ledger
        self._network = network
        self._on_change = on_change
        #: By address.
        self.peers: dict[bytes, Peer] = {}

    def ask(self, further_addresses: Iterable[bytes]) -> None:
        """Ask the members of our present roster, and at these addresses, unless that was done already."""
        ledger, me = self.ledger, self.ledger.me()
        known = ledger.roster.addresses if ledger.roster else {}
        addresses = {*further_addresses, *(address for member, address in known.items() if member != me)}
        for address in sorted(addresses - self.peers.keys()):
            self.peers[address] = Peer(
                ledger.engine,
                self._network,
                address,
                ledger.group,
                self._on_change,
                is_trial=self._is_trial,
                has_id=address not in known,
            )

    def is_waiting(self) -> bool:
        return any(peer.is_waiting for peer in self.peers.values())

    def answers(self) -> dict[bytes, tuple[Peer, Testimony]]:
        """The other servers that have testified, each once, by their names in the roster."""
        ledger = self.ledger
        roster = ledger.roster
        found: dict[bytes, tuple[Peer, Testimony]] = {}
        for address, peer in self.peers.items():
            testimony = peer.testimony
            if testimony is None or testimony.member_id == ledger.id:
                continue
            name = roster.identify(testimony.member_id, address) if roster else testimony.member_id or address
            is_stranger = peer.is_foreign and (roster is None or name not in roster.members)
            is_twice = testimony.member_id and any(testimony.member_id == each.member_id for _, each in found.values())
            if name != ledger.me() and not is_stranger and not is_twice:
                found[name] = peer, testimony
        return found

    def findings(self) -> dict[bytes, Finding]:
        """What the answers say about each of the other members."""
        roster, me, answers = self.ledger.roster, self.ledger.me(), self.answers()
        found: dict[bytes, Finding] = {}
        for member, address in roster.addresses.items() if roster else ():
            if member in answers:
                peer, testimony = answers[member]
                standing = Standing.OK if testimony.position is not None else Standing.UNPROVEN
                found[member] = Finding(
                    peer.address, standing, testimony.held, testimony.promised if testimony.is_leading else 0
                )
            elif member != me:
                there = self.peers.get(address)
                if there is None:
                    found[member] = Finding(address, Standing.UNREACHABLE)
                else:
                    found[member] = Finding(address, Standing.REPLACED if there.testimony else there.standing)
        return found

    def close(self) -> None:
        for peer in self.peers.values():
            peer.close()
