"""Keep the terms of indexes and the graphs of vector fields in files, so that a start need not build them again.

`dump.rdb.terms` holds each index of 256 documents or more.  It contains keys and words of documents, so protect it like
the snapshot.  The server writes it at SAVE and at a shutdown that keeps the data.  It also writes it in the background:
with BGSAVE, with a rewrite, and after many writes to the append-only file.

At the start the server compares each document with its saved checksum, and indexes only new and changed documents.  It
builds the whole index again if the schema, the stemmer or the release's way of indexing has changed.

`dump.rdb.graphs` holds the links of each graph of 256 vectors or more, but no keys and no vectors.  The server writes
it with snapshots and at a shutdown.  With an append-only file it also writes it in the background, after many changes.

At the start the server compares the graph with the stored vectors, and inserts or removes only the vectors that have
changed.  It builds the whole graph again if more than a fifth of the saved vectors are gone.
"""
