"""`python -m simulation`.  Marks and plants change the server's source, so they come before its first import."""

import argparse
import sys

from simulation import planted, source

parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
planted.add_options(parser)
source.install(planted.changes_of(parser.parse_known_args()[0]))

from simulation.runner import main  # noqa: E402

sys.exit(main())
