"""Writes only the keys that have changed, and keeps values on disk.  checkpoints.py explains it."""
