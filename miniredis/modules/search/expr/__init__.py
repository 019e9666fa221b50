"""The expressions of APPLY and FILTER: parser, nodes and functions."""
