"""Ordeals of slots (slot_ordeals.py).  Each is a *trial* on slots that no client uses, so it knows every reply.

trial.py       the two shards of a trial, the steps of a move, and what must hold when it has ended
cargo.py       the keys that it moves
wiretap.py     stops a message between two nodes, or changes it
moves.py       atomic moves, with a fault at each step
imports.py     the tasks of CLUSTER MIGRATION IMPORT
foreign.py     moves in the protocols of Valkey, Redis and earlier releases
keys.py        MIGRATE, and slots that move key by key
owners.py      orders of the operator, and keys that a node keeps of another's slot
old_states.py  shards that have forgotten a move or a failover
rules.py       what must hold within a node after each turn

Other ordeals need answers that no real node would give at will.  They run before the cluster starts.

lone_node.py   one node between two stand-ins
verdicts.py    what it makes of each state of a slot, and each answer of another shard
sweeps.py      MIGRATE and moves, with a fault at each command
"""
