"""llama-index: documents in a vector store, found by meaning and metadata, and the stores beside it."""

# The classes of the package are unknown where it is not installed.
# mypy: disable-error-code="misc, call-arg, operator, attr-defined, no-untyped-call"

import os
from urllib.parse import urlsplit

from llama_index.core import Document, Settings, StorageContext, VectorStoreIndex
from llama_index.core.embeddings import BaseEmbedding
from llama_index.core.ingestion import IngestionPipeline
from llama_index.core.node_parser import SentenceSplitter
from llama_index.core.vector_stores import MetadataFilter, MetadataFilters
from llama_index.storage.docstore.redis import RedisDocumentStore
from llama_index.vector_stores.redis import RedisVectorStore
from redisvl.schema import IndexSchema

URL = os.environ["URL"]
SCHEMA = {
    "index": {"name": "essays", "prefix": "essay"},
    "fields": [
        *[{"type": "tag", "name": name} for name in ("id", "doc_id", "genre")],
        *[{"type": "text", "name": name} for name in ("text", "title")],
        {"type": "numeric", "name": "year"},
        {"type": "vector", "name": "vector", "attrs": {"dims": 16, "algorithm": "hnsw", "distance_metric": "cosine"}},
    ],
}
ESSAYS = [("red fish swims", "sea", 1990), ("blue bird flies", "sky", 2001), ("green tree grows", "land", 2010)]


class Words(BaseEmbedding):
    """Words that are equal make vectors that are near."""

    def _get_text_embedding(self, text: str) -> list[float]:
        numbers = [0.01] * 16
        for word in text.lower().split():
            numbers[sum(map(ord, word)) % 16] += 1
        return numbers

    def _get_query_embedding(self, query: str) -> list[float]:
        return self._get_text_embedding(query)

    async def _aget_query_embedding(self, query: str) -> list[float]:
        return self._get_text_embedding(query)


def vectors() -> None:
    store = RedisVectorStore(schema=IndexSchema.from_dict(SCHEMA), redis_url=URL, overwrite=True)
    documents = [
        Document(text=text, metadata={"genre": genre, "year": year, "title": f"{genre} tales"})
        for text, genre, year in ESSAYS
    ]
    context = StorageContext.from_defaults(vector_store=store)
    index = VectorStoreIndex.from_documents(documents, storage_context=context)
    assert index.as_retriever(similarity_top_k=1).retrieve("blue bird")[0].text == "blue bird flies"

    def found(condition: str, *filters: MetadataFilter) -> list[str]:
        chosen = MetadataFilters(filters=list(filters), condition=condition)
        nodes = index.as_retriever(similarity_top_k=3, filters=chosen).retrieve("tales")
        return sorted(node.metadata["genre"] for node in nodes)

    late = MetadataFilter(key="year", value=2000, operator=">")
    assert found("and", late) == ["land", "sky"]
    assert found("and", late, MetadataFilter(key="genre", value="sky")) == ["sky"]
    assert found("or", late, MetadataFilter(key="title", value="sea", operator="text_match")) == ["land", "sea", "sky"]
    store.delete(documents[0].doc_id)
    assert found("or", MetadataFilter(key="year", value=0, operator=">")) == ["land", "sky"]
    store.delete_index()


def documents_once() -> None:
    address = urlsplit(URL)
    store = RedisDocumentStore.from_host_and_port(address.hostname, address.port, namespace="docs")
    pipeline = IngestionPipeline(transformations=[SentenceSplitter()], docstore=store)
    assert len(pipeline.run(documents=[Document(text="one", id_="1"), Document(text="two", id_="2")])) == 2
    assert len(pipeline.run(documents=[Document(text="one", id_="1"), Document(text="other", id_="2")])) == 1
    assert len(store.docs) == 2


if __name__ == "__main__":
    Settings.embed_model = Words()
    vectors()
    documents_once()
    print("all well")
