"""Search with redis-py, as written for release 82fc7e96: `python search_calls.py URL`."""

import struct
import sys

import redis
from redis.commands.search import reducers
from redis.commands.search.aggregation import AggregateRequest, Desc
from redis.commands.search.field import NumericField, TagField, TextField, VectorField
from redis.commands.search.index_definition import IndexDefinition, IndexType
from redis.commands.search.query import Query
from redis.commands.search.suggestion import Suggestion

client = redis.Redis.from_url(sys.argv[1], protocol=2, decode_responses=True)
books = client.ft("books")
vector = VectorField("v", "HNSW", {"TYPE": "FLOAT32", "DIM": 2, "DISTANCE_METRIC": "COSINE"})
fields = [TextField("title"), TagField("genre"), NumericField("year", sortable=True), vector]
books.create_index(fields, definition=IndexDefinition(prefix=["book:"]))
for number, (title, genre, year) in enumerate(
    [("The Sea Around Us", "science", 1951), ("Twenty Seas", "novel", 1998), ("Gardens", "science", 2020)]
):
    values = {"title": title, "genre": genre, "year": year, "v": struct.pack("<2f", 1, number)}
    client.hset(f"book:{number}", mapping=values)

found = books.search(Query("sea").sort_by("year", asc=False).return_fields("title").highlight(["title"]))
assert [book.title for book in found.docs] == ["Twenty <b>Seas</b>", "The <b>Sea</b> Around Us"]
assert books.search(Query("@genre:{science} -@year:[2000 +inf]").no_content()).docs[0].id == "book:0"
nearest = books.search(Query("*=>[KNN 1 @v $q]").no_content(), {"q": struct.pack("<2f", 1, 1)})
assert [book.id for book in nearest.docs] == ["book:1"]
groups = books.aggregate(AggregateRequest().group_by("@genre", reducers.count().alias("n")).sort_by(Desc("@n")))
assert groups.rows == [["genre", "science", "n", "2"], ["genre", "novel", "n", "1"]]
assert int(books.info()["num_docs"]) == 3
books.sugadd("titles", Suggestion("Twenty Seas"))
assert [each.string for each in books.sugget("titles", "twe")] == ["Twenty Seas"]
assert client.execute_command("FT.CONFIG", "SET", "MAXSEARCHRESULTS", 100) == "OK"

shops = client.ft("shops")
of_json = IndexDefinition(prefix=["shop:"], index_type=IndexType.JSON)
shops.create_index([TagField("$.tags[*]", as_name="tags")], definition=of_json)
client.json().set("shop:1", "$", {"tags": ["bread", "tea"]})
assert shops.search("@tags:{tea}").total == 1
shops.dropindex(delete_documents=True)
assert client.execute_command("FT._LIST") == ["books"]

client.vset().vadd("points", [1.0, 0.0], "east")
client.vset().vadd("points", [0.0, 1.0], "north")
assert client.vset().vsim("points", [1.0, 0.1], count=1) == ["east"]
print("done")
