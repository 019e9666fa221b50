"""Ordeals (ordeals.py)."""


def ordeals_of(site) -> list:
    return []
