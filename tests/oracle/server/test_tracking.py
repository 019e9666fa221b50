"""Client-side caching compared with real servers: which clients receive which invalidations, when and in which form."""

import re

import pytest

from oracle.comparison import Peer
from oracle.templates import Templates
from oracle.wire import Command, script, steps


@pytest.fixture(params=["redis", "valkey"])
def peer(request: pytest.FixtureRequest) -> Peer:
    fixture: Peer = request.getfixturevalue("oracle" if request.param == "redis" else "valkey_oracle")
    return fixture


def test_client_tracking_options_agree_with_real_servers(peer: Peer) -> None:
    peer.compare(
        script(
            """
            CLIENT TRACKING|CLIENT TRACKING maybe|CLIENT TRACKING ON FOO|CLIENT TRACKING ON REDIRECT
            CLIENT TRACKING ON REDIRECT x|CLIENT TRACKING ON REDIRECT 99999999|CLIENT TRACKING ON PREFIX a
            CLIENT TRACKING ON BCAST OPTIN|CLIENT TRACKING ON OPTIN OPTOUT|CLIENT TRACKING OFF BCAST
            CLIENT TRACKING ON BCAST PREFIX a PREFIX ab|CLIENT TRACKING ON BCAST PREFIX a PREFIX a
            CLIENT TRACKING ON BCAST PREFIX a PREFIX b|CLIENT TRACKING ON BCAST PREFIX bc|CLIENT TRACKING ON BCAST PREFIX c
            CLIENT TRACKING ON|CLIENT TRACKINGINFO|CLIENT GETREDIR|CLIENT CACHING YES|CLIENT CACHING NO
            CLIENT TRACKING ON BCAST|CLIENT TRACKINGINFO|CLIENT TRACKING OFF PREFIX a|CLIENT TRACKINGINFO|CLIENT GETREDIR
            CLIENT CACHING YES|CLIENT TRACKING ON OPTIN NOLOOP|CLIENT TRACKING ON OPTOUT|CLIENT CACHING NO
            CLIENT CACHING MAYBE|CLIENT CACHING YES|CLIENT TRACKINGINFO|CLIENT TRACKINGINFO|GET k|CLIENT TRACKINGINFO
            CLIENT CACHING YES|NOSUCH|CLIENT TRACKINGINFO|CLIENT CACHING YES|MULTI|GET k|CLIENT TRACKINGINFO|EXEC
            CLIENT TRACKINGINFO|CLIENT TRACKING ON OPTIN|CLIENT TRACKINGINFO|CLIENT TRACKING ON|CLIENT TRACKINGINFO
            CLIENT TRACKING ON OPTOUT|CLIENT CACHING NO|CLIENT TRACKINGINFO|RESET|CLIENT TRACKINGINFO
            """
        ),
        ordered=True,
    )


INVALIDATIONS = {
    "invalidations for readers": """
        0: CLIENT TRACKING ON|GET k|GET k|MGET a b c
        1: SET k 1|SET k 2|MSET a 1 b 2 d 3|DEL c|SET c 1|DEL c
        0: GET k|SET k 3|GET k|DEL k|GET missing|HGETALL h|LRANGE l 0 -1
        1: HSET h f v|HSET h f w|RPUSH l a|EXPIRE k 100|SET missing x|EXPIRE missing 100
        0: TTL missing|OBJECT ENCODING missing|EXISTS k|TYPE l
        1: PERSIST missing|SELECT 1|SET l other|SET k v
        0: CLIENT TRACKING OFF|GET k
        1: SELECT 0|SET k v
    """,
    "invalidations of own changes": """
        0: CLIENT TRACKING ON|GET k|SET k 1|GET k|MULTI|SET k 2|GET k|SET k 3|INCR other|EXEC|FLUSHALL
        0: GET k|MULTI|FLUSHALL|SET k 1|GET k|EXEC
        1: SET k 5
        0: CLIENT TRACKING ON NOLOOP|GET k|SET k 6|FLUSHDB
        1: SET k 7|FLUSHALL ASYNC
        0: BLPOP l 0
        1: RPUSH l a
        0: LRANGE l 0 -1|BLPOP l 0
        1: RPUSH l a
    """,
    "optin and optout": """
        0: CLIENT TRACKING ON OPTIN|GET a|CLIENT CACHING YES|GET b|GET c
        1: MSET a 1 b 1 c 1
        0: CLIENT CACHING YES|MULTI|GET a|GET b|EXEC|GET c
        1: MSET a 1 b 1 c 1
        0: MULTI|GET a|CLIENT CACHING YES|GET b|EXEC|GET c
        1: MSET a 1 b 1 c 1
        0: CLIENT CACHING YES|CLIENT GETNAME|GET a|CLIENT CACHING YES|PING|GET b
        1: MSET a 1 b 1 c 1
        0: CLIENT TRACKING OFF|CLIENT TRACKING ON OPTOUT|GET a|CLIENT CACHING NO|GET b|GET c
        1: MSET a 1 b 1 c 1
    """,
    "broadcasting": """
        0: CLIENT TRACKING ON BCAST
        2: CLIENT TRACKING ON BCAST NOLOOP PREFIX us PREFIX obj
        1: SET k 1|SET user:1 x|SET object:1 x|SELECT 1|SET user:2 y|SELECT 0
        1: MULTI|SET z 1|SET user:1 1|SET y 1|INCR z|SET object:9 1|SET user:0 1|EXEC
        2: MULTI|SET z 1|SET user:1 1|SET y 1|INCR z|SET object:9 1|SET user:0 1|EXEC
        0: SET k 1|GET k|SET k 2|FLUSHALL
        2: FLUSHALL|SET user:1 1
        1: FLUSHDB|SWAPDB 0 1
        2: CLIENT TRACKING OFF
        1: SET user:1 1
    """,
}


@pytest.mark.parametrize("name", INVALIDATIONS)
def test_invalidations_agree_with_real_servers(peer: Peer, name: str) -> None:
    peer.compare_clients(steps(INVALIDATIONS[name]), resp=3)


def test_redirection_to_a_subscriber_agrees_with_real_servers(peer: Peer) -> None:
    """RESP2 clients receive invalidations on a channel of another connection, RESP3 clients as pushes."""
    for resp in ({}, {2: 3}, {0: 3}):
        connections = []
        for backend in (peer.theirs, peer.ours):
            clients = [backend.connect() for _ in range(3)]
            for number, version in resp.items():
                clients[number](b"HELLO", b"%d" % version)
            receiver = clients[2](b"CLIENT", b"ID")[1:-2]
            anonymous = (b":%b\r\n" % receiver, b":ID\r\n")  # its digits alone may also be those of a length
            received = [clients[2](b"SUBSCRIBE", b"__redis__:invalidate")]
            received.append(clients[0](b"CLIENT", b"TRACKING", b"ON", b"REDIRECT", receiver))
            assert clients[0](b"CLIENT", b"GETREDIR")[1:-2] == receiver
            clients[0].pipeline([[b"SET", b"k", b"1"], [b"GET", b"k"], [b"GET", b"l"]])
            clients[1].pipeline([[b"SET", b"k", b"1"], [b"SET", b"l", b"1"], [b"FLUSHALL"]])
            backend.settle()
            received += [frame for client in clients for frame in client.drain()]
            info = clients[0](b"CLIENT", b"TRACKINGINFO")
            received.append(info.replace(*anonymous))
            clients[2].close()
            backend.settle()
            clients[0](b"GET", b"k")
            clients[1](b"SET", b"k", b"3")
            backend.settle()
            received += [frame.replace(*anonymous) for frame in clients[0].drain()]
            received.append(clients[0](b"CLIENT", b"TRACKINGINFO").replace(*anonymous))
            listed = clients[0](b"CLIENT", b"LIST")
            received += re.findall(rb"flags=t\w*", listed)
            connections.append(received)
            for client in clients[:2]:
                client.close()
            backend.settle()
        # The real servers encode null for the protocol of the tracking client, even in the other client's stream.
        nulls = (b"$-1\r\n", b"_\r\n")
        assert [frame.replace(*nulls) for frame in connections[0]] == [
            frame.replace(*nulls) for frame in connections[1]
        ]


def test_flushall_sends_the_same_messages_as_redis8_in_another_order(redis8_oracle: Peer) -> None:
    found = []
    for backend in (redis8_oracle.theirs, redis8_oracle.ours):
        client = backend.connect()
        client.pipeline([[b"HELLO", b"3"], [b"CLIENT", b"TRACKING", b"ON"]])
        client.send(b"FLUSHALL\r\n")
        found.append(client.frames(2))
        client.close()
    assert found[0] == [*reversed(found[1])]


COMMANDS = Templates(
    """
    {MULTI,EXEC,DISCARD,FLUSHALL,MGET a b c,MSET a 1 ab 2,SELECT 0,SELECT 1,PING}
    CLIENT {CACHING YES,CACHING NO,TRACKINGINFO,TRACKING OFF}
    CLIENT TRACKING ON {,NOLOOP,OPTIN,OPTOUT,BCAST,BCAST PREFIX a,BCAST NOLOOP PREFIX a PREFIX b}
    {GET <k>,SET <k> 1,DEL <k>,APPEND <k> x,LPUSH <k> a,STRLEN <k>,PEXPIREAT <k> 1}
    """,
    k="a b ab c",
)


def test_invalidations_after_random_commands_agree_with_redis(oracle: Peer) -> None:
    """Two RESP3 clients and one RESP2 client receive the same messages as in Redis after every step.

    A fourth client tracks all the time: miniredis forgets all readers when the last tracking client leaves, Redis does
    not.
    """
    opening: list[tuple[int, str | Command]] = [(0, "DEBUG SET-ACTIVE-EXPIRE 0"), (3, "CLIENT TRACKING ON")]
    COMMANDS.check(75, lambda drawn: oracle.compare_clients(opening + drawn, resp={0: 3, 1: 3}), length=20, clients=3)
