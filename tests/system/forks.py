"""Forks servers and sentinels from processes of the installed wheel that have done their imports: most of a start.

Each is a child of the test's process all the same, with its own words, folder, variables and output.
"""

import ctypes
import os
import pickle
import signal
import socket
import subprocess
import sys
import threading
import time
from importlib import import_module
from itertools import cycle

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
CLONE_NEWNET = 0x40000000
#: The programs, and their functions in `miniredis.app.main`.
PROGRAMS = {"miniredis-server": "server", "miniredis-sentinel": "sentinel"}
#: Forks have the hash seed of their parent, and servers that work together should differ in it.
PARENTS = 3
LIBC = ctypes.CDLL(None)


class Child(subprocess.Popen):
    """The Popen of a child that runs already."""

    def _execute_child(self, pid, *_):
        self.pid, self._child_created = pid, True


class Parents:
    """They take turns; each calls `prepare` before it starts."""

    def __init__(self, python, prepare):
        self._lock = threading.Lock()
        pairs = [socket.socketpair(type=socket.SOCK_SEQPACKET) for _ in range(PARENTS)]
        command = [python, "-P", __file__]
        self._processes = [subprocess.Popen(command, stdin=theirs, preexec_fn=prepare) for _, theirs in pairs]
        self._sockets = cycle([ours for ours, _ in pairs])

    def fork(self, words, network, folder, output):
        with self._lock:
            parent = next(self._sockets)
            LIBC.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
            try:
                socket.send_fds(parent, [pickle.dumps((words, network, folder, dict(os.environ)))], [output.fileno()])
                return Child(int(parent.recv(20)))
            finally:
                LIBC.prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)


def next_request():
    """Returns only in a fork, once the test's process has adopted it."""
    requests, tests = socket.socket(fileno=os.dup(0)), os.getppid()
    while (request := socket.recv_fds(requests, 1 << 17, 1))[0]:
        message, [output], _, _ = request
        reading, writing = os.pipe()
        if os.fork() == 0:
            if pid := os.fork():
                os.write(writing, b"%d" % pid)
                os._exit(0)
            while os.getppid() not in (tests, 1):
                time.sleep(0.001)
            LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
            requests.close()
            for number, descriptor in enumerate([os.open(os.devnull, os.O_RDONLY), output, output]):
                os.dup2(descriptor, number)
            os.closerange(3, 100)
            return pickle.loads(message)
        os.wait()
        requests.send(os.read(reading, 20))
        for each in (reading, writing, output):
            os.close(each)
    sys.exit()


def serve():
    from miniredis.app import main, reactor

    main.prepare_process()
    with reactor.hidden_openssl():
        import_module("twisted.internet.epollreactor")
    import_module("miniredis.app.process")
    sys.argv, network, folder, variables = next_request()
    if network:
        with open(f"/run/netns/{network}") as namespace:
            assert LIBC.setns(namespace.fileno(), CLONE_NEWNET) == 0
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(variables)
    getattr(main, PROGRAMS[os.path.basename(sys.argv[0])])()


if __name__ == "__main__":
    serve()
