"""Replies of HRANDFIELD, SRANDMEMBER and ZRANDMEMBER for a negative count, which may repeat elements without limit."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.resp.drawn import DrawnReply
from miniredis.resp.encoder import encode_reply
from miniredis.resp.errors import out_of_range_between
from miniredis.resp.numbers import INT64_MAX

#: Up to this many elements, the whole reply is built at once, whatever the size of the collection.
DRAWN_WHOLE: Final = 4096
#: The limit in a transaction or script, where the reply is always built in memory.
DRAWN_WITHIN: Final = 1 << 20


def is_endless(ctx: Context, count: int, size: int) -> bool:
    """Whether the reply is so long that it must be generated while it is sent."""
    if count <= max(size, DRAWN_WHOLE):
        return False
    if ctx.may_block:
        return True
    if count > DRAWN_WITHIN:
        raise out_of_range_between(-DRAWN_WITHIN, INT64_MAX)
    return False


def drawn_items(ctx: Context, items: list[bytes], count: int) -> DrawnReply:
    """An array of `count` random elements of `items`."""
    choices = [encode_reply(item, ctx.resp) for item in items]
    return DrawnReply(b"*%d\r\n" % count, choices, count, ctx.keyspace.random)


def drawn_pairs(ctx: Context, pairs: list[object], count: int) -> DrawnReply:
    """An array of `count` random members of `pairs`, each with its value: pairs in RESP3, one flat array in RESP2."""
    nested = ctx.resp == 3
    choices: list[bytes] = []
    for index in range(0, len(pairs), 2):
        pair = pairs[index : index + 2]
        choices.append(encode_reply(pair, 3) if nested else encode_reply(pair, 2)[len(b"*2\r\n") :])
    return DrawnReply(b"*%d\r\n" % (count if nested else count * 2), choices, count, ctx.keyspace.random)
