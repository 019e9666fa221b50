"""Lists and their blocks."""
