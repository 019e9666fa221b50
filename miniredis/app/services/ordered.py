"""A MultiService whose children stop one after the other; Twisted's own stops them all at once."""

from twisted.application.service import MultiService, Service
from twisted.internet.defer import Deferred

from miniredis.dispatch.executor import Engine
from miniredis.persistence.stop_steps import StopStep, run_stop_steps


class OrderedService(MultiService):
    """Starts its children in order, and stops them in reverse: each is awaited, and one that fails is logged."""

    def __init__(self, engine: Engine) -> None:
        super().__init__()  # type: ignore[no-untyped-call]
        self.engine = engine

    def add_child[Child: Service](self, name: str, child: Child) -> Child:
        child.setName(name)  # type: ignore[no-untyped-call]
        child.setServiceParent(self)  # type: ignore[no-untyped-call]
        return child

    def startService(self) -> None:
        self.running = 1
        for child in list(self):
            if self.running:  # a child that cannot load the data stops the whole tree
                child.startService()

    def stopService(self) -> Deferred[None]:
        self.running = 0
        return run_stop_steps(self.engine, self.stop_steps())

    def stop_steps(self) -> list[StopStep]:
        """The steps of a stop, in order.  None may rely on the success of another."""
        return [(f"stopping {child.name or child}", child.stopService) for child in reversed(list(self))]
