"""Notices the first write of a primary that has told other nodes that it has had none since a failover."""

from __future__ import annotations

from collections.abc import Callable

from miniredis.commands.context import Client
from miniredis.dispatch.delivery import Delivery
from miniredis.dispatch.environment import EngineLog, TimeSource
from miniredis.dispatch.sinks import WriteListener
from miniredis.keyspace.write_record import WriteRecord


class FirstWrite(WriteListener):
    """The next tick would be too late: replicas may have confirmed the write by then, and the primary may be dead."""

    def __init__(self, delivery: Delivery, time: TimeSource, log: EngineLog) -> None:
        self._delivery = delivery
        self._time = time
        self._log = log
        #: Called in the turn after the write.
        self.announce: Callable[[], None] = lambda: None

    def watch(self) -> None:
        if self not in self._delivery.write_listeners:
            self._delivery.set_listening(self, listens=True)

    def on_write(self, record: WriteRecord, client: Client) -> None:
        self._delivery.set_listening(self, listens=False)
        self._time.call_later(0, self._announce)

    def _announce(self) -> None:
        try:
            self.announce()
        except Exception as defect:
            self._log.defect("announcing the first write failed", defect)
