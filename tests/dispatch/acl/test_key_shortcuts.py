"""A user who may do anything with a command's keys passes without the search for each key's flags; others do not."""

import pytest


@pytest.mark.parametrize(
    ("request_line", "is_allowed"),
    [
        (b"SET own:1 v GET", True),
        (b"SET write:1 v", True),
        (b"SET write:1 v GET", False),
        (b"MGET own:1 own:2", True),
        (b"MGET own:1 read:1", True),
        (b"MGET own:1 other", False),
        (b"MSET own:1 other own:2 other", True),
        (b"MSET own:1 v read:1 v", False),
        (b"RENAME own:1 other", False),
        (b"RENAME own:1 own:2", True),
        (b"BLPOP own:1 other 0", False),
        (b"ZUNIONSTORE own:1 2 own:2 own:3", True),
        (b"ZUNIONSTORE own:1 2 own:2 other", False),
        (b"ZUNIONSTORE other 9 own:2", False),
        (b"SORT own:1 STORE read:1", False),
        (b"GEORADIUS own:1 0 0 1 m STORE other", False),
        (b"XREAD STREAMS other 0", False),
    ],
)
def test_every_key_is_checked(request_line, is_allowed, client):
    client.call(*b"ACL SETUSER app on nopass +@all ~own:* %R~read:* %W~write:*".split())
    client.call(b"AUTH", b"app", b"any")
    assert client.call(*request_line.split()).startswith(b"-NOPERM") != is_allowed
