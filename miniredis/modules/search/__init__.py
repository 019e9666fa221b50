"""The search module: FT.* commands over hashes and JSON documents, with RediSearch's replies."""

from miniredis.modules.search.ft.commands.indexes import module

__all__ = ["module"]
