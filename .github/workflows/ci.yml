name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  quick:
    # What a newcomer runs, with nothing but Python, make and pip.
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: make test

  thorough:
    # All tests.  Debian's redis-server is one of the references, so they run where it has the expected version.
    runs-on: ubuntu-latest
    # Tests cut servers off from each other in network namespaces.
    container:
      image: python:3.14-bookworm
      options: --privileged
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/run

  builds:
    # macOS has no epoll: there the fallback endpoint, over Twisted's own reactor, is what is tried.
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
        python: ["3.14", "3.15"]
        compile: ["0", "1"]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    env:
      MINIREDIS_COMPILE: ${{ matrix.compile }}
      PIP_CONSTRAINT: ${{ github.workspace }}/tests/constraints.txt
      PIP_BUILD_CONSTRAINT: ${{ github.workspace }}/tests/constraints.txt
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
      - run: python tests/requirements.py quick > requirements.txt
      - run: python -m pip install . -r requirements.txt
      - run: python -P -m pytest --tier quick --medium-is-quick -n 2

  windows:
    # The tests that `make windows` runs under Wine.  The runner has the GCC of MinGW-w64 that the build needs.
    strategy:
      fail-fast: false
      matrix:
        python: ["3.14", "3.15"]
        compile: ["0", "1"]
    runs-on: windows-latest
    timeout-minutes: 30
    env:
      MINIREDIS_COMPILE: ${{ matrix.compile }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
      - run: python -m pip install -c tests/constraints.txt ".[quick]"
      - run: python -P -m pytest --no-skips "@tests/windows/suite.txt"

  docs:
    runs-on: ubuntu-latest
    container: python:3.14-bookworm
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make docs

  dist:
    runs-on: ubuntu-latest
    container: python:3.14-bookworm
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make dist
