"""Synchronous replication (min-sync-replicas); group.py has the argument why no acknowledged write is lost.

A member keeps its group in `sync-PORT.state`.  It records the position of its data in the aux field `sync-position` of
RDB files, and in annotations `#SYNC:<group>:<term>:<offset>` in the append-only file.  Redis 8 and Valkey 9 skip the
field and the annotations, and do not read the state file.

A takeover has three steps:

1. The candidate asks the members for their state.
2. It fences all but N of them.
3. It fetches the newest data, if it lacks any.

Enough members may answer for a takeover although they are no majority, as when only the replica of a pair is left.  The
candidate then becomes the primary, but serves clients only when the other members are back.

When a former primary comes back, members that follow another primary do not count for its takeover.  So it cannot
displace a new primary that is slow or out of its reach.

A replica never gets a snapshot that began before it asked.  So it may have to wait until another replica's snapshot is
finished.
"""
