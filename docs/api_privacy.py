"""Tells pydoctor what to show: the public API, and the docstrings of all modules, which are marked as private.

Pages for all internal classes and functions would take many minutes, and so would a pattern for each public name.
"""

from functools import cache

from pydoctor.model import Documentable, Module, PrivacyClass, System

from docs.pages import home_of, public_objects


@cache
def _public_names() -> set[str]:
    """Each object under its public name, and under that of its definition."""
    return {full for module, name, value in public_objects() for full in (f"{module}.{name}", home_of(value)) if full}


@cache
def _containers() -> set[str]:
    """A name is shown only if all that contains it is."""
    return {name.rsplit(".", depth)[0] for name in _public_names() for depth in range(name.count(".") + 1)}


@cache
def _bases() -> set[str]:
    """Public classes inherit methods from these."""
    return {home_of(base) for _, _, value in public_objects() if isinstance(value, type) for base in value.__mro__}


class PublicApiSystem(System):
    def privacyClass(self, ob: Documentable) -> PrivacyClass:
        name = ob.fullName()
        owner = "" if ob.name.startswith("_") and ob.name != "__init__" else name.rpartition(".")[0]
        if ob.kind is None:
            return PrivacyClass.HIDDEN
        if name in _containers() or (owner and (owner in _public_names() or owner in _bases())):
            return PrivacyClass.PUBLIC
        return PrivacyClass.PRIVATE if isinstance(ob, Module) or name in _bases() else PrivacyClass.HIDDEN
