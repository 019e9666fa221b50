"""Pub/sub compared with real servers: recipients, counts, commands of subscribers, RESET."""

from functools import partial

import pytest

from oracle.comparison import Peer
from oracle.normalise import unordered, unordered_pairs
from oracle.templates import Templates
from oracle.wire import Step, steps

ORDER_OPEN = {b"PUBSUB": lambda reply: min(unordered(reply), unordered_pairs(reply))}


@pytest.mark.parametrize("resp", [2, 3])
def test_subscriptions_and_messages_agree_with_real_servers(peer: Peer, resp: int) -> None:
    peer.compare_clients(
        steps(
            """
            0: SUBSCRIBE a b a
            1: PSUBSCRIBE a* [b] a*
            2: SSUBSCRIBE a s
            3: PUBLISH a 1|PUBLISH b 2|PUBLISH c 3|SPUBLISH a 4|SPUBLISH s 5|SPUBLISH x 6|PUBLISH s 7
            3: PUBSUB CHANNELS|PUBSUB CHANNELS a*|PUBSUB CHANNELS x*|PUBSUB NUMSUB|PUBSUB NUMSUB a b c a|PUBSUB NUMPAT
            3: PUBSUB SHARDCHANNELS|PUBSUB SHARDCHANNELS s*|PUBSUB SHARDNUMSUB|PUBSUB SHARDNUMSUB a s x|PUBSUB NOSUCH|PUBSUB
            3: PUBSUB CHANNELS a b|PUBSUB NUMPAT x|PUBLISH|PUBLISH a|PUBLISH a b c|SPUBLISH a
            0: UNSUBSCRIBE a x|UNSUBSCRIBE|UNSUBSCRIBE|UNSUBSCRIBE x y
            1: PUNSUBSCRIBE x a*|PUNSUBSCRIBE|PUNSUBSCRIBE
            2: SUNSUBSCRIBE x a|SUNSUBSCRIBE|SUNSUBSCRIBE
            3: PUBSUB CHANNELS|PUBSUB NUMPAT|PUBSUB SHARDCHANNELS|PUBLISH a 1|SPUBLISH s 1
            0: SUBSCRIBE a|PSUBSCRIBE b|SSUBSCRIBE c|UNSUBSCRIBE|PUNSUBSCRIBE|SUNSUBSCRIBE|PING
            """
        ),
        resp=resp,
        normalise=ORDER_OPEN,
    )


def test_commands_of_a_resp2_subscriber_agree_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare_clients(
        steps(
            """
            0: SUBSCRIBE a|GET k|SET k v|PING|PING x|PING x y|ECHO x|PUBLISH a x|CLIENT ID|HELLO 3|AUTH x|SELECT 1|MULTI|EXEC
            0: NOSUCH|GET|UNSUBSCRIBE x|QUIT x|CONFIG GET x|RESET|PING|GET k|PUBSUB NUMSUB a
            1: PSUBSCRIBE a*|GET k|PUNSUBSCRIBE|GET k|SSUBSCRIBE s|GET k|SUBSCRIBE b|SUNSUBSCRIBE s|GET k|UNSUBSCRIBE|GET k
            1: MULTI|SUBSCRIBE x|GET k|PING|UNSUBSCRIBE|GET k|EXEC|GET k|SUBSCRIBE x|QUIT
            """
        )
    )


def test_commands_of_a_resp3_subscriber_agree_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare_clients(
        steps(
            """
            0: SUBSCRIBE a|GET k|SET k v|PING|PING x|PUBLISH b x|CLIENT GETNAME|MULTI|GET k|EXEC|RESET|PING|HELLO 3
            0: PSUBSCRIBE a*|SSUBSCRIBE a
            1: PUBLISH a 1|SPUBLISH a 1|PUBLISH ab 1
            0: HELLO 2|PING|GET k|RESET
            1: PUBLISH a 1
            """
        ),
        resp=3,
        normalise={b"HELLO": lambda reply: reply[:1]},
    )


DIALOGUES = {
    "subscriptions after client reply off": """
        0: CLIENT REPLY OFF|SUBSCRIBE a b|PING|UNSUBSCRIBE a|PSUBSCRIBE p*|SSUBSCRIBE s|SUBSCRIBE|SUNSUBSCRIBE s
        1: PUBLISH b m
        0: UNSUBSCRIBE b|PUNSUBSCRIBE|UNSUBSCRIBE|MULTI|SUBSCRIBE a|PING|UNSUBSCRIBE|EXEC|PING|CLIENT REPLY ON
        0: CLIENT REPLY SKIP|SUBSCRIBE a|PING|CLIENT REPLY SKIP|UNSUBSCRIBE a|PING
    """,
    "blocking after client reply off": """
        0: CLIENT REPLY SKIP|BLPOP k 0
        1: RPUSH k v
        0: PING|CLIENT REPLY OFF|BLPOP k 0
        1: RPUSH k v
        0: PING|CLIENT REPLY ON|PING
    """,
    "subscriptions within a transaction": "0: MULTI|SUBSCRIBE a|PSUBSCRIBE b|SSUBSCRIBE c|SUNSUBSCRIBE|UNSUBSCRIBE|EXEC|PUNSUBSCRIBE|PING",
}


@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize("name", DIALOGUES)
def test_subscribers_and_silent_clients_agree_with_real_servers(peer: Peer, name: str, resp: int) -> None:
    peer.compare_clients(steps(DIALOGUES[name]), resp=resp)


def test_messages_to_oneself_agree_with_real_servers(peer: Peer) -> None:
    peer.compare_clients(
        steps(
            """
            0: SUBSCRIBE c|PSUBSCRIBE c*|SSUBSCRIBE s|PUBLISH c 1|SPUBLISH s 2
            0: MULTI|PUBLISH c 3|SPUBLISH s 4|PING|EXEC
            1: PUBLISH c 5
            0: MULTI|PUBLISH c 6|UNSUBSCRIBE|PUBLISH c 7|EXEC|PUBLISH c 8
            """
        ),
        resp=3,
    )


def test_the_order_of_unsubscriptions_agrees_with_real_servers(peer: Peer) -> None:
    """Without names, each channel is confirmed; the order is undefined in Redis."""
    peer.compare_clients(
        steps("0: SUBSCRIBE a|SUBSCRIBE b|UNSUBSCRIBE b|SUBSCRIBE b|PSUBSCRIBE p q|UNSUBSCRIBE a|UNSUBSCRIBE b")
    )


COMMANDS = Templates(
    """
    {SUBSCRIBE a,SUBSCRIBE a b,UNSUBSCRIBE a,UNSUBSCRIBE b c,PSUBSCRIBE a?,PSUBSCRIBE a b}
    {PUNSUBSCRIBE a?,PUNSUBSCRIBE b,SSUBSCRIBE a,SUNSUBSCRIBE a,RESET,PING,PING x,GET k}
    {PUBLISH a 1,PUBLISH b 2,PUBLISH ab 3,SPUBLISH a 4,PUBSUB NUMSUB a b,PUBSUB NUMPAT}
    {PUBSUB SHARDNUMSUB a b,MULTI,EXEC,SET k v,HELLO 3,HELLO 2,BLPOP q 0,RPUSH q v}|CLIENT REPLY {SKIP,ON,OFF}
    """
)


def without_replies_in_transactions(sequence: list[Step]) -> list[Step]:
    """Newer servers and miniredis refuse CLIENT REPLY in a transaction."""
    within: set[int] = set()
    found: list[Step] = []
    for client, command in sequence:
        if command[0] == b"MULTI":
            within.add(client)
        elif command[0] in (b"EXEC", b"RESET"):
            within.discard(client)
        if client not in within or command[0] != b"CLIENT":
            found.append((client, command))
    return found


def test_random_pubsub_commands_of_three_clients_agree_with_redis(redis8_oracle: Peer) -> None:
    # HELLO describes the server.  A blocked client gets that reply after the RPUSH that wakes it.
    normalise = dict.fromkeys((b"HELLO", b"RPUSH", b"EXEC"), lambda reply: reply[:1] if b"proto" in reply else reply)
    compare = partial(redis8_oracle.compare_clients, normalise=normalise)
    COMMANDS.check(100, lambda sequence: compare(without_replies_in_transactions(sequence)), length=20, clients=3)
