"""The messages between a process that opens a database and its server: lines of JSON.

The process sends a `Greeting` and gets a `Welcome` once the data is loaded.  The connection stays open so that each
side notices the end of the other.  It is not a client's connection, so `CLIENT KILL`, `maxclients` and users do not
affect it.

A process has one such connection without keywords, and one for each set of keywords that it has given.

If the refusal of a greeting with `overrides` begins with ALREADY_OPEN, the server stays while that connection lasts.
The process may then give up the users' lock and send STEP_DOWN.  If nobody else has that lock, the server saves and
ends.  A second `Welcome` has the reason if it does not.

Both messages can carry the port of `tcp_port.py`.  If that port opens later, or a password changes, the server sends a
further `Welcome`.  Nobody reads it, since forked processes share a connection and all must notice the news: each of
them greets the server again.

A server outlives an upgrade while it has users, so the two sides may be of different releases.  Fields that a side does
not know are ignored.  A message without its field in REQUIRED_FIELDS is too old, and gets the refusal OLDER_SERVER.

The messages are named tuples, since the import of `dataclasses` would delay the start of the server by 20 ms.
"""

import json
import os
import socket
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from miniredis import operating_system
from miniredis.data_folder.folder import Directives
from miniredis.embedded.tcp_port import TcpPort, close_all, received_port
from miniredis.operating_system import unpatched

#: The folder that has the package, even if the application changes its current folder or `sys.path` later.
ROOT: Final = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
MAX_MESSAGE_BYTES: Final = 1 << 20
READ_BYTES: Final = 1 << 16
#: The beginning of the refusal of keywords that a new server might accept.  Processes test for these words.
ALREADY_OPEN: Final = "it is already open"
OLDER_SERVER: Final = (
    "its server and this process are of releases of miniredis that are too far apart; "
    "end all processes that have it open first"
)
#: The environment variable that passes the `Launch` to the server.  Other users could read arguments, but not this
#: variable.
LAUNCH_VARIABLE: Final = "MINIREDIS_LAUNCH"
STEP_DOWN: Final = b"\n"
#: The first line that a server writes to its standard error if it has got the server's lock.
LOCKED: Final = b"locked"
#: The last line that a server writes to its standard error if it has started.
READY: Final = b"ready"
#: The prefix of the lines before READY that the application must see.  They say what was not loaded, or was repaired.
WARNING: Final = b"warning: "
#: The suffix that `db.worker_url` appends to the password.  A user name would not work, because some libraries take
#: only a password.
WORKER_SUFFIX: Final = ".use-reserve"
NO_DIRECTIVES: Final[Directives] = {}


class Launch(NamedTuple):
    """What a new server gets from the process that starts it."""

    directives: Directives
    #: The `Sockets.outside` of the process, which its URL names; None to use loopback ports.
    outside: str | None = None
    #: Whether `directives` has the passwords of the previous server.
    knows_secrets: bool = False
    #: Whether `open` got `override=True`.
    overrides: bool = False
    #: The keywords for which the previous server has stepped down.  They override the keywords from all other sources.
    replacing: Directives = NO_DIRECTIVES
    #: The names in `directives` that only an unfinished `open` has given.
    unaccepted: Sequence[str] = ()
    #: Why no server starts for this process.  Only `decode` sets it.
    refusal: str = ""


class Greeting(NamedTuple):
    directives: Directives = NO_DIRECTIVES
    #: The secret of the folder's control port.  It is needed only on a loopback port.
    secret: str = ""
    #: Whether the process had the database open before this server started; then it is never refused.
    is_returning: bool = False
    #: The folder with the process's copy of miniredis, from which it would start a server.
    install: str = ""
    #: How long the server shall stay after its last user; None leaves that as it is.
    linger_s: float | None = None
    #: The path of an empty file, beside which the server shall write a backup before it answers.  Such a greeting does
    #: not open the database.
    backup: str = ""
    #: Whether the keywords replace those that other processes gave.
    overrides: bool = False
    #: The `server_id` of the last welcome.  That server has applied the keywords already.
    server_id: str = ""
    #: Whether the process accepts further welcomes and a copy of the TCP port on this connection.
    takes_news: bool = False
    tcp_port: int = 0
    tcp_secret: str = ""
    #: If set, the greeting asks for a console with this secret.  The console lasts as long as the connection.  Such a
    #: greeting does not open the database.
    console_secret: str = ""
    #: The port for that console; 0 for any port.
    console_port: int = 0
    #: Always False.  Its presence shows that the process is recent enough; see REQUIRED_FIELDS.
    has_workers: bool = False
    #: Why the process is not served.  Only `decode` sets it.
    refusal: str = ""


class Welcome(NamedTuple):
    #: Why the process or its keywords are refused; empty if it is accepted.
    refusal: str = ""
    password: str = ""
    #: The loopback port for clients; 0 with a Unix socket.
    port: int = 0
    #: The keywords that contain passwords.  The process keeps them for the start of the next server, since no file has
    #: them.
    secrets: Directives = NO_DIRECTIVES
    #: Whether the server has written the backup that `Greeting.backup` asks for.  It is False, without a refusal, if
    #: the server cannot see that file.
    has_backed_up: bool = False
    #: A warning about what the server's installation lacks.  Each process logs it.
    warning: str = ""
    #: An ID that differs for each server.
    server_id: str = ""
    tcp_port: int = 0
    tcp_secret: str = ""
    console_port: int = 0
    #: Always True.  A process of the previous release would otherwise replace this server for `db.worker_url`.
    knows_workers: bool = True
    #: Says which files of a closed folder have got other names.  Only the first greeting with `overrides` gets it.
    renaming: str = ""


#: For each message, the newest field that all supported releases send.
REQUIRED_FIELDS: Final = {Launch: "unaccepted", Greeting: "has_workers", Welcome: "renaming"}


def encode(message: Launch | Greeting | Welcome) -> str:
    return json.dumps(message._asdict())


def decode[Message: (Launch, Greeting, Welcome)](kind: type[Message], text: str | bytes) -> Message:
    """Parse a message.  Raises ValueError."""
    fields = json.loads(text)
    if not isinstance(fields, dict):
        raise ValueError("a message is an object")
    if REQUIRED_FIELDS[kind] not in fields:
        fields["refusal"] = OLDER_SERVER
    return kind(**{name: value for name, value in fields.items() if name in kind._fields})


def send(connection: socket.socket, message: Greeting | Welcome, port: TcpPort | None = None) -> None:
    if port is not None:
        message = message._replace(tcp_port=port.number, tcp_secret=port.secret)
    data = encode(message).encode() + b"\n"
    if port is not None:
        data = data[operating_system.send_descriptors(connection, data, port.descriptors()) :]
    if data:
        connection.sendall(data)


def receive[Line: (Greeting, Welcome)](connection: socket.socket, kind: type[Line]) -> Line:
    """Wait for a message.  Raises `OSError` if the connection ends or carries something else."""
    message, port = receive_with_port(connection, kind)
    if port is not None:
        port.close()
    return message


def receive_with_port[Line: (Greeting, Welcome)](
    connection: socket.socket, kind: type[Line]
) -> tuple[Line, TcpPort | None]:
    """Wait for a message, and return it with the TCP port that it carries, if any.  The caller closes the port.

    If a second welcome has arrived with the first, the second is returned.  Raises `OSError`, as `receive` does.
    """
    received, descriptors = b"", list[int]()
    try:
        while not received.endswith(b"\n"):
            data, more = operating_system.receive_descriptors(connection, READ_BYTES, 2)
            received += data
            descriptors += more
            if not data or len(received) > MAX_MESSAGE_BYTES:
                raise ValueError("the line has no end")
        message = decode(kind, received.splitlines()[-1])
    except BaseException as problem:
        close_all(descriptors)
        if isinstance(problem, ValueError | RecursionError):
            raise ConnectionResetError("the connection ended without a message") from problem
        raise
    # The secret is removed from the message, which is kept for long and may appear in error reports.
    return message._replace(tcp_secret=""), received_port(message.tcp_port, message.tcp_secret, descriptors)


def end(connection: socket.socket) -> None:
    """Close a connection, and end it also for a child that has a copy.  This does not wait or raise.

    An unread message may carry the TCP port, which such a copy would keep open.
    """
    with connection, suppress(OSError):
        if connection.fileno() < 0:  # a daemon has closed the descriptor, and may use its number for another socket
            return
        connection.shutdown(socket.SHUT_RDWR)
        while connection.recv(READ_BYTES):  # the system closes the descriptors that it does not deliver
            pass


def is_readable(sockets: list[socket.socket], timeout_s: float) -> bool:
    """Wait until one of the sockets has data or has ended; False if the time has passed."""
    try:
        return unpatched.await_input([each.fileno() for each in sockets], timeout_s)
    except OSError, ValueError:  # a socket was closed
        return True
