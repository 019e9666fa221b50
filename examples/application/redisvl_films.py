"""A vector index of redisvl in a folder, which several processes can use at once: `python redisvl_films.py`."""

from redisvl.index import SearchIndex
from redisvl.query import VectorQuery

import miniredis

VECTOR = {"dims": 3, "distance_metric": "cosine", "algorithm": "hnsw"}
SCHEMA = {
    "index": {"name": "films", "prefix": "film", "storage_type": "json"},
    "fields": [{"name": "title", "type": "text"}, {"name": "vector", "type": "vector", "attrs": VECTOR}],
}
FILMS = [{"title": "Alien", "vector": [0.9, 0.1, 0.2]}, {"title": "Amelie", "vector": [0.1, 0.9, 0.3]}]

db = miniredis.open("data/app")
index = SearchIndex.from_dict(SCHEMA, redis_url=db.tcp_url)
index.create()  # keeps one that exists


def nearest(vector: list[float]) -> str:
    return index.query(VectorQuery(vector, "vector", ["title"], num_results=1))[0]["title"]


if __name__ == "__main__":
    index.load(FILMS, id_field="title")
    print(nearest([0.8, 0.2, 0.1]))
