"""The services of a server that belong to no other package; app/service.py puts the tree together."""
