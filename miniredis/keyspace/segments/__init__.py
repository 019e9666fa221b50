"""Keys whose values are in segments on disk.  persistence/checkpoints/checkpoints.py explains the whole mechanism."""
