"""A blocking client that leaves out redis-py's loop of retries and its metrics while neither is in use."""

from typing import Any, Final

from redis import exceptions
from redis.retry import Retry

from miniredis.redis_py.classes import Redis
from miniredis.redis_py.interruptions import is_interruption
from miniredis.redis_py.originals import Originals, originals_of
from miniredis.redis_py.pools import POOL_METHODS
from miniredis.redis_py.versions import IS_KNOWN, metrics

LEFT_OUT: Final = (Redis, "_execute_command _send_command_parse_response"), (Retry, "call_with_retry")


class QuickRedis(Redis):
    """The shortcut is below `execute_command`, which tracers wrap.  It is not taken if that would skip a patch."""

    def _execute_command(self, *args: Any, **options: Any) -> Any:
        pool: Any = self.connection_pool
        name = args[0]
        lent: list[Any] = []
        is_answered = True
        try:
            if (
                IS_KNOWN
                and self.connection is None
                and type(getattr(pool, "_originals", None)) is Originals  # a `QuickPool` that allows shortcuts
                and not pool.may_retry()
                and metrics() is None
                and type(name) is str
                and not name.upper().startswith("HIMPORT")  # redis-py prepares the connection for it
                and pool.take_latest(lent)
                and _is_unpatched(pool, connection := lent[0])
                and connection.is_idle()
            ):
                is_answered, connection._call.is_checked = False, True
                connection.send_command(*args, **options)
                reply = self.parse_response(connection, name, **options)  # type: ignore[no-untyped-call]
                is_answered = True
                return reply
        except exceptions.ResponseError, exceptions.DataError:
            is_answered = True
            raise
        finally:
            if lent:
                connection = lent[0]
                connection._call.is_checked = False
                if is_answered and not (connection._should_reconnect or connection._re_auth_token or pool._retired):
                    pool.put_back(connection)
                else:
                    if not is_answered:  # its reply must not answer the next call
                        connection.disconnect()
                    pool.release(connection)
        try:
            return super()._execute_command(*args, **options)  # type: ignore[no-untyped-call]
        except BaseException as problem:
            if self.connection is not None and is_interruption(problem):  # no pool sees this connection again
                self.connection.disconnect()  # type: ignore[no-untyped-call]
            raise


def _is_unpatched(pool: Any, connection: Any) -> bool:
    """One check for all shortcuts of a call.  A patch of an object adds an attribute, so the usual call only counts."""
    call, parser = connection._call, connection._parser
    attributes = len(pool.__dict__) + len(connection.__dict__) + len(getattr(parser, "__dict__", ()))
    originals = call.originals
    if (
        call.parser is parser
        and call.attributes == attributes
        and originals.read(originals.classes) == originals.methods
    ):
        return True
    parts = *LEFT_OUT, (type(pool), POOL_METHODS), *connection._checking_parts(), *connection._exchange_parts()
    originals = originals_of(*parts)
    if not originals.hold(pool, connection, parser):
        return False
    call.originals, call.parser, call.attributes = originals, parser, attributes
    return True
