"""Shortcuts in the pools, connections and parsers of redis-py, for the clients of `open` and of servers in memory.

These subclasses halve the CPU time of a short call (docs/benchmark.rst).  Each shortcut leaves all other cases to the
method that it overrides.

    part    shortcut                                       left to redis-py
    pool    lends an idle connection after one `poll`      forks, listeners, metrics, gevent, Windows
    packer  encodes a short request in one call            long values, other encodings and types
    parser  parses a complete reply in one call            errors, pushes, long replies; sockets with hiredis
    client  runs no loop of retries                        retries, metrics, asyncio
    fake    passes arguments and replies without a socket  all waits, errors, pushes, health checks

`execute_command` and `parse_response` are still called for each command.  While a tracer or a mock replaces a method
that a shortcut leaves out, in its class or in the object, the call takes redis-py's way; see redis_py/originals.py.  A
connection is closed if a signal handler has raised between request and reply.

The subclasses read private attributes, so only the versions that redis_py/versions.py names get the shortcuts.
tests/system/embedded/client_shortcuts.py compares the clients with each minor version, with and without hiredis.
"""
