"""Commands for the expiry of hash fields; their code is in item_expiry.py."""

from __future__ import annotations

from typing import Final, cast

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.hashes.hash_lookup import read_hash, write_hash
from miniredis.commands.item_expiry import ExpiryCommands
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.value import Collection
from miniredis.keyspace.field_expiry import HASH_FIELDS

group = CommandGroup("hash")


class HashExpiry(ExpiryCommands):
    def read(self, ctx: Context, key: bytes) -> Collection | None:
        return read_hash(ctx, key)

    def write(self, ctx: Context, key: bytes) -> Collection | None:
        return write_hash(ctx, key)

    def prepare(self, value: Collection) -> None:
        cast(HashValue, value).make_room_for_expiries()


HASH_EXPIRY: Final = HashExpiry(HASH_FIELDS)
HASH_EXPIRY.declare(
    group,
    ["HEXPIRE", "HPEXPIRE", "HEXPIREAT", "HPEXPIREAT", "HTTL", "HPTTL", "HEXPIRETIME", "HPEXPIRETIME", "HPERSIST"],
    what="hash fields",
    since="7.4.0",
)
