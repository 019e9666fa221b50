"""The keywords that the open handles of one process have given for one folder.

The server refuses another value of a keyword while a connection that has given it lasts.  So each set of keywords has a
connection, its *claim*, and handles with equal keywords share one.  A program that opens a path again and again without
closing it, such as a worker that gets a `Database` with each task, would otherwise run out of descriptors.
"""

import socket
from contextlib import AbstractContextManager, nullcontext, suppress

from miniredis.data_folder.folder import Directives
from miniredis.embedded.channel import is_readable


class Claim:
    def __init__(self, keywords: Directives) -> None:
        self.keywords = keywords
        self.connection: socket.socket | None = None
        #: The number of open handles that share this claim.
        self.uses = 0

    def connect(self, connection: socket.socket | None) -> None:
        old, self.connection = self.connection, connection
        if old is not None:
            old.close()


class Use:
    """What one call of `open` asks for, and its claim while it is open."""

    def __init__(self, keywords: Directives, linger_s: float | None = None, overrides: bool = False) -> None:
        self.keywords = keywords
        self.linger_s = linger_s
        self.overrides = overrides
        self.claim: Claim | None = None
        #: `Welcome.renaming`, for the caller.
        self.renaming = ""
        #: Set when the handle of this use is closed, or its `open` was interrupted.  It is set without a lock.
        self.has_ended = False

    def prolong_claim(self) -> AbstractContextManager[object]:
        """Let the server see the claim until the end of a block.  This needs no lock."""
        with suppress(OSError):  # no descriptor is free, or another thread has closed the connection
            if (claim := self.claim) is not None and (connection := claim.connection) is not None:
                return connection.dup()
        return nullcontext()


class Claims:
    """The claims of one membership.  The caller must hold the lock of the membership."""

    def __init__(self) -> None:
        self._claims: list[Claim] = []

    def __bool__(self) -> bool:
        return any(claim.uses for claim in self._claims)

    def is_last(self, use: Use) -> bool:
        return use.claim is not None and sum(claim.uses for claim in self._claims) == 1

    def add(self, use: Use, connection: socket.socket | None) -> None:
        """Give a use the claim for its keywords.

        `connection` has sent the keywords to the server, if there are any.
        """
        claim = next((each for each in self._claims if each.keywords == use.keywords), None)
        if claim is None:
            self._claims.append(claim := Claim(use.keywords))
        if connection is not None:
            claim.connect(connection)
        use.claim, claim.uses = claim, claim.uses + 1

    def remove(self, use: Use) -> None:
        """Take a use off its claim.  Does nothing for a use without a claim."""
        if (claim := use.claim) is not None:
            use.claim, claim.uses = None, claim.uses - 1

    def drop_unused(self) -> None:
        for claim in self._claims:
            if not claim.uses:
                claim.connect(None)
        self._claims = [claim for claim in self._claims if claim.uses]

    def disconnect(self) -> None:
        for claim in self._claims:
            claim.connect(None)

    def unknown_to_server(self) -> list[Claim]:
        """The claims with keywords that the present server has not got.

        A server sends no news on the connection of a claim, so a readable connection has ended.
        """
        given = [claim for claim in self._claims if claim.keywords]
        return [claim for claim in given if claim.connection is None or is_readable([claim.connection], 0)]

    def keywords(self) -> Directives:
        return {name: lines for claim in self._claims for name, lines in claim.keywords.items()}

    def override(self, keywords: Directives) -> None:
        for claim in self._claims:
            claim.keywords = {name: keywords.get(name, old) for name, old in claim.keywords.items()}
