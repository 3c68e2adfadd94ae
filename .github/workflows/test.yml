name: test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  quick:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
        node: ["20.19", "22", "24", "26"]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ matrix.node }}
      - run: npm test

  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The tests take their tools from Debian's packages, and create namespaces and control groups.
    container:
      image: node:24-bookworm
      options: --privileged --init --cgroupns=host
    env:
      # In version 2, only the root group can have both processes and groups with limits.
      QUORATE_CGROUP: /sys/fs/cgroup
      # The checkout belongs to another user than the container's.
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests build the last release.
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      - run: bash .ci/run
