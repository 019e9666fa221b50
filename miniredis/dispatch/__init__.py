"""Client sessions, the engine and its gates, blocked clients, pub/sub, client tracking, ACL.

Where the time of a request goes, and what saves some:

- Without a pipeline, the kernel's work for `recv`, `send` and `epoll_wait` takes most of the time, as in redis-server.
  With pipelines, the server's own code does: allocating and freeing the byte strings of requests, and looking up keys.
- If there are 10,000 keys or more, the server prefetches the records of a pipeline's keys into the processor's cache
  before it looks up the first of them.  The waits for memory then overlap; one after the other they take more than a
  third of the time of INCR.  For a pipeline to one large hash, set or sorted set, it prefetches the fields or members.
- The decoder reuses the objects for names of commands, and for a key that successive requests repeat, so these are
  neither allocated nor hashed again.  It also reuses the lists of a pipeline's requests.
- In a pipeline, the server reads the clock once for each command: the end of one is the start of the next, unless there
  was long work between them.
- Under `maxmemory`, a command measures only the values that it changed, and large collections keep their size up to
  date.  A key's record has the stamp of its last use, so eviction needs no second look-up.
- Before each command the server evicts as much as the previous command has added, up to 8,192 keys.  Any further
  excess, as after a huge write or a lowered limit, is evicted in the background.  Later writes cannot increase that
  excess.
- Python's garbage collector ignores small values, and the lists and arrays in them, since plain data cannot form
  reference cycles.  It also ignores all objects that exist after the start (`gc.freeze`).  It examines the others a few
  at a time, because a collection over a million objects would block all clients for a good part of a second.
"""
