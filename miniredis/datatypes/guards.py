"""Guards are told of a change before it happens, so that a snapshot without a fork can keep the old data.

Tables, the expiry times of a collection, and the blocks of lists, streams and arrays have `guards`, which is None
unless such a snapshot still reads them.  Code that changes them other than through their methods must tell the guards.
"""

from mypy_extensions import mypyc_attr


class TableGuard:
    """Watches a `Table`."""

    def before_change(self, table: object, key: bytes) -> None:
        """`key` will be added, replaced or removed."""

    def before_use(self, table: object, key: bytes, value: object) -> None:
        """The value of `key` is handed to code that may change it in place."""


class ExpiryGuard:
    """Watches a `FieldExpiry`."""

    def before_change(self, item: bytes, at_ms: int) -> None:
        """The expiry of `item`, which is `at_ms` or -1, will change."""


class BlockGuard:
    """Watches the blocks of a value."""

    def before_change(self, block: GuardedBlock) -> None:
        """`block` will change for the first time since it got this guard."""


@mypyc_attr(acyclic=True)
class GuardedBlock:
    """The base class of these blocks.  A method that changes the elements calls `tell_guards` first."""

    def __init__(self) -> None:
        self.guards: list[BlockGuard] | None = None

    def tell_guards(self) -> None:
        guards = self.guards
        self.guards = None
        for guard in guards or []:
            guard.before_change(self)

    def copy(self) -> GuardedBlock:
        raise NotImplementedError

    def stored_bytes(self) -> int:
        raise NotImplementedError
