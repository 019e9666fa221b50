"""Writes only the keys that have changed, and keeps values on disk.  checkpoints.py explains it.

A start is refused while the system fails to read a value that a command of the log needs.  If another program deletes
segments, the server writes those again that it still has open.  While the system fails to read a value, searches and
queries by labels that may need it get an error; each later query reads it again.
"""
