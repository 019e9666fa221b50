"""The RDB codec of each type of value."""
