"""`miniredis console PATH`: the admin console for the database of `miniredis.open`.

The console runs in the folder's server, since it shows the figures of that process.  This program opens the database,
asks the server for a console, and asks each later server again.  The console ends with this program's connection.
"""

import argparse
import os
import signal
import socket
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from miniredis.data_folder.argument import ArgumentError, Kind, argument_of
from miniredis.embedded import channel, places
from miniredis.embedded.channel import Greeting, Welcome, is_readable
from miniredis.embedded.control import MAX_CONNECTS, RETRY_S, connect
from miniredis.embedded.errors import OpenError, cause_of
from miniredis.embedded.handles import Handle
from miniredis.embedded.keywords import directives_of
from miniredis.embedded.membership import Membership
from miniredis.embedded.rival_snapshot import reading_keywords
from miniredis.embedded.tcp_port import LOOPBACK, SECRET_BYTES

DESCRIPTION: Final = """\
Serves the admin console for the database of miniredis.open(PATH), whether an application has it open or not, until
Ctrl-C.  It prints a link with a secret; nobody gets in without that."""
NO_FOLDER: Final = "a server has a console if it is started with --web-port"
#: The wait for the end of the server is interrupted this often, because Ctrl-C does not end it on Windows.
WAKE_S: Final = 0.5


def parse_options(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="miniredis console", description=DESCRIPTION, allow_abbrev=False)
    add = parser.add_argument
    add("path", metavar="PATH", help="the folder of the database")
    add("--port", type=int, default=0, help="the port on 127.0.0.1 (default: any free one)")
    add("--readonly", action="store_true", help="show the data of this moment, and never change the folder")
    add("--with", dest="keywords", nargs=2, action="append", default=[], metavar=("DIRECTIVE", "VALUE"),
        help="a keyword of miniredis.open that the data needs, such as databases or loadmodule")  # fmt: skip
    options = parser.parse_args(words)
    if not 0 <= options.port <= 65535:
        parser.error("--port must be between 0 and 65535")
    return options


def main(words: Sequence[str]) -> int:
    options = parse_options(words)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with suppress(KeyboardInterrupt):
            handle = _join(options)
            try:
                serve(handle.membership, options.port)
            finally:
                handle.close()
    except (ArgumentError, OpenError, TypeError, OSError) as problem:
        print(f"miniredis console: {cause_of(problem) if isinstance(problem, OSError) else problem}", file=sys.stderr)
        return 1
    return 0


def _join(options: argparse.Namespace) -> Handle:
    directives = directives_of(dict(options.keywords))
    argument, readonly = argument_of(options.path, directives), options.readonly
    if options.path == places.MEMORY and argument.kind is Kind.NOTHING:
        name = places.MEMORY
    else:
        # The other programs would advise the address of a server here, which this one does not take.
        if argument.kind is Kind.NOTHING and not os.path.exists(argument.path):
            raise ArgumentError(f"there is no folder {argument.name}; {NO_FOLDER}")
        if argument.user and not readonly and not argument.files(directives).is_log_current():
            cause = f"{argument.name} is in use by {argument.user} at {argument.address}"
            raise ArgumentError(f"{cause}, whose latest writes may be in no file; {NO_FOLDER}")
        argument.demand_folder(NO_FOLDER)
        name = argument.path
        if readonly or argument.kind is Kind.FOREIGN:
            directives, readonly = reading_keywords(argument, directives, may_be_old=readonly), True
        if argument.kind is Kind.FOREIGN:
            print(f"{argument.name} is no database of miniredis.open, so this shows a read-only copy.", file=sys.stderr)
    places.join(handle := Handle(), name, directives, readonly)
    return handle


def serve(membership: Membership, port: int) -> None:
    """Ends only by an exception."""
    secret = os.urandom(SECRET_BYTES).hex()
    connection, port = _ask(membership, port, secret)
    print(f"Open this link; Ctrl-C ends the console.\nhttp://{LOOPBACK}:{port}/login?secret={secret}", flush=True)
    while True:
        with connection:
            while not is_readable([connection], WAKE_S):
                pass
        connection, port = _ask(membership, port, secret)
        print("The server of the folder has started again; open the link again.", flush=True)


def _ask(membership: Membership, port: int, secret: str) -> tuple[socket.socket, int]:
    """The connection that keeps the console, and its port.  Waits for a server that restarts."""
    for _ in range(MAX_CONNECTS):
        if membership.failure is not None:
            raise membership.failure
        with suppress(ConnectionError, FileNotFoundError):
            connection, channel_secret = connect(membership.folder, membership.sockets)
            try:
                channel.send(connection, Greeting(secret=channel_secret, console_secret=secret, console_port=port))
                welcome = channel.receive(connection, Welcome)
                if welcome.refusal:
                    raise OSError(welcome.refusal)
            except BaseException:
                connection.close()
                raise
            return connection, welcome.console_port
        time.sleep(RETRY_S)
    raise OSError("the server cannot be reached")
