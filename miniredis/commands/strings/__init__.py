"""Commands for strings, and for the numbers, bits and HyperLogLogs in them."""
