"""Sorted sets: their compact form, their ordered index, and geographic positions as scores."""
