"""mem0 with the redis-py and redisvl of its time: memories of users, found by meaning and by words."""

# The classes of the package are unknown where it is not installed.
# mypy: disable-error-code="misc, call-arg, operator, attr-defined, no-untyped-call"

import os
from datetime import datetime

from mem0.vector_stores.redis import RedisDB

USERS = {"1": "ann", "2": "ann", "3": "bob"}
TEXTS = {"1": "likes red fish", "2": "hates green tree", "3": "likes blue sky"}


def embed(text: str) -> list[float]:
    """Words that are equal make vectors that are near."""
    numbers = [0.01] * 16
    for word in text.lower().split():
        numbers[sum(map(ord, word)) % 16] += 1
    return numbers


def payload(key: str, text: str) -> dict[str, object]:
    now = datetime(2026, 1, 1).isoformat()
    return {"data": text, "hash": key, "created_at": now, "updated_at": now, "user_id": USERS[key], "mood": "calm"}


def memories() -> None:
    store = RedisDB(redis_url=os.environ["URL"], collection_name="memories", embedding_model_dims=16)
    payloads = [payload(key, text) for key, text in TEXTS.items()]
    store.insert(vectors=[embed(text) for text in TEXTS.values()], payloads=payloads, ids=list(TEXTS))
    ann = {"user_id": "ann"}
    found = store.search(query="red fish", vectors=embed("red fish"), top_k=3, filters=ann)
    assert [memory.id for memory in found] == ["1", "2"] and found[0].score > 0.8
    assert store.get("2").payload["mood"] == "calm"
    store.update(vector_id="2", vector=embed("loves trees"), payload=payload("2", "loves trees"))
    assert store.get("2").payload["data"] == "loves trees"
    assert sorted(memory.id for memory in store.list(filters=ann)[0]) == ["1", "2"]
    store.delete("1")
    assert [memory.id for memory in store.list(filters=ann)[0]] == ["2"]
    # It drops the index without its documents, and makes another.
    store.reset()
    assert store.col_info("memories")["index_name"] == "memories"


if __name__ == "__main__":
    memories()
    print("all well")
