"""Modules in C as fixtures: `native = build_native_fixture("bits")`."""

import pytest

from native_build import build_native


def build_native_fixture(name: str):
    @pytest.fixture(scope="module")
    def built(tmp_path_factory):
        return build_native(name, tmp_path_factory.mktemp(name))

    return built
