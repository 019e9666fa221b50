"""The interface for features that check commands: a Rule in the server's table, by the bit of its gate.

A rule is called only while its gate is set, so unused features cost nothing.
"""

from mypy_extensions import mypyc_attr

from miniredis.commands.declaration import Command
from miniredis.dispatch.clients.session import Session


@mypyc_attr(allow_interpreted_subclasses=True)
class Rule:
    """The check of one feature."""

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        """Return None to run the command, a `WaitQueue` to postpone it, or a reply; raise an error to refuse it."""
        return None
