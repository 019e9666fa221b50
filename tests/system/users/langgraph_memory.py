"""langchain-redis and langgraph-checkpoint-redis: a vector store, a chat, checkpoints and a store of memories."""

# The classes of the package are unknown where it is not installed.
# mypy: disable-error-code="misc, call-arg, operator, attr-defined"

import os

from langchain_core.embeddings import Embeddings
from langchain_core.messages import AIMessage, HumanMessage
from langchain_redis import RedisChatMessageHistory, RedisConfig, RedisVectorStore
from langgraph.checkpoint.base import create_checkpoint, empty_checkpoint
from langgraph.checkpoint.redis import RedisSaver
from langgraph.store.redis import RedisStore
from redisvl.query.filter import Tag
from redisvl_search import embed

URL = os.environ["URL"]
ONE_THREAD = {"configurable": {"thread_id": "1", "checkpoint_ns": ""}}


class Words(Embeddings):
    def embed_query(self, text: str) -> list[float]:
        return embed(text)

    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return [embed(text) for text in texts]


def vector_store(storage: str) -> None:
    schema = [{"name": "category", "type": "tag"}, {"name": "year", "type": "numeric"}]
    config = RedisConfig(index_name=storage, redis_url=URL, storage_type=storage, metadata_schema=schema)
    store = RedisVectorStore(Words(), config=config)
    about = [{"category": "sea", "year": 1}, {"category": "sky", "year": 2}, {"category": "land", "year": 3}]
    keys = store.add_texts(["red fish swims", "blue bird flies", "green tree grows"], about)
    assert store.similarity_search("blue bird", k=1)[0].page_content == "blue bird flies"
    found = store.similarity_search("red fish", k=1, filter=Tag("category") == "land")
    assert found[0].page_content == "green tree grows"
    store.delete(keys[:1])
    assert len(store.similarity_search("red fish", k=5)) == 2


def chat() -> None:
    history = RedisChatMessageHistory(session_id="s", redis_url=URL)
    history.add_messages([HumanMessage("hello there"), AIMessage("good morning")])
    assert [message.content for message in history.messages] == ["hello there", "good morning"]


def checkpoints() -> None:
    with RedisSaver.from_conn_string(URL) as saver:
        saver.setup()
        first = empty_checkpoint()
        saver.put(ONE_THREAD, first, {"source": "input", "step": -1}, {})
        second = create_checkpoint(first, None, 1)
        config = saver.put(ONE_THREAD, second, {"source": "loop", "step": 1}, {})
        saver.put_writes(config, [("channel", "value")], "task")
        newest = saver.get_tuple({"configurable": {"thread_id": "1"}})
        assert newest.checkpoint["id"] == second["id"] and newest.pending_writes == [("task", "channel", "value")]
        assert len(list(saver.list({"configurable": {"thread_id": "1"}}, filter={"source": "input"}))) == 1
        saver.delete_thread("1")
        assert saver.get_tuple({"configurable": {"thread_id": "1"}}) is None


def memories() -> None:
    index = {"dims": 16, "embed": Words().embed_documents, "distance_type": "cosine", "fields": ["text"]}
    with RedisStore.from_conn_string(URL, index=index) as store:
        store.setup()
        store.put(("users", "1"), "a", {"text": "likes red fish", "n": 1})
        store.put(("users", "1"), "b", {"text": "hates green tree", "n": 2})
        assert store.get(("users", "1"), "a").value["n"] == 1
        assert store.search(("users", "1"), query="red fish", limit=1)[0].key == "a"
        assert [item.key for item in store.search(("users",), filter={"n": 2})] == ["b"]


if __name__ == "__main__":
    vector_store("hash")
    vector_store("json")
    chat()
    checkpoints()
    memories()
    print("all well")
