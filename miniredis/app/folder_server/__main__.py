"""`python -m miniredis.app.folder_server FOLDER`, which `embedded/launch.py` runs.

If the start fails, the cause is written to standard error.
"""

import gc
import os
import sys
from contextlib import suppress
from importlib import import_module

from miniredis import operating_system
from miniredis.operating_system import orphans


def main() -> None:
    orphans.become_orphan()  # before most imports: signals are blocked until then
    gc.disable()  # the imports leave hardly any garbage
    from miniredis.app.folder_server.succession import succeed
    from miniredis.data_folder.folder import Folder
    from miniredis.embedded import channel
    from miniredis.embedded.errors import cause_of

    os.umask(0o077)
    folder = Folder(sys.argv[1])
    launch = channel.decode(channel.Launch, os.environ.pop(channel.LAUNCH_VARIABLE))
    if launch.refusal:
        sys.exit(launch.refusal)
    try:
        os.chdir(folder.path)
        orphans.close_inherited()
        if (listening := succeed(folder, launch)) is None:
            sys.exit(0)
    except OSError as problem:
        sys.exit(cause_of(problem))
    from miniredis.app.main import prepare_process, run
    from miniredis.private_names import run_exit_handlers

    report = os.dup(2)
    null = operating_system.open_file(os.devnull, os.O_RDWR)
    os.dup2(null, 0)
    prepare_process()
    _import_zope()
    from miniredis.app.folder_server.settings import Settings, Unusable
    from miniredis.app.programs.options import Start
    from miniredis.app.reactor import import_reactor

    try:
        settings = Settings(folder, launch)
    except Unusable as problem:
        sys.exit(str(problem))
    except OSError as problem:
        sys.exit(cause_of(problem))
    import_reactor(with_tls=bool(settings.config.words("listen-endpoint")))
    from miniredis.app.folder_server.process import EmbeddedProcess

    def new_process(start: Start, reactor: object) -> EmbeddedProcess:
        gc.freeze()
        gc.enable()
        process = EmbeddedProcess(start, reactor, settings, launch, listening, report)
        os.dup2(null, 2)
        return process

    run(Start(settings.config, "", folder=folder.path), new_process)
    # The last user waits for the end of this process, and Python would first free all data, object by object.
    run_exit_handlers()
    os._exit(0)


def _import_zope() -> None:
    """Twisted needs this namespace package, which any zope.py would hide, even at the end of the module path."""
    places = sys.path[:]
    sys.path[:] = [place for place in places if not os.path.isfile(os.path.join(place, "zope.py"))]
    with suppress(ImportError):  # Twisted's import reports it
        import_module("zope")
    sys.path[:] = places


if __name__ == "__main__":
    main()
