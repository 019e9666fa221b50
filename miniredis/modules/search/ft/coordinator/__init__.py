"""Search in a cluster: sends requests to all shards and merges their replies.

If two nodes create an index with the same name, the later index wins.  Fields, synonyms and words that were added on
different nodes are all kept.

Until a node has learnt that an index was created anew, its clients get TRYAGAIN.

If slots find no node although no shard is down, the query fails after twice `cluster-node-timeout`, but at least
`cluster-slot-migration-write-pause-timeout`.  An aggregation or a cursor also fails if it loses a node after a part of
its rows.
"""
