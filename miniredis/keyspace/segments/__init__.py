"""Keys whose values are in segments on disk.  persistence/checkpoints/checkpoints.py explains the whole mechanism.

With hot-memory, a large value is stored as pages.  Pages never change and have no order in the files, so merges treat
them like any record.  A chain of ordinary commands for each key would need no script in Redis, but a merge would have
to keep its order, and a change in the middle would end the chain.

    datatypes/paging                       *stubs* stand for blocks on disk; a change first *thaws* its block
    keyspace/segments/pages/sealing.py     turns the blocks in memory into pages, at the moment of a checkpoint
    keyspace/segments/pages/heads.py       the format of heads; page_format.py: that of pages
    keyspace/segments/pages/page_cache.py  reads and caches pages; page_segments.py frees those without references
    keyspace/segments/pages/paged_form.py  writes pages and heads
    persistence/checkpoints/patches.py     collects the commands on other large types, and runs them at a load
    keyspace/segments/folding.py           lets a checkpoint write values with patches whole
    keyspace/segments/expiries.py          expiries that differ from the records of their values
    keyspace/segments/account.py           the bytes in memory and on disk
    keyspace/segments/pinned.py            large values that stay in memory while they are in use
"""
