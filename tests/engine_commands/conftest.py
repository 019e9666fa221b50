"""A server in memory and two of its clients."""

from dispatch.conftest import client, other, server  # noqa: F401
