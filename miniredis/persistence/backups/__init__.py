"""BACKUP: a snapshot together with the writes that follow it."""
