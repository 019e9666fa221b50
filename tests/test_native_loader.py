"""The way to the modules in C: a twin only if the module was not built, never for a wrong name."""

from __future__ import annotations

import sys
from types import SimpleNamespace

import pytest

from miniredis.native import from_native, native_module


def test_python_is_used_without_the_c_module(monkeypatch):
    monkeypatch.setitem(sys.modules, "miniredis.native._lzf", None)
    assert native_module("lzf") is None
    assert from_native("lzf", "compress", "twin") == "twin"


def test_the_c_module_is_used_when_it_was_built(monkeypatch):
    monkeypatch.setitem(sys.modules, "miniredis.native._lzf", SimpleNamespace(compress="in C"))
    assert from_native("lzf", "compress", "twin") == "in C"


def test_a_misspelt_name_is_an_error(monkeypatch):
    monkeypatch.setitem(sys.modules, "miniredis.native._lzf", SimpleNamespace(compress="in C"))
    with pytest.raises(AttributeError):
        from_native("lzf", "compres", "twin")
    with pytest.raises(LookupError):
        from_native("lfz", "compress", "twin")
