"""Shows the values that libraries store as readable text: pickles, MessagePack, and compressed forms of these.

A value may come from anybody who can write to the database.  So nothing is imported or called for it, and the work for
one value is bounded, since it runs in the reactor.  `layers.py` is the way in.
"""
