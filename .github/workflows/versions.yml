# What users may have installed: the newest version of everything, and the lowest that setup.cfg allows.  It stands
# apart from CI, whose versions are fixed: a new release of a library is found here and stops nobody's work.
name: Versions

on:
  schedule:
    - cron: "17 4 * * 1"
  pull_request:
    paths: [setup.cfg, pyproject.toml, Makefile, tests/constraints.txt, .github/workflows/versions.yml]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  try:
    strategy:
      fail-fast: false
      matrix:
        versions: [newest, lowest]
        python: ["3.14", "3.15"]
        # The lowest versions of some libraries have no wheel for it.
        exclude: [{versions: lowest, python: "3.15"}]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      MINIREDIS_COMPILE: "1"
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
      - run: make ${{ matrix.versions }}
