"""A pattern is parsed once, however many names or messages it is compared with."""

import pytest

from miniredis.resp.glob import Glob

pytestmark = pytest.mark.interpreted


@pytest.fixture
def parsed(monkeypatch):
    patterns = []
    parse = Glob._parse

    def recording(glob, pattern):
        patterns.append(pattern)
        parse(glob, pattern)

    monkeypatch.setattr(Glob, "_parse", recording)
    return patterns


@pytest.mark.parametrize("command", [b"CONFIG GET", b"COMMAND LIST FILTERBY PATTERN", b"PUBSUB CHANNELS"])
def test_a_listing_parses_its_pattern_once(parsed, command, server):
    server.connect().call(b"SUBSCRIBE", b"save", b"other")
    assert b"save" in server.connect().call(*command.split(), b"sav*")
    assert parsed.count(b"sav*") == 1


def test_publish_does_not_parse_subscribed_patterns_again(parsed, server):
    first, second, publisher = server.connect(), server.connect(), server.connect()
    first.call(b"PSUBSCRIBE", b"news.*")
    second.call(b"PSUBSCRIBE", b"news.*")
    assert publisher.call(b"PUBLISH", b"news.today", b"text") == b":2\r\n"
    first.call(b"PUNSUBSCRIBE")
    assert publisher.call(b"PUBLISH", b"news.today", b"text") == b":1\r\n"
    second.call(b"PUNSUBSCRIBE")
    assert publisher.call(b"PUBLISH", b"news.today", b"text") == b":0\r\n"
    assert parsed.count(b"news.*") == 1
