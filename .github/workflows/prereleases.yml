name: Pre-releases of dependencies

on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  fast-tests:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # The tests install Debian 12's packages for PostgreSQL 15, which requires root.
    container:
      image: python:3.15-bookworm
      # --init reaps the children of killed workers. The test servers share /dev/shm.
      options: --init --shm-size=2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # some tests read earlier releases from the history
          persist-credentials: false
      - name: Install PostgreSQL
        run: |
          apt-get update -qq
          apt-get install -qq -y --no-install-recommends postgresql-15
        env:
          DEBIAN_FRONTEND: noninteractive
      - run: make test-prereleases
