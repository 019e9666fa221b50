"""Both kinds of clients work in both protocols with each usual option that the installed `redis.Redis` has."""

import asyncio
import inspect
import socket
import time
from typing import Any

import redis
import redis.asyncio

import miniredis

USUAL: dict[str, Any] = {
    "db": 2,
    "decode_responses": True,
    "encoding": "latin-1",
    "encoding_errors": "replace",
    "socket_timeout": 60,
    "socket_connect_timeout": 60,
    "socket_keepalive": True,
    "socket_keepalive_options": {socket.TCP_KEEPCNT: 3},
    "retry_on_timeout": True,
    "retry_on_error": [redis.BusyLoadingError],
    "health_check_interval": 30,
    "max_connections": 5,
    "single_connection_client": True,
    "client_name": "app",
    "lib_name": "app",
    "username": "default",
    "credential_provider": redis.UsernamePasswordCredentialProvider("default", "any"),
    "ssl": False,
    "ssl_cert_reqs": None,
}


def choices(kind: type) -> list[dict[str, Any]]:
    known = inspect.signature(kind.__init__).parameters
    protocols = [{}, {"protocol": 2}, {"protocol": 3}] if "protocol" in known else [{}]
    single = [{}, *({name: value} for name, value in USUAL.items() if name in known)]
    unset = {name: None for name, parameter in known.items() if parameter.default is None and name in OPTIONAL}
    return [{**protocol, **options} for protocol in protocols for options in [*single, unset]]


#: Settings files often give these as None.
OPTIONAL = {*USUAL, "password", "retry", "cache", "cache_config"}


def check(options: dict[str, Any], replies: list[Any]) -> None:
    value = "v" if options.get("decode_responses") else b"v"
    assert replies[:2] == [True, value], (options, replies)
    client = replies[2]
    assert (int(client["db"]), int(client["resp"])) == (
        options.get("db", 0),
        options.get("protocol", int(client["resp"])),
    ), (options, client)


async def use_async(db: miniredis.Database) -> None:
    for options in choices(redis.asyncio.Redis):
        print("async", options)
        async with db.async_client(**options) as client:
            check(options, [await client.set("k", "v"), await client.get("k"), await client.client_info()])


def use_cache(db: miniredis.Database) -> None:
    from redis.cache import CacheConfig

    cached, other = db.client(protocol=3, cache_config=CacheConfig()), db.client()
    other.set("cached", "old")
    assert cached.get("cached") == b"old"
    calls = other.info("commandstats")["cmdstat_get"]["calls"]
    assert cached.get("cached") == b"old"
    assert other.info("commandstats")["cmdstat_get"]["calls"] == calls
    other.set("cached", "new")
    for _ in range(3000):
        if cached.get("cached") == b"new":
            return
        time.sleep(0.01)
    raise AssertionError("the cache keeps the old value")


with miniredis.open("data") as db:
    for options in choices(redis.Redis):
        print(options)
        with db.client(**options) as client:
            check(options, [client.set("k", "v"), client.get("k"), client.client_info()])
    asyncio.run(use_async(db))
    use_cache(db)
print("all well")
