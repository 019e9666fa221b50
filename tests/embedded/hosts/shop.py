"""A web application that has only the URL of its folder, as one with Django's settings does."""

import json
import os
import subprocess
import sys
import threading

import redis

import miniredis

hooks = []
if uwsgi := sys.modules.get("uwsgi"):
    uwsgi.post_fork_hook = lambda: hooks.append("ran")
client = redis.from_url(miniredis.open("data", hz=20).tcp_url, socket_timeout=None)
threads_at_import = len(os.listdir("/proc/self/task"))


def note_order():
    with open("orders", "a") as file:
        file.write("x")


def application(environ, start_response):
    visits = client.incr("visits")
    job = sys.modules["gevent"].spawn(note_order) if "gevent" in sys.modules else threading.Thread(target=note_order)
    job.start()
    subprocess.run(["true"], check=True)
    job.join()
    start_response("200 OK", [])
    server = client.info()["process_id"]
    return [json.dumps({"visits": visits, "server": server, "threads": threads_at_import, "hooks": hooks}).encode()]
