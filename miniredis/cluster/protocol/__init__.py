"""The protocol of one node, without sockets or clocks: its view, gossip, failure detection and elections."""
