"""A test server without a network: its clock, its engine, and sockets for client libraries."""
