"""Servers and Python names that each page needs, and the blocks that are not run, with the reason."""

BESIDE = {
    "extensions.rst": ["miniredis-server --port 6379 --save ''"],
    "twisted.rst": ["miniredis-server --port 6379 --save ''", "miniredis-cluster 3 --port 7000"],
}
#: Files of the checkout that a page uses.
COPIED = {"README.rst": ["tap.conf"]}
PREPARATIONS = {
    "twisted.rst": """
from miniredis.client import connect
from twisted.internet import reactor as _reactor

client = connect("redis://127.0.0.1:6379")
await client.set("balance", 100)
# News for the reader of the page, once it has subscribed.
async def _spread(news):
    from twisted.internet.task import deferLater
    while not await client.publish("weather", "enough"):
        await deferLater(_reactor, 0.01)
from twisted.internet.defer import Deferred
_spreading = Deferred.fromCoroutine(_spread(client))
""",
    "testing.rst": """
from miniredis.testing import MiniRedis

server = MiniRedis("thread").start()
replica = MiniRedis("thread", replicaof=[server.host, server.port]).start()
reactor.addSystemEventTrigger("before", "shutdown", replica.stop)
reactor.addSystemEventTrigger("before", "shutdown", server.stop)
""",
}

#: Blocks that install the package: (page, first line).  Only tests/system/deployment/test_documents.py runs them.
INSTALLING = {
    ("README.rst", "$ make run"),
    ("README.rst", "$ . .venv/bin/activate; mkdir ~/try; cp tap.conf ~/try; cd ~/try"),
    ("QUICKSTART.rst", "$ python3 -m venv ~/miniredis"),
    ("testing.rst", "$ pip install pytest valkey"),
    ("searching.rst", "$ pip install huggingface_hub onnxruntime tokenizers"),
}
#: A command that is left out of blocks that run, because it would run the test that runs it.
OWN_TESTS = "make test"
#: Blocks that no test runs: (page, first line) -> why.
NOT_RUN = {
    ("development.rst", "$ make test"): "they run the tests that would run them",
    ("testing.rst", "$ miniredis --test --frozen"): "runs until it is stopped; tests/testing/test_program.py starts it",
    ("development.rst", '"""STRREV."""'): "test_recipe.py runs it",
    ("development.rst", "def test_strrev_reverses_a_string(client):"): "test_recipe.py runs it",
    ("development.rst", "$ make simulate SEEDS=1-200"): "takes minutes; tests/system/test_simulations.py runs seeds",
    ("development.rst", '$ git commit -am "Release 0.10.0"'): "publishes a release",
    ("manual.rst", "$ python3 -m venv /opt/miniredis"): "changes the machine; test_units.py starts the units",
    (
        "manual.rst",
        '$ MATCH="--pidfile /run/miniredis.pid --exec /opt/miniredis/bin/python3"',
    ): "needs an installed server; tests/system uses start-stop-daemon so",
    ("manual.rst", "$ docker build -t miniredis ."): "needs Docker; test_deploy_steps.py runs the steps",
    ("monitoring.rst", "$ ssh -L 8081:127.0.0.1:8081 server"): "needs another machine",
}
