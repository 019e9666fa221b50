"""Seeded calls of the commands of time series, filters and sketches, with usual and awkward values."""

from collections.abc import Iterator
from random import Random

AGGREGATES = "min max sum avg count first last range std.p std.s var.p var.s twa countnan countall"
STEPS = 250


def _maybe(random: Random, text: str, share: float = 0.25) -> str:
    return f" {text}" if random.random() < share else ""


def _number(random: Random) -> str:
    if random.random() < 0.1:
        return random.choice(("0", "-0", "1.7e308", "-1.7e308", "5e-324", "1e16", "0.00001"))
    return str(round(random.uniform(-50, 150), random.choice((0, 0, 1, 15))))


def series(random: Random) -> Iterator[str]:
    base = random.choice((0, 0, 1_700_000_000_000, (1 << 62) - 200, (1 << 63) - 1000))
    names = AGGREGATES.split()

    def time() -> int:
        return base + random.randrange(400)

    def span() -> str:
        first = time()
        text = f"{random.choice(('-', first))} {random.choice(('+', max(first + random.randrange(-20, 200), 0)))}"
        text += _maybe(random, "LATEST") + _maybe(random, f"COUNT {random.randrange(1, 9)}")
        text += _maybe(random, "FILTER_BY_VALUE 0 80")
        return text + _maybe(random, "FILTER_BY_TS " + " ".join(str(time()) for _ in range(90)), 0.15)

    def aggregation(most: int) -> str:
        chosen = ",".join(random.sample(names, random.randint(1, most)))
        text = f"AGGREGATION {chosen} {random.choice((1, 7, 30, 1000))}" + _maybe(random, "BUCKETTIMESTAMP mid")
        return _maybe(random, _maybe(random, f"ALIGN {time()}") + " " + text + _maybe(random, "EMPTY", 0.4), 0.8)

    for key in "abc":
        options = f"RETENTION {random.choice((0, 0, 300))} DUPLICATE_POLICY {random.choice(('last', 'sum', 'min'))}"
        yield f"TS.CREATE {key} {options} CHUNK_SIZE 48 LABELS kind raw name {key}"
    for step in range(2 * STEPS):
        key = random.choice("abc")
        if step % 40 == 0:
            yield f"TS.CREATE r{step} LABELS kind rule"
            yield f"TS.CREATERULE {key} r{step} AGGREGATION {random.choice((*names, 'twa'))} 20 {random.randrange(9)}"
        value = "nan" if random.random() < 0.15 else _number(random)
        yield f"TS.ADD {key} {base + max(step * 3 // 4 - random.choice((0, 0, random.randrange(99))), 0)} {value}"
        if step % 2:
            key = random.choice((key, key, f"r{random.randrange(step + 1) // 40 * 40}"))
            group = _maybe(random, f"GROUPBY kind REDUCE {random.choice(names[:5] + names[7:12] + names[13:])}", 0.6)
            first = time()
            yield random.choice(
                (
                    f"TS.RANGE {key} {span()}{aggregation(3)}",
                    f"TS.REVRANGE {key} {span()}{aggregation(3)}",
                    f"TS.{random.choice(('MRANGE', 'MREVRANGE'))} {span()}{aggregation(1)} FILTER kind=raw{group}",
                    f"TS.DEL {key} {first} {first + random.randrange(12)}",
                    f"TS.MGET{_maybe(random, 'LATEST', 0.5)} WITHLABELS FILTER kind=(raw,rule) name!=b",
                )
            )
    yield "TS.MRANGE - + FILTER kind=rule"
    yield from (f"DUMP {key}" for key in "abc")


def filters(random: Random) -> Iterator[str]:
    yield f"BF.RESERVE b 0.05 10 {random.choice(('EXPANSION 2', 'EXPANSION 1', 'NONSCALING'))}"
    yield f"CF.RESERVE c 32 BUCKETSIZE {random.choice((1, 2, 4))} MAXITERATIONS 7 EXPANSION {random.randrange(3)}"
    for _ in range(2 * STEPS):
        one, other = (str(number) * (number % 9 + 1) for number in random.sample(range(120), 2))
        name = random.choice(("BF.ADD", "BF.EXISTS", "CF.ADD", "CF.ADD", "CF.ADDNX", "CF.DEL", "CF.COUNT"))
        yield f"{name} {name[0].lower()} {one}"
        yield random.choice(("BF.MADD b", "BF.MEXISTS b", "CF.MEXISTS c", "CF.INSERTNX c ITEMS")) + f" {one} {other}"
    yield from ("DUMP b", "DUMP c")


def counts(random: Random) -> Iterator[str]:
    yield from (f"CMS.INITBYDIM c{size} 7 3 CELL_SIZE {size}" for size in (1, 2, 4, 8))
    yield f"TOPK.RESERVE t {random.choice((1, 4, 9))} 5 3 {random.choice((0.9, 0.99, 0.5))}"
    for _ in range(STEPS):
        one, other = (f"item-{int(random.paretovariate(0.6))}" for _ in range(2))
        key, count = f"c{random.choice((1, 2, 4, 8))}", random.choice((1, 9, -3, 200, 60000, 1 << 31, 1 << 62))
        yield from (f"CMS.INCRBY {key} {one} {count} {other} 1", f"CMS.QUERY {key} {one} {other}")
        yield f"TOPK.ADD t {one} {other}"
        yield f"TOPK.INCRBY t {one} {random.choice((0, 2, 2, 300))} {other} {random.choice((1, 1, -1))}"
        yield random.choice((f"TOPK.QUERY t {one} {other}", f"TOPK.COUNT t {one}", "TOPK.LIST t WITHCOUNT"))
    for size in (1, 2, 4, 8):
        yield f"CMS.INITBYDIM sum{size} 7 3 CELL_SIZE {size}"
        for weights in ("1 0", "1 1", "3 -2", "-1 0", f"{1 << 62} {1 - (1 << 62)}"):
            yield from (f"CMS.MERGE sum{size} 2 c{size} c{size} WEIGHTS {weights}", f"DUMP sum{size}")
    yield from ("MEMORY USAGE t", "DUMP t", "DUMP c1", "DUMP c2", "DUMP c4", "DUMP c8")


def digests(random: Random) -> Iterator[str]:
    is_awkward = random.random() < 0.4

    def value() -> str:
        return _number(random) if is_awkward else str(round(random.gauss(20, 9), random.choice((0, 0, 3))))

    yield from (f"TDIGEST.CREATE {key} COMPRESSION {random.choice((1, 5, 30, 100))}" for key in "ab")
    for step in range(STEPS):
        key = random.choice("ab")
        low, high = sorted(random.choice((0, 1, random.random(), random.random())) for _ in range(2))
        yield random.choice(
            (
                f"TDIGEST.QUANTILE {key} {high} {low} 0.001 0.5 0.999",
                f"TDIGEST.{random.choice(('CDF', 'RANK', 'REVRANK'))} {key} {value()} {value()} {value()}",
                f"TDIGEST.{random.choice(('BYRANK', 'BYREVRANK'))} {key} 1 {random.randrange(step + 1)}",
                f"TDIGEST.TRIMMED_MEAN {key} {low} {high}",
                f"TDIGEST.INFO {key}",
            )
        )
        yield f"TDIGEST.ADD {key} " + " ".join(value() for _ in range(random.choice((1, 1, 1, 20))))
    for _ in range(48):  # the weights double, and pass 2 ** 53
        yield from ("TDIGEST.MERGE a 2 a b", "TDIGEST.QUANTILE a 0.3", "TDIGEST.CDF a 20", "TDIGEST.TRIMMED_MEAN a 0 1")
    yield from ("DUMP a", "DUMP b")


CALLS = {"series": series, "filters": filters, "counts": counts, "digests": digests}
