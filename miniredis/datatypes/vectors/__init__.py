"""Indexes of vectors for search and vector sets: flat, and an HNSW graph."""
