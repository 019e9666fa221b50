"""Connects the search engine to the server: keys, time slices, files, requests and replies."""
