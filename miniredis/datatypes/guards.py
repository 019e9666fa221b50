"""Guards are told of a change before it happens, so that a snapshot without a fork can keep the old data.

A `Table` and a block of a list or a stream have `guards`, which is None unless such a snapshot still has to read them.
Code that changes them in any other way than through their methods must call the guards itself.
"""

from __future__ import annotations


class TableGuard:
    """Watches a `Table`."""

    def before_change(self, table: object, key: bytes) -> None:
        """`key` will be added, replaced or removed."""

    def before_use(self, table: object, key: bytes, value: object) -> None:
        """The value of `key` is handed to code that may change it in place."""


class BlockGuard:
    """Watches the blocks of a list or a stream."""

    def before_change(self, block: object) -> None:
        """`block` will change for the first time since it got this guard."""


def tell_block_guards(guards: list[BlockGuard], block: object) -> None:
    for guard in guards:
        guard.before_change(block)
