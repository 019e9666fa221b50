"""Keep the indexes up to date with the keys."""
