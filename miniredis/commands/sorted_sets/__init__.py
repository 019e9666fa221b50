"""Commands for sorted sets, and for the geographic positions in them."""
