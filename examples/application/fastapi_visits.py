"""Counts visits for all workers together: `uvicorn fastapi_visits:app --workers 2`."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI

import miniredis


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    with miniredis.open("data/app", override=True) as db:
        async with db.async_client() as app.state.redis:
            yield


app = FastAPI(lifespan=lifespan)


@app.get("/")
async def visit() -> dict[str, int]:
    return {"visits": await app.state.redis.incr("visits"), "worker": os.getpid()}
