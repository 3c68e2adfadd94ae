name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: "24"
      - run: npm test
      - run: npm run release
      # These files exist only if the tag names the version in package.json.
      - run: >-
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file CHANGELOG.md
          release/quorate-"${GITHUB_REF_NAME#v}"-linux-* release/quorate_"${GITHUB_REF_NAME#v}"_*.deb
        env:
          GH_TOKEN: ${{ github.token }}
