"""The connections of redis-py to a server in a thread."""

from __future__ import annotations

import sys
from typing import Any

from redis.connection import Connection


class ThreadConnection(Connection):
    """It raises instead of waiting for the server's thread once Python has frozen that, as in the last destructors."""

    def send_packed_command(self, *arguments: Any, **options: Any) -> None:
        if sys.is_finalizing():
            raise RuntimeError("the thread of the server does not run while Python ends")
        super().send_packed_command(*arguments, **options)  # type: ignore[no-untyped-call]


def refuse_late_commands(pool: Any) -> None:
    """Let a new pool use `ThreadConnection`, unless its options have chosen another class."""
    if pool.connection_class is Connection:
        pool.connection_class = ThreadConnection
