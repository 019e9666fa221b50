"""The replies in which two correct servers may differ, and what is checked of them instead."""

from miniredis.resp.encoder import encode_reply
from simulation.wire import parse

#: Commands about the server or its inner forms.  The plain engine does not run them.
UNCOMPARED_GROUPS = {"server", "connection", "cluster", "pubsub"}
COMPARED = {b"dbsize", b"flushdb", b"flushall", b"swapdb", b"select", b"echo"}
UNCOMPARED = set(
    b"""wait waitaof migrate multi discard object|idletime object|freq pfselftest function|stats function|dump
    ft.cursor|read ft.cursor|del ft.cursor|gc ft.config|get ft.config|set""".split()
)
#: These tell inner forms, or estimates that depend on them.  Only their errors and their changes are compared.
ONLY_SUCCESS = set(
    b"""dump object|encoding object|refcount xinfo|consumers xinfo|stream arinfo json.debug ts.info vinfo vlinks ft.info
    ft.profile ft.hybrid ft.spellcheck ft.explain ft.explaincli tdigest.info tdigest.quantile tdigest.cdf tdigest.rank
    tdigest.revrank tdigest.byrank tdigest.byrevrank tdigest.trimmed_mean ft.tagvals""".split()
)
#: These count or list all keys of the server.
OF_ALL_KEYS = {b"dbsize", b"keys", b"scan", b"randomkey", b"bless|scan"}
#: These do only a part of their work if a page of the stream cannot be read.  Logs and replicas must get that part.
MAY_STOP_EARLY = {b"xadd", b"xtrim", b"xreadgroup", b"xautoclaim"}
SEEDED = {b"topk.add", b"topk.incrby"}


def unordered(reply):
    """Sorts all lists.  A list stays with the word before it, as the fields of a document with its key."""
    if not isinstance(reply, list):
        return reply
    groups = []
    for item in reply:
        if isinstance(item, list) and groups and isinstance(groups[-1], bytes):
            groups[-1] = groups[-1], unordered(item)
        else:
            groups.append(unordered(item))
    return sorted(groups, key=repr)


def unordered_pairs(reply):
    return sorted(zip(reply[::2], reply[1::2], strict=True)) if isinstance(reply, list) else reply


NORMAL_FORMS = dict.fromkeys([b"hgetall", b"phgetall"], unordered_pairs) | dict.fromkeys(
    b"""smembers sinter sunion sdiff hkeys hvals keys function|list ts.queryindex ts.querylabels ts.mget ts.mrange
    ts.mrevrange ft.search ft.aggregate ft._list ft.aliaslist ft.dictdump ft.syndump ft.get ft.mget vsim phprefixes
    """.split(),
    unordered,
)
#: For a command that chooses at random: the command that lists what it chooses from.
DRAWN_FROM = {
    b"spop": "SMEMBERS",
    b"srandmember": "SMEMBERS",
    b"hrandfield": "HKEYS",
    b"zrandmember": "ZRANGE 0 -1",
    b"vrandmember": "VRANGE - + -1",
    b"randomkey": "KEYS *",
}
#: The position of the cursor.
SCANS = {b"scan": 1, b"hscan": 2, b"sscan": 2, b"zscan": 2, b"phscan": 3, b"bless|scan": 2}


def value_of(reply, resp: int):
    return parse(encode_reply(reply, resp))[0]


def expired_keys(database) -> int:
    """A scan or a draw deletes those of them that it happens to meet."""
    return sum(map(database.is_expired, database.table.keys()))


def drawn_items(argv: list[bytes], reply) -> list:
    if not isinstance(reply, list):
        return [] if reply is None else [reply]
    if len(argv) > 3:  # with values or scores
        return [pair[0] for pair in reply] if reply and isinstance(reply[0], list) else reply[::2]
    return reply


def may_draw(argv: list[bytes], drawn: list, choices: list) -> bool:
    count = int(argv[2]) if len(argv) > 2 else 1
    if count >= 0 and len(set(drawn)) != len(drawn):
        return False
    return set(drawn) <= set(choices) and len(drawn) == (
        -count if count < 0 and choices else min(abs(count), len(choices))
    )


def may_scan(reply: list, everything: list) -> bool:
    """For a scan that begins at 0."""
    return set(reply[1]) == set(everything) if reply[0] == b"0" else set(reply[1]) <= set(everything)
