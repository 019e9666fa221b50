"""Search in a cluster: sends requests to all shards and merges their replies."""
