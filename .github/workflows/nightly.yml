# Runs the whole matrix, and measures coverage. This workflow has not yet run on a hosted service.
# `make night` needs a machine of its own, because a hosted job ends after six hours.
name: nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        target: [test-full, coverage]
    container:
      image: debian:12
      options: --init --privileged # The tests create network and mount namespaces.
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git make
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The tests read and build past releases.
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - run: make ${{ matrix.target }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: ${{ matrix.target }}-logs
          path: build/test-logs
