"""Queries on the keys of all shards, such as searches: each slot is answered for exactly once.

`gathering` is the side of the node that the client has asked, `shares` that of a node that answers, and `shared_links`
carries the requests between them.
"""
