"""A blocking client that leaves out redis-py's loop of retries and its metrics while neither is in use."""

from __future__ import annotations

from typing import Any, Final

# From their modules: a test may have patched `redis.Redis`.
from redis import exceptions
from redis.client import Redis

from miniredis.redis_py.pools import QuickPool
from miniredis.redis_py.versions import IS_KNOWN, POOL_TAKES_ARGUMENTS, metrics, original

#: The methods that the shortcut replaces; None where it is not taken.  Older versions have little to leave out.
EXECUTE: Final = original(Redis._execute_command) if IS_KNOWN and not POOL_TAKES_ARGUMENTS else None
EXCHANGE: Final = original(Redis._send_command_parse_response) if EXECUTE else None


class QuickRedis(Redis):
    """The shortcut is below `execute_command` and above the pool and the connection, which tracers and mocks wrap."""

    def _execute_command(self, *args: Any, **options: Any) -> Any:
        pool: Any = self.connection_pool
        name = args[0]
        if (
            Redis._execute_command is not EXECUTE
            or Redis._send_command_parse_response is not EXCHANGE
            or self.connection is not None
            or QuickPool not in type(pool).__mro__  # isinstance() with an abstract class is slow
            or pool.may_retry()
            or metrics() is not None
            or type(name) is not str
            or name.upper().startswith("HIMPORT")  # redis-py prepares the connection for it
        ):
            return super()._execute_command(*args, **options)  # type: ignore[no-untyped-call]
        connection = pool.get_connection()
        try:
            connection.send_command(*args, **options)
            return self.parse_response(connection, name, **options)  # type: ignore[no-untyped-call]
        except (exceptions.ConnectionError, exceptions.TimeoutError, TimeoutError):
            connection.disconnect()
            raise
        finally:
            pool.release(connection)
