"""Ordeals of replication on servers of their own, in an *annex* of the installation.

They lose data on purpose, let replicas differ, or change the members of a group.  The witnesses and the ledger of the
installation must not learn to excuse that.  So each ordeal builds the servers that it needs, with random settings, and
demands the one outcome that docs/replication.rst promises.

    servers    the annex, its servers, and what an ordeal can demand of them
    rules      what must hold within a server after each turn
    stand_ins  a replica and a primary whose bytes the ordeal chooses
    syncs      the primary's side of full and partial synchronisations
    links      the replica's side, with a primary that misbehaves
    waits      WAIT, FAILOVER and SHUTDOWN
    members    changes of a synchronous group
    takeovers  its changes of the primary
    models     its rosters and state files, with drawn inputs
"""
