"""Lists and streams whose blocks are partly on disk; keyspace/segments/pages stores these."""
