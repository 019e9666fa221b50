"""Shortcuts in the pools, connections and parsers of redis-py, for the clients of `open` and of servers in memory."""
