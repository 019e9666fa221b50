"""The admin console, and /metrics for Prometheus.

In the tree of keys, a folder is a part of a name up to `:`.  Its count and memory are those of all keys that the scan
has met.  An open folder lists its first 1,000 entries at most, and the large folders among the others.
"""
