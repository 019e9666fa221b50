"""The compact encodings of Redis that RDB values contain."""
