"""Databases: keys, expiry, eviction, memory, and the effects of commands.

A snapshot with or without a fork uses one view:

    datatypes/guards.py             tables and blocks tell their *guards* before a change; without a snapshot they have
                                    none, and that costs one test for None
    datatypes/frozen.py             reads a table or a row of blocks as it was, by keeping what changes before its turn
    formats/large_values.py         cuts one large value into parts, which its codec encodes in steps
    keyspace/view.py                walks through all databases, and saves a key before its first change
    keyspace/snapshot_forms.py      encodes the keys as an RDB file or as commands
    dispatch/forkless.py            runs the slices; its gate delays writes while too much old data is kept
    persistence/forkless_writer.py  passes the bytes to a thread that writes the file
"""
