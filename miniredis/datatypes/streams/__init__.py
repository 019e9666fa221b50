"""Streams: IDs, blocks of entries, consumer groups and producers."""
