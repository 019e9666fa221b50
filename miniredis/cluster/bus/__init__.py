"""The cluster bus: connections between nodes, and the encodings of their messages."""
