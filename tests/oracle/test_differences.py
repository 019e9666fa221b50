"""The example of every known difference shows it, so an outdated entry fails.

Entries without an example need more than the commands of one client; their reasons name the test.
"""

from contextlib import closing

import pytest

from oracle.comparison import Peer
from oracle.differences import DIFFERENCES, REDIS, REDIS8, SEARCH, SERIES, VALKEY, Difference
from oracle.wire import words

FIXTURES = {
    REDIS: "oracle",
    VALKEY: "valkey_oracle",
    REDIS8: "redis8_oracle",
    SEARCH: "search_oracle",
    SERIES: "series_oracle",
}


@pytest.mark.parametrize(
    "difference",
    [difference for difference in DIFFERENCES if difference.example],
    ids=lambda each: f"{each.server}: {each.example[-1]}",
)
def test_the_example_of_a_known_difference_shows_it(request: pytest.FixtureRequest, difference: Difference) -> None:
    peer: Peer = request.getfixturevalue(FIXTURES[difference.server])
    commands = [words(command) for command in ("FLUSHALL", *difference.example)]
    # Later tests share these servers.
    changed = [command[2] for command in commands if command[:2] == [b"CONFIG", b"SET"]]
    replies = []
    for backend in (peer.theirs, peer.ours):
        with closing(backend.connect()) as connection:
            before = [connection.pipeline([[b"CONFIG", b"GET", name]])[0].split(b"\r\n")[-2] for name in changed]
            replies.append(connection.pipeline(commands))
            for name, value in zip(changed, before, strict=True):
                assert connection.pipeline([[b"CONFIG", b"SET", name, value]]) == [b"+OK\r\n"]
    assert replies[0][:-1] == replies[1][:-1]
    assert difference.covers(peer.name, commands[-1], replies[0][-1], replies[1][-1]), (replies[0][-1], replies[1][-1])
