"""The number of examples of a property test: the usual number, and many times that in `make long`."""

import os
from collections.abc import Iterable

import pytest

#: The factor for soak tests.
SOAK_FACTOR = 50


def examples(usual: int) -> int:
    """For `settings(max_examples=...)`."""
    return usual * SOAK_FACTOR if os.environ.get("MINIREDIS_SOAK") else usual


def nightly_except(values: Iterable[object], *in_ci: object) -> list[object]:
    """For `parametrize`: CI runs the values of `in_ci`, and the others are marked `nightly`."""
    values = list(values)
    assert all(each in values for each in in_ci)
    return [each if each in in_ci else pytest.param(each, marks=pytest.mark.nightly) for each in values]
