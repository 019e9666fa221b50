"""Decoding requests: the result does not depend on how the bytes are split, and errors have the messages of Redis."""

import socket
import sys
from random import Random
from select import select
from threading import Thread

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from miniredis.resp.decoder import RequestDecoder
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ProtocolError
from miniredis.server.receiving import receive_into

STREAM = (
    encode_command([b"SET", b"k", b"v" * 12])
    + b"PING\r\n"
    + b"*0\r\n\r\n"
    + encode_command([b"x" * 7] * 12)
    + b'set "a b" c\n'
    + encode_command([b"BIG", b"y" * 70_000, b"z" * 40_000, b""])
    + b"*-1\r\n"
    + encode_command([b"GET", b"k" * 300])
)
REQUESTS = [
    [b"SET", b"k", b"v" * 12],
    [b"PING"],
    [b"x" * 7] * 12,
    [b"set", b"a b", b"c"],
    [b"BIG", b"y" * 70_000, b"z" * 40_000, b""],
    [b"GET", b"k" * 300],
]


def drain(decoder: RequestDecoder) -> list[list[bytes]]:
    found: list[list[bytes]] = []
    while (argv := decoder.next()) is not None:
        found.append(argv)
    return found


def fed_in(pieces: list[bytes]) -> list[list[bytes]]:
    decoder = RequestDecoder()
    found: list[list[bytes]] = []
    for piece in pieces:
        decoder.feed(piece)
        found += drain(decoder)
    assert decoder.is_idle()
    assert decoder.pending_bytes() == 0
    return found


def test_requests_are_decoded_from_one_piece() -> None:
    assert fed_in([STREAM]) == REQUESTS


@pytest.mark.medium
def test_requests_are_decoded_byte_by_byte() -> None:
    assert fed_in([STREAM[at : at + 1] for at in range(len(STREAM))]) == REQUESTS


@settings(max_examples=examples(60))
@given(st.integers(0, 2**32), st.integers(1, 30_000))
@pytest.mark.slow
@pytest.mark.timeout(600)  # many examples have tiny pieces, and coverage makes them slow
def test_requests_are_decoded_from_random_pieces(seed: int, longest: int) -> None:
    chance = Random(seed)
    pieces: list[bytes] = []
    at = 0
    while at < len(STREAM):
        size = chance.randint(1, longest)
        pieces.append(STREAM[at : at + size])
        at += size
    assert fed_in(pieces) == REQUESTS


@pytest.mark.parametrize(
    ("stream", "words"),
    [
        (b"*x\r\n", b"invalid multibulk length"),
        (b"*2147483648\r\n", b"invalid multibulk length"),
        (b"*1\r\n:5\r\n", b"expected '$', got ':'"),
        (b"*1\r\n$x\r\n", b"invalid bulk length"),
        (b"*1\r\n$-1\r\n", b"invalid bulk length"),
        (b"*1\r\n$536870913\r\n", b"invalid bulk length"),
        (b'set "a\r\n', b"unbalanced quotes in request"),
        (b"a" * 65_600, b"too big inline request"),
        (b"*" + b"1" * 65_600, b"too big mbulk count string"),
        (b"*1\r\n$" + b"1" * 65_600, b"too big bulk count string"),
    ],
)
def test_invalid_requests_are_refused_with_the_message_of_redis(stream: bytes, words: bytes) -> None:
    decoder = RequestDecoder()
    decoder.feed(stream)
    with pytest.raises(ProtocolError) as caught:
        decoder.next()
    assert caught.value.message == b"ERR Protocol error: " + words


@pytest.mark.parametrize(
    ("stream", "words"),
    [
        (b"*11\r\n", b"unauthenticated multibulk length"),
        (b"*1\r\n$16385\r\n", b"unauthenticated bulk length"),
    ],
)
def test_unauthenticated_clients_may_send_only_short_requests(stream: bytes, words: bytes) -> None:
    decoder = RequestDecoder()
    decoder.authenticated = False
    decoder.feed(stream)
    with pytest.raises(ProtocolError) as caught:
        decoder.next()
    assert caught.value.message == b"ERR Protocol error: " + words


def test_memory_is_used_for_received_bytes_and_not_for_announced_ones() -> None:
    decoder = RequestDecoder()
    decoder.feed(b"*3\r\n$3\r\nSET\r\n$100000000\r\n" + b"x" * 500)
    assert decoder.next() is None
    assert decoder.pending_bytes() == 3 + 500
    decoder.feed(b"y" * 1000)
    assert decoder.next() is None
    assert decoder.pending_bytes() == 3 + 1500
    assert not decoder.is_idle()


@pytest.mark.medium
@given(
    sizes=st.lists(st.integers(0, 200_000), min_size=1, max_size=4),
    pieces=st.lists(st.tuples(st.booleans(), st.integers(1, 90_000)), max_size=60),
)
def test_large_arguments_are_received_without_a_copy(sizes: list[int], pieces: list[tuple[bool, int]]) -> None:
    request = [b"%d" % number * (size // 2) for number, size in enumerate(sizes)]
    stream = encode_command(request) + b"PING\r\n"
    decoder = RequestDecoder()
    found: list[list[bytes]] = []
    ours, theirs = socket.socketpair()
    with ours, theirs:
        ours.setblocking(False)
        sender = Thread(target=theirs.sendall, args=(stream,))
        sender.start()
        left = len(stream)
        steps = iter(pieces)
        while left > 0:
            straight, most = next(steps, (True, 70_000))
            select([ours], [], [])
            if straight and decoder.is_gathering():
                came = decoder.receive_from(ours.fileno(), most, receive_into)
            else:
                data = ours.recv(most)
                decoder.feed(data)
                came = len(data)
            assert came > 0
            left -= came
            found += drain(decoder)
        sender.join()
        if not decoder.is_gathering():
            decoder.feed(b"*1\r\n$40000\r\nx")
            assert decoder.next() is None
        assert decoder.receive_from(ours.fileno(), 100, receive_into) == -1
        theirs.close()
        assert decoder.receive_from(ours.fileno(), 100, receive_into) == 0
    assert found == [request, [b"PING"]]


def test_the_raw_bytes_of_a_request_received_in_one_piece_are_available() -> None:
    decoder = RequestDecoder()
    decoder.may_split = False
    request = encode_command([b"GET", b"k"])
    decoder.feed(b"PING\r\n" + request + request[:9])
    assert decoder.next() == [b"PING"]
    assert decoder.raw() is None
    assert decoder.next() == [b"GET", b"k"]
    assert decoder.raw() == request
    assert decoder.next() is None
    decoder.feed(request[9:])
    assert decoder.next() == [b"GET", b"k"]
    assert decoder.raw() is None


def test_the_last_request_of_a_batch_is_kept_only_until_the_next_call() -> None:
    decoder, request = RequestDecoder(), [b"PING"]
    references = sys.getrefcount(request)
    decoder.put(request)
    assert decoder.next() is request
    assert decoder.is_idle() and decoder.pending_bytes() == 0
    decoder.put([b"TIME"])
    assert drain(decoder) == [[b"TIME"]]
    assert sys.getrefcount(request) == references


def test_requests_split_off_ahead_are_shown_once() -> None:
    decoder = RequestDecoder()
    requests = [[b"GET", b"k"], [b"GET", b"l"]]
    for request in requests:
        decoder.put(request)
    decoder.has_upcoming = True
    assert decoder.next() == requests[0]
    assert decoder.upcoming() == requests
    assert not decoder.has_upcoming
    assert not decoder.is_idle()
    assert decoder.next() == requests[1]
    assert decoder.is_idle()


@pytest.mark.parametrize("seed", range(20))
def test_chunks_may_arrive_while_earlier_requests_wait(seed: int) -> None:
    random = Random(seed)
    decoder = RequestDecoder()
    stream, found = STREAM * 5, []
    while stream:
        size = random.choice([1, 50, 30_000, 64_000])
        decoder.feed(stream[:size])
        stream = stream[size:]
        assert len(decoder.data) < 140_000, "each chunk would copy all that waits"
        while random.random() < 0.4 and (request := decoder.next()) is not None:
            found.append(request)
    found += iter(decoder.next, None)
    assert found == REQUESTS * 5
    assert decoder.is_idle() and decoder.pending_bytes() == 0
