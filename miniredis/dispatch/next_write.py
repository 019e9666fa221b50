"""Calls a function at the next write, for those who must not wait for a tick.  It costs nothing afterwards."""

from collections.abc import Callable

from miniredis.commands.context import Client
from miniredis.dispatch.delivery import Delivery
from miniredis.dispatch.sinks import WriteListener
from miniredis.keyspace.write_record import WriteRecord


class NextWrite(WriteListener):
    """`notify` runs within the command, before its reply is sent and the log is flushed."""

    def __init__(self, delivery: Delivery, notify: Callable[[], None]) -> None:
        self._delivery = delivery
        self._notify = notify

    def watch(self) -> None:
        if self not in self._delivery.write_listeners:
            self._delivery.set_listening(self, listens=True)

    def on_write(self, record: WriteRecord, client: Client) -> None:
        self._delivery.set_listening(self, listens=False)
        self._notify()
