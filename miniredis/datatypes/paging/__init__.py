"""Lists and streams whose blocks are partly on disk; keyspace/pages stores these."""
