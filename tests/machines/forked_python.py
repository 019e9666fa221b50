"""A substitute for the program `python` that does not repeat the imports of pytest, redis-py, Twisted and the server.

It hands its words, folder, variables and standard streams to a process that has done these imports.  A fork of that
process does the work, and gets SIGTERM and SIGINT.  So it is not for tests of imports, limits or process IDs.  The
nightly run with coverage uses the real program.
"""

import os
import pickle
import signal
import socket
import sys
from contextlib import suppress
from functools import cache

IMPORTED = (
    *("pytest", "redis", "twisted.internet.epollreactor", "twisted.internet.endpoints", "twisted.internet.task"),
    *("miniredis.app.process", "miniredis.embedded.database", "miniredis.modules.search"),
)


@cache
def forked_python() -> str:
    """The path of the program."""
    import atexit
    import shutil
    import subprocess
    import tempfile
    from pathlib import Path

    from embedded.processes import ENVIRONMENT

    from oracle.servers import die_with_parent

    if sys.platform != "linux" or ("coverage" in sys.modules and sys.modules["coverage"].Coverage.current()):
        return sys.executable
    program = Path(tempfile.mkdtemp(), "python")
    atexit.register(shutil.rmtree, program.parent)
    (interpreter := program.with_name("interpreter")).symlink_to(os.path.realpath(sys.executable))  # without blanks
    program.write_text(f"#!{interpreter} -IS\n{Path(__file__).read_text()}")
    program.chmod(0o700)
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(f"{program}.sock")
        listener.listen()
        command = [sys.executable, "-P", program]
        streams = {"stdin": listener, "stdout": subprocess.PIPE}  # Python would go on seeking in a file
        parent = subprocess.Popen(command, env=ENVIRONMENT, preexec_fn=die_with_parent, **streams)
    atexit.register(parent.kill)
    return str(program)


def hand_over() -> None:
    connection = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    connection.connect(f"{__file__}.sock")
    for each in (signal.SIGTERM, signal.SIGINT):
        signal.signal(each, lambda number, _: connection.send(bytes([number])))
    socket.send_fds(connection, [pickle.dumps((sys.argv[1:], os.getcwd(), dict(os.environ)))], [0, 1, 2])
    os._exit(connection.recv(1)[0])


def next_request() -> tuple:
    """Returns only in the fork that does the work.  Its parent reports its status, or kills it if nobody waits."""
    import threading

    def pass_signals() -> None:
        with suppress(OSError):  # it has just ended
            while number := connection.recv(1):
                os.kill(pid, number[0])
            os.kill(pid, signal.SIGKILL)

    listener = socket.socket(fileno=os.dup(0))
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while (connection := listener.accept()[0]) and os.fork():
        connection.close()
    listener.close()
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    request, streams, _, _ = socket.recv_fds(connection, 1 << 17, 3)
    if pid := os.fork():
        for stream in streams:
            os.close(stream)
        threading.Thread(target=pass_signals).start()
        connection.send(bytes([os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) % 256]))
        os._exit(0)
    connection.close()
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    return pickle.loads(request)


def serve() -> None:
    import gc
    import runpy
    from importlib import import_module

    gc.disable()
    for name in IMPORTED:
        import_module(name)
    assert "twisted.internet.reactor" not in sys.modules, "all forks would share its descriptors"
    gc.freeze()
    gc.enable()
    words, folder, variables = next_request()
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(variables)
    sys.path[:0] = map(os.path.abspath, variables["PYTHONPATH"].split(os.pathsep))
    if words[0] == "-P":
        del words[0]
    else:
        sys.path.insert(0, folder if words[0] in ("-c", "-m") else os.path.dirname(os.path.abspath(words[0])))
    sys.argv = words[1:] if words[0] in ("-c", "-m") else words
    if words[0] == "-c":
        exec(words[1], {"__name__": "__main__"})
    elif words[0] == "-m":
        runpy.run_module(words[1], run_name="__main__", alter_sys=True)
    else:
        runpy.run_path(words[0], run_name="__main__")


if __name__ == "__main__":
    hand_over() if sys.flags.isolated else serve()
