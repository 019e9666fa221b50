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


@pytest.mark.medium_after_first
@pytest.mark.interpreted
@pytest.mark.parametrize("read", ["TS.GET u LATEST", "TS.RANGE u - + LATEST"])
@pytest.mark.parametrize(("bucket_ms", "polls"), [(10**6, 3), (86_400_000, 1)])
def test_polling_does_not_grow_with_the_bucket(read, bucket_ms, polls):
    def lines(size):
        _, client = with_rule("avg", bucket_ms)
        call(client, "TS.MADD" + "".join(f" t {at} 1" for at in range(size)))
        for at in range(size, size + polls):
            call(client, f"TS.ADD t {at} 2")
            counted = executed_lines(lambda: call(client, read))
        return counted

    assert lines(2148) < 2 * lines(100)


@pytest.mark.medium_after_first
@pytest.mark.parametrize("aggregate", [name.decode() for name in NAMES])
@pytest.mark.parametrize("unit_ms", [1, 60_000])
def test_polling_gives_the_aggregate_of_all_samples(aggregate, unit_ms):
    (server, client), random = with_rule(aggregate, 100 * unit_ms), Random(aggregate)
    for time_ms in range(30 * unit_ms, 700 * unit_ms, 7 * unit_ms):
        value = random.choice(["nan", "1.7e308", "-0"]) if random.random() < 0.2 else random.uniform(-9, 9)
        late_ms = time_ms - random.randrange(30) * unit_ms
        others = [f"TS.ADD t {late_ms} {value} ON_DUPLICATE last", f"TS.DEL t {late_ms} {late_ms + 9 * unit_ms}"]
        call(client, random.choice([f"TS.ADD t {time_ms} {value}"] * 10 + others))
        series = server.engine.keyspace.databases[0].peek(b"t")
        (rule,) = series.rules
        if rule.open_ms >= 0 and random.random() < 0.8:
            assert repr(series.open_value(rule)) == repr(series.bucket_value(rule, rule.open_ms))
