"""Runs a query tree on an index: iterators, scoring and the top k."""
