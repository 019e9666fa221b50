"""Tells pydoctor which names are public.  With a pattern for each, it would take many minutes to match them."""

from __future__ import annotations

from functools import cache

from pydoctor.model import Documentable, PrivacyClass, System

from docs.pages import home_of, public_objects


@cache
def _public_names() -> set[str]:
    """Each object under its public name, and under that of its definition."""
    return {full for module, name, value in public_objects() for full in (f"{module}.{name}", home_of(value)) if full}


@cache
def _containers() -> set[str]:
    """A name is shown only if all that contains it is."""
    return {name.rsplit(".", depth)[0] for name in _public_names() for depth in range(name.count(".") + 1)}


class PublicApiSystem(System):
    def privacyClass(self, ob: Documentable) -> PrivacyClass:
        name = ob.fullName()
        if ob.kind is None:
            return PrivacyClass.HIDDEN
        is_member = name.rpartition(".")[0] in _public_names() and not ob.name.startswith("_")
        return PrivacyClass.PUBLIC if is_member or name in _containers() else PrivacyClass.PRIVATE
