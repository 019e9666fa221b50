"""Plain decimals that are parsed and added in C, which is compiled here, give the results of Python."""

from math import inf, nan, nextafter
from random import Random
from types import ModuleType

import pytest

from budget import examples
from compiler.fixtures import build_native_fixture
from miniredis.resp import numbers
from miniredis.resp.numbers import add_long_double

native = build_native_fixture("decimals")


def decimal(random: Random) -> bytes:
    """A decimal of any length, often with many zeros or nines, which are near the borders of rounding."""
    alphabet = random.choice(["0123456789", "0123456789", "0001", "9990", "05"])
    whole, fraction = ("".join(random.choices(alphabet, k=random.randrange(most))) for most in (20, 21))
    return f"{random.choice(['', '-'])}{whole or 0}{random.choice(['', '.' + fraction, '.' + fraction])}".encode()


def test_decimals_are_rounded_to_the_nearest_double(native: ModuleType) -> None:
    random = Random(1)
    ties = [b"9007199254740993", b"9007199254740995", b"9007199254740993.000000000000000001", b"4503599627370496.5"]
    texts = [*ties, b"-0.0", *(decimal(random) for _ in range(examples(20_000)))]
    parsed = [(text, value) for text in texts if (value := native.parse_decimal(text)) is not None]
    assert len(parsed) > 0.8 * len(texts)
    assert [text for text, value in parsed if repr(value) != repr(float(text))] == []


def test_doubles_get_their_shortest_digits(native: ModuleType) -> None:
    random = Random(4)
    powers = [2.0**power for power in range(-12, 56)] + [10.0**power for power in range(-5, 18)]
    values = [0.0, inf, nan, 5e-324, *powers, *(nextafter(power, side) for power in powers for side in (0, inf))]
    values += [2.0**power + eighths / 8 for power in range(44, 52) for eighths in range(8)]  # ties of the last digit
    for _ in range(examples(10_000)):
        value = random.random() * random.choice(powers)
        values += [value, round(value, random.randrange(17))]
    values += [-value for value in values]
    assert [value for value in values if native.format_double(value) != numbers.format_double_in_python(value)] == []


def test_sums_have_the_digits_of_long_doubles(native: ModuleType) -> None:
    random = Random(2)
    pairs = [(b"1", b"-1"), (b"0", b"-0"), *((decimal(random), decimal(random)) for _ in range(examples(10_000)))]
    added = [(pair, total) for pair in pairs if (total := native.add_decimals(*pair)) is not None]
    assert len(added) > 0.6 * len(pairs)
    assert [pair for pair, total in added if total != add_long_double(*pair)] == []


def test_a_running_sum_of_prices_never_needs_python(native: ModuleType) -> None:
    random, total = Random(3), b"0"
    for _ in range(1000):
        price = b"%.2f" % random.uniform(-50, 100)
        total, before = native.add_decimals(total, price), total
        assert total == add_long_double(before, price)


@pytest.mark.parametrize("text", [b"", b"-", b".", b"+1", b" 1", b"1 ", b"1.2.3", b"1e3", b"0x1", b"inf", b"1\0"])
def test_other_texts_are_left_to_python(native: ModuleType, text: bytes) -> None:
    assert native.parse_decimal(text) is native.add_decimals(text, b"1") is native.add_decimals(b"1", text) is None


@pytest.mark.interpreted
def test_the_parser_uses_the_shortcut(native: ModuleType, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(numbers, "_parse_decimal", native.parse_decimal)
    assert [numbers.parse_double(text) for text in (b"1.5", b"1e3", b"x")] == [1.5, 1000.0, None]
