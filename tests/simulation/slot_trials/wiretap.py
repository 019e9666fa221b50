"""Sees what servers send to each other's ports for clients.  It can delay a message, or change some of its bytes."""

import re

from simulation.connection import ClientHost
from simulation.machine import PORT


class Hold:
    """Stops each connection from one machine to another at its first message with a pattern."""

    def __init__(self, sender, receiver, pattern: bytes) -> None:
        self.hosts, self.pattern = (sender.host, receiver.host), re.compile(pattern)
        self.links: list = []
        self.is_over = False

    def look(self, link, data: bytes) -> None:
        is_ours = (link.owner.host, link.other.owner.host) == self.hosts and not self.is_over
        if is_ours and not link.is_held and self.pattern.search(data):
            self.take(link)

    def take(self, link) -> None:
        link.is_held = True
        self.links.append(link)

    def pass_on(self) -> None:
        """Let the stopped messages go on, and wait for the next."""
        while self.links:
            self.links.pop().release()

    def end(self) -> None:
        self.is_over = True
        self.pass_on()


class Wiretap:
    def __init__(self) -> None:
        self.holds: list[Hold] = []
        #: Patterns, each with a text that replaces it; zeros fill that up to the same length.
        self.changes: dict[bytes, bytes] = {}
        #: The bytes written to each transport.
        self.heard: dict[object, bytearray] = {}

    def __call__(self, link, data: bytes) -> bytes:
        ends = link, link.other
        if any(each.owner is ClientHost for each in ends) or all(each.address.port != PORT for each in ends):
            return data
        for pattern, text in self.changes.items():
            data = re.sub(pattern, lambda found, text=text: text.ljust(len(found[0]), b"0"), data)
        self.heard.setdefault(link, bytearray()).extend(data)
        for hold in self.holds:
            hold.look(link, data)
        return data

    def hold(self, sender, receiver, pattern: bytes) -> Hold:
        self.holds.append(Hold(sender, receiver, pattern))
        return self.holds[-1]

    def links_with(self, pattern: bytes) -> list:
        return [link for link, data in self.heard.items() if re.search(pattern, data)]

    def sent(self, sender, receiver) -> bytes:
        """What the connections of moves have carried in this direction."""
        hosts, links = (sender.host, receiver.host), self.links_with(b"SYNCSLOTS")
        return b"".join(self.heard[link] for link in links if (link.owner.host, link.other.owner.host) == hosts)
