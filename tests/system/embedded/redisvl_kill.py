"""An index of redisvl has its documents after the kill of the server."""

from killing import kill_server
from redisvl_films import FILMS, index, nearest

index.load(FILMS, id_field="title")
kill_server()
assert nearest([0.8, 0.2, 0.1]) == "Alien"
index.load([{"title": "Heat", "vector": [0.8, 0.2, 0.1]}], id_field="title")
assert nearest([0.8, 0.2, 0.1]) == "Heat"
print("all well")
