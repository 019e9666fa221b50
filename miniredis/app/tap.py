"""The entry point of `twistd miniredis`."""

from __future__ import annotations

from twisted.application.service import Service

from miniredis.app.process import ServerProcess
from miniredis.app.programs.local_cluster import LocalCluster
from miniredis.app.programs.options import Options

__all__ = ["Options", "makeService"]


def makeService(options: Options) -> Service:
    """The service for these options; twistd has installed the reactor by now."""
    from twisted.internet import reactor

    assert options.start is not None
    if options.start.config.int("cluster-local"):
        return LocalCluster(options.start, reactor)
    return ServerProcess(options.start, reactor)
