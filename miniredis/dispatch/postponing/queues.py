"""The one way to postpone a request.

1. A rule says "not yet" by returning its `WaitQueue` instead of a reply.
2. The engine puts the request into that queue.  The session keeps it in `waiting`, and runs no later request.
3. When the obstacle may be gone, the rule wakes the request.  That only asks for a turn of its connection, so a rule
   may do it at any time, also within a transaction.
4. In that turn `Engine.proceed` runs the request like a new one, with all checks.

Requests are woken oldest first.  A request stays in its queue until it has been tried again, so rules can keep new
requests from overtaking it.  If the same rule postpones it again, it keeps its place.
"""

from collections.abc import Callable

from miniredis.dispatch.clients.connection import ClientConnection


class PostponedRequest:
    """A request that has not run yet."""

    def __init__(self, client_id: int, connection: ClientConnection, argv: list[bytes]) -> None:
        self.client_id = client_id
        self.connection = connection
        self.argv = argv
        self.queue: WaitQueue | None = None
        #: When it entered that queue.
        self.since_ns: int = 0
        #: All queues that it has entered.
        self.visited: list[WaitQueue] = []
        self.is_woken = False

    def enter(self, queue: WaitQueue, now_ns: int) -> None:
        """Sleep in this queue."""
        if queue is not self.queue:
            self.leave()
            self.queue = queue
            self.since_ns = now_ns
            queue.requests[self.client_id] = self
            if not queue.has_held(self):
                self.visited.append(queue)
                queue.total += 1
        self.is_woken = False

    def wake(self) -> None:
        if not self.is_woken:
            self.is_woken = True
            self.connection.wake()

    def leave(self) -> None:
        """Leave the queue: the request has run, or will never run."""
        queue, self.queue = self.queue, None
        self.is_woken = False
        if queue is not None:
            del queue.requests[self.client_id]
            if queue.on_leave is not None:
                queue.on_leave(self.client_id)


class WaitQueue:
    """The requests that wait for one obstacle.  `on_leave` is called with the ID of each client that has left it."""

    def __init__(self, on_leave: Callable[[int], None] | None = None) -> None:
        self.on_leave = on_leave
        #: By client ID, oldest first.
        self.requests: dict[int, PostponedRequest] = {}
        #: The number of requests that have ever waited here.
        self.total: int = 0

    def is_empty(self) -> bool:
        return len(self.requests) == 0

    def first(self) -> PostponedRequest | None:
        for request in self.requests.values():
            return request
        return None

    def has_held(self, request: PostponedRequest | None) -> bool:
        """Whether a request has waited here.  Rules pass `session.retried`, which is None for a new request."""
        return request is not None and self in request.visited

    def has_older_than(self, request: PostponedRequest | None) -> bool:
        """Whether a request that has not waited here would overtake one that waits."""
        return not self.is_empty() and not self.has_held(request)

    def wake(self, client_id: int) -> None:
        request = self.requests.get(client_id)
        if request is not None:
            request.wake()

    def wake_all(self) -> None:
        for request in list(self.requests.values()):
            request.wake()
