"""Commands for sparse arrays."""
