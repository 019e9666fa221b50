"""The state of clients: sessions, limits, blocking, watched keys, subscriptions and tracking."""
