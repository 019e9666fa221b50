"""Connections from clients and to other servers: listening sockets, protocols, endpoints and TLS.

For each event, a Twisted reactor finds the reader, calls it inside a logging context, passes the bytes through an
interpreted transport, and sends the answer in its next turn.  That costs more than the kernel takes for `recv` and
`send` together, and is most of the work for a command as short as GET.

An epoll set is itself a descriptor, which is readable whenever something in it is.  So all connections are in a set of
the server's own, the *hub*, and the reactor watches that one descriptor.

When the hub is readable, a loop compiled by mypyc serves all connections that are ready.  Twisted's work is then done
once for dozens of connections (the metric `miniredis_hub_batch_size`).

Events are level-triggered: bytes that a turn leaves unread are reported again.  While a script is busy, it runs turns
of the hub itself, without entering the reactor again, so that other clients get BUSY and SCRIPT KILL works.  macOS and
Windows have no epoll, and some reactors watch no descriptors; there the same protocol runs over Twisted's transports,
which is slower.  `miniredis_endpoint` in `INFO server` shows which of the two is used.

The alternatives have disadvantages:

- A *reactor of our own* would be as fast, but a process has only one, and it belongs to the application.  Every reactor
  accepts a reader.
- *asyncio with uvloop* still makes Python objects for the callbacks of each event.  The hub makes none.
- *Threads* would wait for each other at the interpreter's lock, and commands run one after another anyway.

A client with a long pipeline must not delay the others, nor the application's own work in the reactor:

- A connection runs at most 128 requests or 2 ms at a time.  It receives at most 64 KiB (256 KiB of an argument known to
  be large) and sends at most 128 KiB.  If it has more, it gets up to seven more such turns within 1 ms, with other
  clients in between.
- The hub takes at most 256 events at a time.  It spends at most 4 ms on connections that are left over from the
  previous turn, and 4 ms on connections that have become ready.  Connections that it had no time for come first in the
  next turn.
- Before it returns to the reactor, the hub waits up to 2 ms for the next requests of clients that answer within a
  millisecond.  It does not wait if the reactor has other work, such as a sync of the append-only file, or while
  requests are rare.
"""
