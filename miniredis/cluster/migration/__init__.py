"""Moves keys and slots to other nodes, also to those of Redis and Valkey."""
