"""A graph of LangGraph whose state outlasts the program: `python langgraph_notes.py "a note"`."""

import operator
import sys
from typing import Annotated, TypedDict

from langgraph.checkpoint.redis import RedisSaver
from langgraph.graph import START, StateGraph

import miniredis


class State(TypedDict):
    notes: Annotated[list[str], operator.add]
    count: int


db = miniredis.open("data/app")
saver = RedisSaver(db.tcp_url)
saver.setup()
builder = StateGraph(State).add_node("tally", lambda state: {"count": len(state["notes"])}).add_edge(START, "tally")
graph = builder.compile(checkpointer=saver)


def remember(note: str) -> State:
    return graph.invoke({"notes": [note]}, {"configurable": {"thread_id": "1"}})


if __name__ == "__main__":
    print(remember(sys.argv[1]))
