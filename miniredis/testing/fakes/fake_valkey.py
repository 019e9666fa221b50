"""`FakeValkey` and `FakeAsyncValkey`: valkey-py's clients with a server in memory."""

import valkey
from valkey import asyncio as valkey_asyncio
from valkey._parsers import _RESP2Parser

from miniredis.testing.fakes.fake_clients import AsyncConnection, BlockingClient, BlockingConnection, FakeClient


class FakeValkeyConnection(BlockingConnection, valkey.Connection):
    """A connection class for any pool of valkey-py."""

    failure = valkey.ConnectionError
    tcp_class = valkey.Connection
    plain_parser = _RESP2Parser


class FakeAsyncValkeyConnection(AsyncConnection, valkey_asyncio.Connection):
    """A connection class for any pool of `valkey.asyncio`."""

    failure = valkey.ConnectionError
    tcp_class = valkey_asyncio.Connection


class FakeValkey(BlockingClient, valkey.Valkey):
    """`valkey.Valkey` without a network."""

    connection_class = FakeValkeyConnection
    pool_class = valkey.ConnectionPool
    default_server_type = "valkey"


class FakeAsyncValkey(FakeClient, valkey_asyncio.Valkey):  # type: ignore[misc]  # valkey-py's own base classes conflict
    """`valkey.asyncio.Valkey` without a network."""

    connection_class = FakeAsyncValkeyConnection
    pool_class = valkey_asyncio.ConnectionPool
    default_server_type = "valkey"


FakeStrictValkey = FakeValkey
