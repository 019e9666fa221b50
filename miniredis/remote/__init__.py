"""The client's side of RESP, for the server's own links, `miniredis.client` and the programs.

protocol.py is the asynchronous client, blocking.py the blocking one, and redirections.py leads both through a cluster.
"""
