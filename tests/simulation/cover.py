"""Checks the replies of queries that ask all shards of a cluster.

Each shard answers for a moment of its own, and a replica for an older one.  But all of these lie after the last audit,
so a key that has not changed since is in the reply if and only if it matches, wherever its slot has moved.
"""

import re

from simulation.choices import value_of
from simulation.contents import DEFINITIONS, NEVER
from simulation.excuses import OUTAGES
from simulation.ledger import Loss
from simulation.story import shown

KEY = re.compile(rb"\{\w\}(doc|json|ts):\d+")


def listing_of(argv: list[bytes]) -> list[bytes] | None:
    """The command that lists the keys which a query must show; None if it is not checked."""
    if argv[0] == b"FT.SEARCH" and argv[1] in (b"docs", b"trees") and argv[-3:] == [b"LIMIT", b"0", b"999"]:
        return [*argv[:3], b"NOCONTENT", *argv[-3:]]
    if argv[0] in (b"TS.MRANGE", b"TS.MREVRANGE", b"TS.MGET") and not {b"GROUPBY", b"EXCLUDEEMPTY"} & {*argv}:
        return [b"TS.QUERYINDEX", *argv[argv.index(b"FILTER") + 1 :]] if b"FILTER" in argv else None
    return argv if argv[0] == b"TS.QUERYINDEX" else None


def keys_in(reply) -> list[bytes]:
    if isinstance(reply, list):
        return [key for part in reply for key in keys_in(part)]
    return [reply] if isinstance(reply, bytes) and KEY.fullmatch(reply) else []


def check_cover(connection, request, database: int, began_s: float) -> None:
    site, world, machine = connection.site, connection.world, connection.machine
    listing, found = listing_of(request.argv), keys_in(request.reply)
    asked = f"{connection.name} sends {shown(request.argv)} to {machine}"
    if repeated := [key for key in found if found.count(key) > 1]:
        world.fail(f"A query counts a key twice: {asked}", repeated[0])
    is_search = listing[0] == b"FT.SEARCH"
    if (
        site.ledger.allowed_loss is Loss.ANY
        or site.ledger.missed_tags
        or (is_search and "flushes" in site.plan.features)
    ):
        return
    lacks_shard = connection.witness.lacked_shard_s >= began_s and (request.causes | world.causes) & OUTAGES
    database = 0 if is_search else database
    for primary in [each for each in site.primaries() if each.is_ready]:
        witness = primary.witness
        with primary.process.inspected():
            plain = witness.plain
            if is_search:
                plain.copy_from(primary.engine, DEFINITIONS)
            session = plain.new_session()
            session.context.may_block, session.context.db = False, plain.engine.keyspace.databases[database]
            reply = value_of(plain.execute(session, listing), 2)
            plain.engine.disconnect(session)
        matches = set(keys_in(reply))
        for area in witness.promises.trails if isinstance(reply, list) else ():
            for (index, key), state in witness.mirror.states[area].items():
                if index != database or not site.ledger.is_steady((index, key), state):
                    continue
                is_wrong = (key in found) != (key in matches) and (key in found or not lacks_shard)
                if is_wrong and all(fact[0] == NEVER for fact in state):
                    world.fail(f"A query {'has' if key in found else 'lacks'} {key}: {asked}", key)
                world.counts["keys checked in queries of all shards"] += key in matches
