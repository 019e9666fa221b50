"""Translates the Python modules to C: `python -m tools.compiler.translate FOLDER [OPTION OF MYPY ...]`.

It writes the translation units (units.py) to FOLDER, and their list to FOLDER/units.json.  This is a program of its
own, so that the C compiler can work meanwhile, and because mypyc ends the process if it finds an error.
"""

import gc
import json
import os
import sys
from pathlib import Path

from tools.compiler.selection import ROOT, compiled_modules, hot_functions, source_path
from tools.compiler.units import Declarations, Unit, arrange, attributes_taken_for_none, missing_forms

GROUP = "miniredis"
#: `make types` checks the types with all libraries.  Their types would not change the generated code, only take time.
MYPY_OPTIONS = ["--config-file=", "--ignore-missing-imports", "--no-site-packages", "--follow-imports=silent"]


def translate(folder: Path, options: list[str]) -> None:
    import mypyc.build

    # mypyc would write a listing of its intermediate code, which takes a tenth of its time.
    vars(mypyc.build)["format_modules"] = lambda modules: []
    modules = compiled_modules()
    generated = folder / "mypyc"
    library = mypyc.build.mypycify(
        [*MYPY_OPTIONS, f"--cache-dir={folder / 'cache'}", *options, *map(source_path, modules)],
        multi_file=True,
        group_name=GROUP,
        target_dir=str(generated),
    )[0]

    def text_of(name: str) -> str:
        return (generated / name).read_text("utf-8")

    code = {module: text_of(f"__native_{module.replace('.', '___')}.c") for module in modules}
    shortcuts = (ROOT / "native" / "common" / "shortcuts.h").read_text("utf-8")
    if missing := missing_forms("".join(code.values()), shortcuts):
        sys.exit(f"this mypyc no longer generates what units.py and shortcuts.h expect: {', '.join(missing)}")
    for module, text in code.items():
        if names := attributes_taken_for_none(text):
            sys.exit(f"{module}: mypyc takes {', '.join(names)} for None; read it in another function")
    units = arrange(
        code,
        text_of(f"__native_{GROUP}.c"),
        Declarations(text_of(f"__native_{GROUP}.h"), text_of(f"__native_internal_{GROUP}.h")),
        hot_functions(),
    )
    runtime = sorted({Path(path).name for path in library.sources if "__native" not in str(path)})
    units.append(
        Unit("runtime", "".join(f'#include "{name}"\n' for name in [*runtime, "shortcut_calls.h"]), is_hot=True)
    )
    for unit in units:
        (folder / f"{unit.name}.c").write_text(unit.text, "utf-8")
    listing = {"units": {unit.name: unit.is_hot for unit in units}, "include_dirs": library.include_dirs}
    (folder / "units.json").write_text(json.dumps(listing))


if __name__ == "__main__":
    # mypyc makes hardly any garbage, but millions of objects: collecting or freeing them only takes time.
    gc.disable()
    translate(Path(sys.argv[1]), sys.argv[2:])
    sys.stdout.flush()
    os._exit(0)
