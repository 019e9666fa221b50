"""Ports beside the plain TCP port: TLS, the Unix socket, endpoints and sockets from systemd."""
