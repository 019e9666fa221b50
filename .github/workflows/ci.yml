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
    # Debian's redis-server is the oracle, so the whole tier runs where it is the same version: ruff, mypy, all tests
    # interpreted with coverage, the inner packages' tests compiled.
    runs-on: ubuntu-latest
    container: python:3.11-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
      - run: make test

  system:
    # Real clients, real processes, a real browser.
    runs-on: ubuntu-latest
    container: python:3.11-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
      - run: make system

  builds:
    # macOS has no epoll: there the fallback endpoint, over Twisted's own reactor, is what is tried.
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
        python: ["3.11", "3.12", "3.13", "3.14"]
        compile: ["0", "1"]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    env:
      MINIREDIS_COMPILE: ${{ matrix.compile }}
      PIP_CONSTRAINT: ${{ github.workspace }}/tests/constraints.txt
      PIP_BUILD_CONSTRAINT: ${{ github.workspace }}/tests/constraints.txt
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: ${{ matrix.python }}
      - run: python tests/requirements.py test > requirements.txt
      - run: python -m pip install . -r requirements.txt
      - run: python -P -m pytest --ignore=tests/docs --ignore=tests/oracle --ignore=tests/system

  docs:
    runs-on: ubuntu-latest
    container: python:3.11-bookworm
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
      - run: make docs

  dist:
    runs-on: ubuntu-latest
    container: python:3.11-bookworm
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
      - run: make dist
