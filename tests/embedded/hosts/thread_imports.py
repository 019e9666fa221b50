"""Notes the modules that the threads of miniredis import.

It is a module of its own because an audit hook keeps its globals alive, so their destructors would never run.
"""

import sys
import traceback

imported = []


def note_import(event, arguments):
    if event == "import" and traceback.extract_stack()[0].filename.endswith("embedded/threads.py"):
        imported.append(arguments[0])


sys.addaudithook(note_import)
