"""Which shard owns a slot: the replicated record, and how two shards hand slots over."""
