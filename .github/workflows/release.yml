# Builds the files of a release for its tag. This workflow has not yet run on a hosted service.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  dist:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: debian:12 # The oldest release that the packages must run on.
      options: --init
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git make
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - run: tools/check-tag "$GITHUB_REF_NAME"
      - run: make dist
      - uses: actions/upload-artifact@v4
        with:
          name: skylark-${{ github.ref_name }}
          path: build/dist # It also has SHA256SUMS and the list of bundled libraries.
          if-no-files-found: error
