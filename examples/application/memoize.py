"""Memoizes plain and async functions for all processes, in a folder that is larger than its memory.

pip install dogpile.cache 'cashews[redis]'
python memoize.py
"""

import asyncio
import os

from cashews import Cache
from dogpile.cache import make_region

import miniredis

db = miniredis.open("data", hot_memory="4mb", maxdisk="10gb", maxmemory_policy="allkeys-lru")
region = make_region().configure("dogpile.cache.redis", arguments={"url": db.tcp_url})
cache = Cache()
cache.setup(db.tcp_url, socket_timeout=None)  # by default it drops a write that waits a second for the disk
computed: list[int] = []


@region.cache_on_arguments()
def thumbnail(number: int) -> bytes:
    computed.append(number)
    return os.urandom(100_000)


@cache(ttl="7d")
async def page(number: int) -> bytes:
    computed.append(number)
    return os.urandom(100_000)


async def main() -> None:
    size = sum([len(thumbnail(number)) + len(await page(number)) for number in range(100)])
    print(f"{size // 1_000_000} MB of results, {len(computed)} computed")
    await cache.close()


if __name__ == "__main__":
    asyncio.run(main())
