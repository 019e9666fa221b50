"""The lines of INFO are the same in C, which is compiled here, and in Python."""

from types import ModuleType

from hypothesis import example, given
from hypothesis import strategies as st

from compiler.fixtures import build_native_fixture
from miniredis.engine_commands.info_lines import fixed_in_python, info_line, info_lines_in_python

texts = st.text("ab_1 ,=:#\r\n\x7f\x85é", max_size=8)
values = texts | texts.map(str.encode) | st.integers(-(1 << 65), 1 << 65) | st.floats() | st.booleans()
native = build_native_fixture("info_lines")


@given(fields=st.lists(st.tuples(texts, values), max_size=6))
@example(fields=[("long", "x" * 10_000), ("db0", "keys=1,expires=0"), ("lowest", -(1 << 63))])
def test_lines_are_equal_in_c_and_python(native: ModuleType, fields: list[tuple[str, object]]) -> None:
    assert native.info_lines(fields, info_line) == info_lines_in_python(fields, info_line)


@given(number=st.floats() | st.decimals(0, 10_000, places=3).map(float), places=st.sampled_from([2, 6]))
@example(number=0.125, places=2)
@example(number=0.999, places=2)
@example(number=-0.0, places=2)
def test_fixed_numbers_are_equal_in_c_and_python(native: ModuleType, number: float, places: int) -> None:
    assert native.fixed(number, places) == fixed_in_python(number, places)
