"""Notices a call that was interrupted between its request and its reply.

A signal handler can raise anywhere, as those for Ctrl-C and for the time limits of jobs do.  redis-py closes the
connection if that happens while it sends or reads, but not in between.  The reply would then answer the next call.
"""

from types import TracebackType

from redis.exceptions import RedisError


def is_interruption(problem: BaseException | None) -> bool:
    """Whether an exception has left a call of redis-py, and is not one that redis-py raises and prepares for."""
    if problem is None or isinstance(problem, RedisError):
        return False
    place: TracebackType | None = problem.__traceback__
    while place is not None:
        if place.tb_frame.f_globals.get("__name__", "").startswith(("redis.", "miniredis.redis_py.")):
            return True
        place = place.tb_next
    return False
