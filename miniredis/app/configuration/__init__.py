"""The files that configure a running server: its configuration file, and those with passwords."""
