"""The connections of redis-py to a server in a thread."""

from typing import Any

from miniredis.redis_py.classes import Connection
from miniredis.testing.background import OWN_THREAD, is_frozen, is_in_background


class ThreadConnection(Connection):
    """It raises instead of waiting for a thread that cannot answer, which happens in destructors.

    The garbage collector may call one in the server's own thread, and the last ones run when Python has frozen that.
    """

    def connect(self) -> None:
        _refuse_if_unanswerable()  # a refusal within the handshake would leave a connection without its database
        super().connect()  # type: ignore[no-untyped-call]

    def send_packed_command(self, *arguments: Any, **options: Any) -> None:
        _refuse_if_unanswerable()
        super().send_packed_command(*arguments, **options)  # type: ignore[no-untyped-call]


def _refuse_if_unanswerable() -> None:
    if is_frozen():
        raise RuntimeError("the thread of the server does not run while Python ends")
    if is_in_background():
        raise RuntimeError(OWN_THREAD)


def refuse_late_commands(pool: Any) -> None:
    """Let a new pool use `ThreadConnection`, unless its options have chosen another class."""
    if pool.connection_class is Connection:
        pool.connection_class = ThreadConnection
