"""Going back in time: keeping replaced append-only files, and restoring the data of an earlier moment from them.

With checkpoints, the history consists of *generations*.  A generation has hard links to the segments of one moment, and
all commands after that moment.  So a checkpoint adds only its commands to the history.  A new generation begins when
the commands have twice the size of the data, after `aof-history-seconds`, or at BGREWRITEAOF.
"""
