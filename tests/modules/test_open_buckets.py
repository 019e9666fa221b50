"""LATEST reads only the samples that are new since its last call, and gives what all samples give."""

from random import Random

import pytest

from miniredis.modules.timeseries.aggregates import NAMES
from miniredis.testing.memory import MemoryServer
from modules.servers import call
from work import executed_lines


def with_rule(aggregate, bucket_ms):
    server = MemoryServer()
    client = server.connect()
    for line in ("TS.CREATE t", "TS.CREATE u", f"TS.CREATERULE t u AGGREGATION {aggregate} {bucket_ms}"):
        call(client, line)
    return server, client


@pytest.mark.interpreted
@pytest.mark.parametrize("read", ["TS.GET u LATEST", "TS.RANGE u - + LATEST"])
def test_polling_does_not_grow_with_the_bucket(read):
    def lines(size):
        _, client = with_rule("avg", 10**6)
        call(client, "TS.MADD" + "".join(f" t {at} 1" for at in range(size)))
        for at in range(size, size + 3):
            call(client, f"TS.ADD t {at} 2")
            counted = executed_lines(lambda: call(client, read))
        return counted

    assert lines(2148) < 2 * lines(100)


@pytest.mark.parametrize("aggregate", [name.decode() for name in NAMES])
def test_polling_gives_the_aggregate_of_all_samples(aggregate):
    (server, client), random = with_rule(aggregate, 100), Random(aggregate)
    for time_ms in range(30, 700, 7):
        value = random.choice(["nan", "1.7e308", "-0"]) if random.random() < 0.2 else random.uniform(-9, 9)
        late_ms = time_ms - random.randrange(30)
        others = [f"TS.ADD t {late_ms} {value} ON_DUPLICATE last", f"TS.DEL t {late_ms} {late_ms + 9}"]
        call(client, random.choice([f"TS.ADD t {time_ms} {value}"] * 10 + others))
        series = server.engine.keyspace.databases[0].peek(b"t")
        (rule,) = series.rules
        if rule.open_ms >= 0 and random.random() < 0.8:
            assert repr(series.open_value(rule)) == repr(series.bucket_value(rule, rule.open_ms))
