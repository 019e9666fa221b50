"""Commands for streams and their consumer groups."""
