"""redisvl: indexes over hashes and JSON with vectors, the semantic cache and the history of messages."""

import os
from typing import Any

import numpy
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import MessageHistory, SemanticMessageHistory
from redisvl.index import SearchIndex
from redisvl.query import CountQuery, FilterQuery, TextQuery, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text
from redisvl.utils.vectorize import CustomVectorizer

URL = os.environ["URL"]
NEAR = [0.1, 0.1, 0.5]
PEOPLE = [
    ("john", 1, "engineer", NEAR, "high", "-122.4194,37.7749"),
    ("mary", 2, "doctor", NEAR, "low", "-122.4194,37.7749"),
    ("joe", 3, "dentist", [0.9, 0.9, 0.1], "medium", "-73.9,40.7"),
    ("anna", 22, "software engineer", [0.5, 0.1, 0.1], "high", "13.4,52.5"),
]


def embed(text: str) -> list[float]:
    """Words that are equal make vectors that are near."""
    numbers = [0.01] * 16
    for word in text.lower().split():
        numbers[sum(map(ord, word)) % 16] += 1
    return numbers


def names(results: list[dict[str, Any]]) -> list[str]:
    return sorted(result["user"] for result in results)


def searches(storage: str, algorithm: str) -> None:
    attributes = {"dims": 3, "distance_metric": "cosine", "algorithm": algorithm, "datatype": "float32"}
    name = f"{storage}-{algorithm}"
    schema = {
        "index": {"name": name, "prefix": name, "storage_type": storage},
        "fields": [
            {"name": "user", "type": "tag"},
            {"name": "score", "type": "tag"},
            {"name": "job", "type": "text"},
            {"name": "age", "type": "numeric"},
            {"name": "place", "type": "geo"},
            {"name": "vector", "type": "vector", "attrs": attributes},
        ],
    }
    index = SearchIndex.from_dict(schema, redis_url=URL)
    index.create(overwrite=True)
    index.load(
        [
            {
                "user": user,
                "age": age,
                "job": job,
                "vector": vector if storage == "json" else numpy.array(vector, dtype=numpy.float32).tobytes(),
                "score": score,
                "place": place,
            }
            for user, age, job, vector, score, place in PEOPLE
        ],
        id_field="user",
    )
    nearest = index.query(VectorQuery(NEAR, "vector", return_fields=["user", "job"], num_results=2))
    assert names(nearest) == ["john", "mary"] and float(nearest[0]["vector_distance"]) < 1e-6
    chosen = (Tag("score") == "high") & (Num("age") >= 2)
    assert names(index.query(VectorQuery(NEAR, "vector", return_fields=["user"], filter_expression=chosen))) == ["anna"]
    within = VectorRangeQuery(NEAR, "vector", return_fields=["user"], distance_threshold=0.2)
    assert names(index.query(within)) == ["john", "mary"]
    engineers = FilterQuery(return_fields=["user"], filter_expression=Text("job") % "engineer*")
    assert names(index.query(engineers)) == ["anna", "john"]
    near = FilterQuery(return_fields=["user"], filter_expression=Geo("place") == GeoRadius(-122.4, 37.7, 10, "mi"))
    assert names(index.query(near)) == ["john", "mary"]
    ranked = TextQuery("engineer doctor", "job", text_scorer="BM25STD", return_fields=["user"])
    assert [result["user"] for result in index.query(ranked)] == ["john", "mary", "anna"]
    assert index.query(CountQuery(Tag("score") != "high")) == 2
    assert index.info()["num_docs"] == 4
    assert SearchIndex.from_existing(name, redis_url=URL).schema.fields["vector"].attrs.dims == 3
    index.clear()
    assert index.query(CountQuery()) == 0
    index.delete(drop=True)
    assert not index.exists()


def extensions() -> None:
    vectorizer = CustomVectorizer(embed=embed)
    cache = SemanticCache(name="answers", redis_url=URL, distance_threshold=0.1, vectorizer=vectorizer)
    cache.store("What is the capital of France?", "Paris")
    assert cache.check("What is the capital of France?")[0]["response"] == "Paris"
    assert not cache.check("completely other words here now")
    history = MessageHistory(name="chat", redis_url=URL)
    history.add_messages([{"role": "user", "content": "hi"}, {"role": "llm", "content": "hello"}])
    assert [message["content"] for message in history.get_recent(top_k=2)] == ["hi", "hello"]
    meant = SemanticMessageHistory(name="meant", redis_url=URL, vectorizer=vectorizer, distance_threshold=0.5)
    meant.add_messages(
        [{"role": "user", "content": "weather in spring"}, {"role": "llm", "content": "football is fun"}]
    )
    assert meant.get_relevant("the weather in spring")[0]["content"] == "weather in spring"


if __name__ == "__main__":
    for each in ("hash", "json"):
        searches(each, "flat")
        searches(each, "hnsw")
    extensions()
    print("all well")
