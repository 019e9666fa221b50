"""Commands for the expiry of a sorted set's members, with the syntax of Garnet; their code is in item_expiry.py."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.item_expiry import ExpiryCommands, set_expiries
from miniredis.commands.sorted_sets.sorted_sets import read_sorted_set, write_sorted_set
from miniredis.datatypes.field_expiry import NO_EXPIRY
from miniredis.datatypes.value import Collection
from miniredis.formats.member_expiry import expiry_command
from miniredis.keyspace.field_expiry import SORTED_SET_MEMBERS

group = CommandGroup("sorted_set")


class SortedSetExpiry(ExpiryCommands):
    def read(self, ctx: Context, key: bytes, named: list[bytes]) -> Collection | None:
        return read_sorted_set(ctx, key, named)

    def write(self, ctx: Context, key: bytes, named: list[bytes]) -> Collection | None:
        return write_sorted_set(ctx, key, named)

    def replay_expiry(self, ctx: Context, key: bytes, items: list[bytes], at_ms: int) -> None:
        for member in items:
            ctx.replay_as(expiry_command(key, member, at_ms))

    def change(self, ctx: Context, key: bytes, member: bytes, at_ms: int) -> None:
        """Set the expiry of a member if it exists, or remove it for NO_EXPIRY; report and replay that."""
        value = write_sorted_set(ctx, key, [member])
        if value is None or not value.contains(member):
            return
        if at_ms != NO_EXPIRY:
            set_expiries(ctx, key, value, [member], at_ms)
        elif not value.persist(member):
            return
        self.report_expiry(ctx, key, [member], at_ms)


SORTED_SET_EXPIRY: Final = SortedSetExpiry(SORTED_SET_MEMBERS)
SORTED_SET_EXPIRY.declare(
    group,
    ["ZEXPIRE", "ZPEXPIRE", "ZEXPIREAT", "ZPEXPIREAT", "ZTTL", "ZPTTL", "ZEXPIRETIME", "ZPEXPIRETIME", "ZPERSIST"],
    what="members of a sorted set",
    since="8.10.0",
)
