"""The client's side of RESP, for the server's own links, `miniredis.client` and the programs.

protocol.py is the asynchronous client, blocking.py the blocking one, and redirections.py leads both through a cluster.

- `ClientProtocol` (remote/protocol.py) queues requests and matches replies to them.  Its subclasses add a login, a
  timeout and their errors: for `miniredis.client`, sentinels, migrations and searches in a cluster, the members of a
  `min-sync-replicas` group, the console, and the load generator.
- `BlockingClient` (remote/blocking.py) serves the shell, import and export.
- `Route` and `SlotMap` (remote/redirections.py) follow MOVED and ASK for either.  The caller decides whether to wait
  after TRYAGAIN.

A replica's link to its primary is no such client: after its handshake it receives a snapshot and a stream of commands.
"""
