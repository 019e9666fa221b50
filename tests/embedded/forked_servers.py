"""Forks the servers of `miniredis.open` from a process that has done their imports, which are most of a start.

A server is spawned as in an application if a test starts a program, or has changed the environment or the module path.
"""

import os
import pickle
import socket
import subprocess
import sys
from importlib import import_module

from miniredis.embedded.channel import LAUNCH_VARIABLE
from miniredis.operating_system.orphans import _spawn

#: The socket and the process of the parent for each environment.  A parent ends with this process.
_parents = {}


def surroundings():
    return sys.executable, sys.path[:], os.environ | {"PYTEST_CURRENT_TEST": ""}


def forker():
    """A substitute for `_spawn`."""
    usual = surroundings()
    return lambda *words: (fork if surroundings() == usual else _spawn)(*words)


def fork(arguments, environment, error):
    fixed = {name: text for name, text in environment.items() if name not in (LAUNCH_VARIABLE, "PYTEST_CURRENT_TEST")}
    if (key := repr(fixed)) not in _parents:
        ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            command = [arguments[0], "-P", __file__]
            _parents[key] = ours, subprocess.Popen(command, stdin=theirs, stdout=subprocess.DEVNULL, env=fixed)
    answer, answering = socket.socketpair()
    with answer, answering:
        descriptors = [error, answering.fileno()]
        socket.send_fds(_parents[key][0], [pickle.dumps((arguments[-1], environment))], descriptors)
        answering.close()
        return int(answer.recv(20))


def serve():
    from miniredis.app import late_imports, main, reactor

    main.prepare_process()
    with reactor.hidden_openssl():
        import_module("twisted.internet.epollreactor")
    import_module("miniredis.app.folder_server.process")
    late_imports.end_substitutes()
    for each in import_module("miniredis.modules.builtin").BUILT_IN:
        import_module(each.path)
    requests = socket.socket(fileno=os.dup(0))
    while (request := socket.recv_fds(requests, 1 << 17, 2))[0]:
        error, answering = request[1]
        if (pid := os.fork()) == 0:
            requests.close()
            os.dup2(os.open(os.devnull, os.O_RDWR), 0)
            os.dup2(error, 2)
        else:
            os.waitpid(pid, 0)
            os.write(answering, b"%d" % pid)
        for each in request[1]:
            os.close(each)
        if pid == 0:
            folder, environment = pickle.loads(request[0])
            sys.argv[1:] = [folder]
            # setproctitle finds the arguments by the place of the first variable, which must therefore not move.
            os.environ.update(environment.items() - os.environ.items())
            return import_module("miniredis.app.folder_server.__main__").main()


if __name__ == "__main__":
    serve()
