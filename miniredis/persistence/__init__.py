"""RDB snapshots and the append-only file: writing, loading, rewriting.

`Persistence` (persistence/persistence.py) connects these parts, polls them and stops them.  Its `check_invariants`
asserts their states, and tests call it between turns of the reactor.

    persistence/startup.py        loads the files that start_files.py chooses, and opens the log
    persistence/live_log.py       the open log and its state: off, waiting for its first base, on, or lost
    persistence/rewriting.py      a rewrite, a checkpoint and a merge; each is one generator, read from top to bottom
    persistence/snapshots.py      the RDB file and the save points
    persistence/snapshot_note.py  which RDB files belong to the log
    data_folder/format_record.py  the format of a set of files, and the features that a reader must know
    data_folder/old_formats       the steps for older files
"""
