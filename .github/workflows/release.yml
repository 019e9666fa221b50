# A tag vX.Y.Z becomes a release: an sdist, wheels compiled for each platform and Python, a pure wheel for all others.
# PyPI knows this workflow as a trusted publisher, so that no password is stored anywhere.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  sdist:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    env:
      PIP_CONSTRAINT: ${{ github.workspace }}/tests/constraints.txt
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - name: The tag is the version that the package has
        if: github.ref_type == 'tag'
        run: test "v$(python -c 'import miniredis; print(miniredis.__version__)')" = "$GITHUB_REF_NAME"
      - name: The changelog has the version
        if: github.ref_type == 'tag'
        run: grep -qxF "${GITHUB_REF_NAME#v}" CHANGELOG.rst
      - run: python -m pip install build
      - run: python -m build --sdist
      - run: python -m build --wheel
        env:
          MINIREDIS_COMPILE: "0"
      - uses: actions/upload-artifact@v7
        with:
          name: dist-pure
          path: dist/*

  wheels:
    # One wheel for each job: a few minutes.  Linux without glibc gets the pure wheel.
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, macos-15-intel, windows-latest]
        python: [cp314, cp315]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
      - uses: pypa/cibuildwheel@v4.4.0
        env:
          CIBW_BUILD: ${{ matrix.python }}-*
          CIBW_SKIP: "*-musllinux_* *-win32"
          CIBW_ENVIRONMENT: MINIREDIS_COMPILE=1
          # It installs what pyproject.toml requires into an environment of its own.
          CIBW_BUILD_FRONTEND: build
          CIBW_TEST_COMMAND: python {project}/tests/smoke.py "$(command -v miniredis-server)"
          CIBW_TEST_COMMAND_WINDOWS: python {project}/tests/smoke.py miniredis-server
      - uses: actions/upload-artifact@v7
        with:
          name: dist-${{ matrix.os }}-${{ matrix.python }}
          path: wheelhouse/*.whl

  publish:
    needs: [sdist, wheels]
    if: github.ref_type == 'tag'
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment:
      name: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: dist-*
          path: dist
          merge-multiple: true
      - uses: pypa/gh-action-pypi-publish@release/v1
