"""Install the newest Python that the package supports, from conda-forge: `latest_python.py FOLDER`."""

import sys
from pathlib import Path

from reference_servers import conda_create
from requirements import supported_pythons

if __name__ == "__main__":
    conda_create(Path(sys.argv[1]).resolve(), f"python={supported_pythons()[-1]}", "pip")
