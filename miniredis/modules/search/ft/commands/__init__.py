"""The FT.* commands; indexes.py declares the module."""
