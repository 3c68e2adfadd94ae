name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
concurrency: nightly
jobs:
  all:
    # CONTRIBUTING.md says what this machine needs.
    runs-on: [self-hosted, linux]
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests build the last release.
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: "24"
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      - run: npm run test:all
      - run: npm run test:release
        if: ${{ !cancelled() }}
      - run: npm run soak -- --minutes 60
        if: ${{ !cancelled() }}
