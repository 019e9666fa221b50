"""The data that releases from 3299fbaa on also store, and the queries whose replies are in extensions.json."""

from released.content import Call
from released.queries import run

WRITES = """
ZADD online 1 ada 2 grace 3 edsger
ZEXPIREAT online 4102444800 MEMBERS 2 ada grace
ZPERSIST online MEMBERS 1 grace
PHMSET routes app FIELDS 2 backend main owner Zoë app/api FIELDS 1 backend api
PHSET routes app/api/v2 FIELDS 1 backend next
PHSET routes app FIELDS 1 backend changed
HSET looks-like-paths 3:appbackend plain
CONFIG SET stream-keyspace-events g
SET deleted value
DEL deleted
CONFIG SET stream-keyspace-events ""
"""

QUERIES = """
ZRANGE online 0 -1 WITHSCORES
ZEXPIRETIME online MEMBERS 3 ada grace edsger
ZCARD crowd
ZEXPIRETIME crowd MEMBERS 3 member:0 member:1 member:299
TYPE routes
PHPREFIXES routes app/api/v2/users COUNT 3 FIELDS 2 backend owner
TYPE looks-like-paths
HGETALL looks-like-paths
XRANGE __events__ - +
"""

#: Users whose rights come from roles and categories.
USERS = """
ACL SETROLE readers ~cached:* +@read
ACL SETROLE routers ~routes +@pathhash
ACL SETUSER bob on >secret role=readers,routers
ACL SETUSER eve on >secret ~book:* +@search +@hash -@dangerous
"""
#: The calls whose permission is in rights.json, for each user.
CALLS = """
GET cached:1
GET other
SET cached:1 value
PHSET routes app FIELDS 1 backend main
PHSET other app FIELDS 1 backend main
HSET book:1 title text
FT.SEARCH books *
FLUSHALL
"""


def write(call: Call) -> None:
    for line in WRITES.strip().splitlines():
        run(call, line)
    call("ZADD", "crowd", *(word for number in range(300) for word in (number, f"member:{number}")))
    call("ZEXPIREAT", "crowd", 4102444800, "MEMBERS", 150, *(f"member:{number}" for number in range(1, 300, 2)))


def answers(call: Call) -> dict[str, str]:
    return {query: repr(run(call, query)) for query in QUERIES.strip().splitlines()}


def write_users(call: Call) -> None:
    for line in USERS.strip().splitlines():
        call(*line.split())


def rights(call: Call) -> dict[str, bool]:
    return {
        f"{user} {line}": call("ACL", "DRYRUN", user, *line.split()) == b"OK"
        for user in ("bob", "eve")
        for line in CALLS.strip().splitlines()
    }
