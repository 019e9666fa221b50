"""Requests that cannot run yet, and long reads that make writes wait."""
