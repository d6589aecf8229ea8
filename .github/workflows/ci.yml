name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    # .ci/run installs Debian 12's extensions for PostgreSQL 15, which requires root.
    container:
      image: python:3.15-bookworm
      # --init reaps the children of killed workers. The test servers share /dev/shm.
      options: --init --shm-size=2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests read earlier releases from the history
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - name: Install micromamba, which downloads actionlint
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install PostgreSQL
        run: |
          apt-get update -qq
          apt-get install -qq -y --no-install-recommends postgresql-15
        env:
          DEBIAN_FRONTEND: noninteractive
      - run: .ci/run

  smoke:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: python -m pip install build
      - run: python -m build --outdir build/dist/packages
      - run: python -m tests.harness.smoke build/dist/packages

  # uv's Python is built for an old glibc, so it can lack names that other builds for Linux have.
  smoke-uv:
    runs-on: ubuntu-latest # x86-64
    timeout-minutes: 15
    env:
      UV_PYTHON: "3.15"
      UV_PYTHON_PREFERENCE: only-managed # never the runner's own Python
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: astral-sh/setup-uv@v7
      - run: uv build --wheel --out-dir build/smoke
      - run: uv run --no-project python -m tests.harness.smoke build/smoke
