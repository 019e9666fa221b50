"""Starts a server without loading the base of its log: keys are read when a command needs them.  See loader.py."""
