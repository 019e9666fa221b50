"""The application's side of `miniredis.open`: finds or starts the server of a folder, and keeps it running.

The server is a process of its own (`app/folder_server`).  This package imports nothing of it, so it loads quickly and
leaves the application's process as it is.
"""
