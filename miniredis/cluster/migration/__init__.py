"""Moves keys and slots to other nodes, also to those of Redis and Valkey.

Large strings and collections go in pieces.  A value of a module or a path hash is encoded in steps, but the target
loads it at once.

Redis or Valkey may not know a command, such as one of a module.  The source then sends the command's keys again in
place of the command.  Redis also gets a hash with expiring fields again after a change.  While Redis sends its
snapshot, the target queues up to 64 MB of changes.  Further ones wait at Redis.

While a slot moves key by key, MIGRATE takes the time series of a compaction rule together, if the user may read and
write them.  If they are on two nodes all the same, a write that needs both gets TRYAGAIN.  A key keeps its mark of
BLESS if the target accepts that command.
"""
