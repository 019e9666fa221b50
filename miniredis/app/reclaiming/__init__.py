"""Returns the memory of deleted data to the system, so that the process stays near `used_memory`.

Each module removes one cause of the difference.  `app/services/upkeep.py` runs them all.

    cycles         deleted values of users' modules refer to themselves, so Python has not freed them
    arenas         a few leftover objects keep Python's arenas allocated
    free_pages     the C allocator keeps what was freed
    defrag         live data is scattered over nearly empty pages; `defrag_walks` says what can move
"""
