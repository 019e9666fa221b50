# What CI has no time for.  Its seeds are new each night, so it can fail without a change of the code.
name: Nightly

on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        target: [nightly-coverage, nightly-platforms, nightly-marked, nightly-simulations, mutants]
    runs-on: ubuntu-latest
    # Tests cut servers off from each other in network namespaces.
    container:
      image: python:3.14.8-bookworm  # the tools of bench/counts.txt
      options: --privileged
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
      - run: make ${{ matrix.target }}

  sanitize-whole:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: make sanitize-whole

  latest-python:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
      - run: make latest-python
