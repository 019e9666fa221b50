"""Find the index that a command names, and check that its user may access the keys that the index covers.

Commands get their indexes and cursors only from here.  An index reveals the content of its documents, so every use
needs read access to all keys with its prefixes; deleting the documents needs write access too.
"""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.key_specs import READ
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.gates import GATE_ACL
from miniredis.modules.search.base.errors import index_not_found
from miniredis.modules.search.base.schema import Definition
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.indexing.indexer import Entry
from miniredis.resp.errors import ReplyError

NOT_PERMITTED: Final = b"NOPERM User does not have the required permissions to query the index"


def catalog_of(ctx: Context) -> Catalog:
    """The catalog of all indexes of the server."""
    return engine_of(ctx).parts.get(Catalog)


def demand_access(ctx: Context, argv: list[bytes], definition: Definition, access: int = READ) -> None:
    """Raise an error reply unless the user has this access (READ and WRITE bits) to all keys that an index covers."""
    _demand_access(ctx, catalog_of(ctx), argv, definition, access)


def _demand_access(ctx: Context, catalog: Catalog, argv: list[bytes], definition: Definition, access: int) -> None:
    session = session_of(ctx)
    if session.gates & GATE_ACL and not engine_of(ctx).acl.admit_prefixes(session, argv, definition.prefixes, access):
        raise ReplyError(NOT_PERMITTED)
    # Another node has checked its client, but there the name may mean another index, or none.
    patterns = catalog.client_patterns
    if patterns is not None:
        for prefix in definition.prefixes:
            if not any(pattern.covers(prefix, access) for pattern in patterns):
                raise ReplyError(NOT_PERMITTED)


def find_index(ctx: Context, argv: list[bytes], name: bytes) -> Entry | None:
    """The index with a name or an alias, or None.  Raises an error reply if the user may not read its keys."""
    entry = catalog_of(ctx).find(name)
    if entry is not None:
        demand_access(ctx, argv, entry.definition)
    return entry


def find_alias(ctx: Context, argv: list[bytes], alias: bytes) -> Entry | None:
    """The index that has this alias, even if an index has that name."""
    entry = catalog_of(ctx).aliases.get(alias)
    if entry is not None:
        demand_access(ctx, argv, entry.definition)
    return entry


def readable_index(ctx: Context, argv: list[bytes], missing: bytes = b"") -> Entry:
    """Use the index that the first argument names.

    Raises an error reply if the user may not read its keys, or with the words `missing` if there is none.
    """
    catalog = catalog_of(ctx)
    entry = catalog.find(argv[1])
    if entry is None:
        raise index_not_found(argv[1], missing)
    _demand_access(ctx, catalog, argv, entry.definition, READ)
    catalog.count_use(entry)
    return entry


def readable_cursor(ctx: Context, argv: list[bytes]) -> int:
    """The number of the cursor that FT.CURSOR names.

    Access depends on the index that the cursor reads: as in Redis, the index name in the command is ignored.
    """
    number = cursor_number(argv)
    cursor = catalog_of(ctx).cursors.find(number)
    if cursor is not None:
        demand_access(ctx, argv, cursor.definition)
    return number


def cursor_number(argv: list[bytes]) -> int:
    try:
        return int(argv[3])
    except ValueError:
        raise ReplyError(b"Bad cursor ID") from None
