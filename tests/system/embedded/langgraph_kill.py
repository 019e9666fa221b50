"""LangGraph continues from its checkpoint after the kill of the server."""

from killing import kill_server
from langgraph_notes import remember

remember("first")
kill_server()
assert remember("second") == {"notes": ["first", "second"], "count": 2}
print("all well")
