"""Synchronous replication (min-sync-replicas); group.py has the argument why no acknowledged write is lost."""
