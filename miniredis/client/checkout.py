"""Writes the generated modules of the client in a plain checkout.

They follow from the declarations of the commands.  A build writes them; without one, the first import does.
"""

import subprocess
import sys
from pathlib import Path

CLIENT = Path(__file__).resolve().parent
GENERATED = ("methods.py", "table.py")


def write_missing_modules(client: Path = CLIENT) -> None:
    """Run the generator if its modules are missing."""
    if all((client / name).exists() for name in GENERATED):
        return
    generator = client.parent.parent / "tools" / "client_methods.py"
    done = subprocess.run([sys.executable, str(generator)], capture_output=True, text=True, check=False)
    if done.returncode:
        raise ImportError(f"{generator} did not write {' and '.join(GENERATED)}:\n{done.stderr}")


write_missing_modules()
