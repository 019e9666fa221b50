"""Under gevent a kill of the server is survived, also in a forked child."""

from gevent import monkey

monkey.patch_all()

import os  # noqa: E402

from killing import kill_server  # noqa: E402

import miniredis  # noqa: E402

db = miniredis.open("data/app")
db.client().incr("counter")
kill_server()
child = os.fork()
if child == 0:
    kill_server()
    os._exit(db.client().incr("counter"))
assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 2
db.close()
print("all well")
