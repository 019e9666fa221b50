"""The short form of `make fuzz`: kept cases, seeds and some mutations of each target, the same in every run."""

import contextlib
import tracemalloc
from collections.abc import Callable

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from formats.payloads import sealed
from fuzz.all_targets import TARGETS
from fuzz.loop import Failed, Target, check, inputs, run_count
from fuzz.values import REGISTRY, RESTORE, version_for
from miniredis.formats.dump import payload_version, restore_value
from miniredis.formats.errors import FormatError
from work import tracing_memory

#: The number of inputs for slow targets.
FEWER = {"restore": 100, "rdb": 100, "calls": 100, "sketches": 100, "acl": 150, "config": 150, "lua": 150, "moves": 10}
#: Memory that a payload may use in addition to a multiple of its size.
BASE_BYTES = 200_000
BYTES_A_BYTE = 200


@pytest.mark.medium_after_first
@pytest.mark.parametrize("name", TARGETS)
def test_a_target_accepts_all_inputs_of_the_short_run(name: str, count: Callable[[str, int], None]) -> None:
    count("inputs", run_count(TARGETS[name], examples(FEWER.get(name, 300))))


@pytest.mark.medium_after_first
@pytest.mark.parametrize("name", TARGETS)
@settings(max_examples=examples(25))
@given(data=st.data())
def test_a_target_accepts_all_inputs_of_hypothesis(name: str, data: st.DataObject) -> None:
    target = TARGETS[name]
    seed = data.draw(st.sampled_from(target.seeds))
    at = data.draw(st.integers(0, len(seed)))
    end = data.draw(st.integers(at, min(len(seed), at + 8)))
    between = data.draw(st.one_of(st.binary(max_size=12), st.sampled_from(target.words)))
    check(target, seed[:at] + between + seed[end:])


@pytest.mark.medium
def test_memory_of_a_restored_payload_is_proportional_to_its_size() -> None:
    with tracing_memory() as traced:
        for number, body in enumerate(inputs(RESTORE, 1)):
            if number == examples(150):
                break
            payload = sealed(body, version_for(body))
            tracemalloc.reset_peak()
            before = traced()[0]
            with contextlib.suppress(FormatError):
                restore_value(REGISTRY, payload, payload_version(payload, REGISTRY))
            peak = traced()[1] - before
            assert peak < BASE_BYTES + BYTES_A_BYTE * len(payload), (peak, body)


def test_a_failure_is_kept_as_a_case(monkeypatch: pytest.MonkeyPatch, tmp_path: object) -> None:
    monkeypatch.setattr("fuzz.loop.CASES", tmp_path)

    def refuse(data: bytes) -> None:
        if b"bad" in data:
            raise ValueError("bad")

    target = Target("sample", refuse, [b"good"], [b"bad"])
    with pytest.raises(Failed, match="bad"):
        run_count(target, 1000)
    assert [b"bad" in case for case in target.cases()] == [True]
