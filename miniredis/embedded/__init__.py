"""The application's side of `miniredis.open`: finds or starts the server of a folder, and keeps it running.

The server is a process of its own (`app/folder_server`).  This package imports nothing of it, so it loads quickly and
leaves the application's process as it is.

    database.py, places.py     `open` and its `Database`; the folder that a path means
    handles.py, claims.py      all handles of a process share one membership; the keywords that they have given
    membership.py              the state machine for one folder in one process
    users_lock.py              the lock that keeps the server running; departure.py: what follows its release
    greeter.py, launch.py      reach the server, or start one; control.py and channel.py: the connection and messages
    watcher.py                 the thread that notices the server's end
    threads.py                 keeps Ctrl-C and the application's code and locks away from all of this

Why a process of its own.  A server in a thread of the first process shares the interpreter's lock with it, so one busy
worker makes the others wait ten times as long for a SET.  Web servers also replace their workers all the time.  If the
worker with the server ended, all connections would break and the data would have to be loaded again.  The price of a
process is the memory of one more Python, and a slower start after its own kill.

Why the data is not in SQLite or LMDB.  From Python, a random read among a million keys takes 42 µs in SQLite and 3 µs
in LMDB, against 1 µs in the server's table.  Each change of a large value would also have to encode the whole value
again.  Either store would also be a third copy beside the files that Redis reads.

A process with another `/tmp` cannot reach the server's usual socket.  After about half a second the server notices
this, and also listens in the subfolder `.miniredis` until the last process has left.

If your program is the first process of a container, the server becomes its child.  A server that has ended then stays a
zombie process until the next server starts.
"""
