"""The console's import: `python -m miniredis.transfer.piped REPORT USER WORDS...`.

Its commands go to the standard output, and the replies come from the standard input (see web/uploads.py).  So what
`miniredis import WORDS...` prints goes to the file REPORT.  USER is empty if no login is needed.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout
from typing import Any, cast

import redis

from miniredis.transfer import importing
from miniredis.transfer.database import SETTINGS, Database, ErrorReply, Node
from miniredis.transfer.report import TransferError


class _Pipes:
    """The standard input and output as a socket."""

    def __init__(self) -> None:
        self._output = sys.stdout.buffer
        self.recv = cast("Any", sys.stdin.buffer).read1

    def sendall(self, data: bytes) -> None:
        self._output.write(data)
        self._output.flush()


def main(report: str, user: str, *words: str) -> int:
    node = Node(cast("Any", _Pipes()))
    password = os.environ.get("REDISCLI_AUTH", "")

    @contextmanager
    def connect(database: str) -> Iterator[Database]:
        if user and isinstance(refusal := node.call([b"AUTH", user.encode(), password.encode()]), ErrorReply):
            raise TransferError(refusal)
        with ExitStack() as stack:
            yield Database(redis.ConnectionPool(username=user, password=password, **SETTINGS), stack, node)

    with open(report, "w", encoding="utf-8") as output, redirect_stdout(output):
        return importing.main(words, connect)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
