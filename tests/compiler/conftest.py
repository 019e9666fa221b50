"""The build's code is in the checkout only.  It comes last on the path, so that an installed package is still found."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))
