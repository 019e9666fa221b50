"""Uses the commands that Redis lacks, through a database that was pickled."""

import pickle

import miniredis

with miniredis.open("data/app", stream_keyspace_events="g") as first, pickle.loads(pickle.dumps(first)) as db:
    call = db.client(decode_responses=True, protocol=2).execute_command
    call("ZADD", "online", 1, "ada", 2, "grace")
    assert call("ZEXPIRE", "online", 60, "MEMBERS", 1, "ada") == [1]
    assert call("ZPERSIST", "online", "MEMBERS", 2, "ada", "grace") == [1, -1]
    call("PHMSET", "routes", "app", "FIELDS", 1, "backend", "main")
    assert call("PHPREFIXES", "routes", "app/api", "COUNT", 1, "FIELDS", 1, "backend") == [["app", ["main"]]]
    call("MSET", "cache:1", "a", "cache:2", "b")
    assert call("RM", 0, "MATCH", "cache:*") == ["0", 2]
    assert {fields["key"] for _, fields in call("XRANGE", "__events__", "-", "+")} >= {"cache:1", "cache:2"}
    call("ACL", "SETROLE", "readers", "~*", "+@read")
    call("ACL", "SETUSER", "ann", "on", "nopass", "role=readers")
    assert call("ACL", "DRYRUN", "ann", "GET", "key") == "OK"
    print("done")
