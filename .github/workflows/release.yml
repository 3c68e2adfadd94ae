# scripts/publish/README.md lists the variables that switch the jobs on.
# A job that installs npm packages on its runner has no secret and no right to publish.
name: release
on:
  push:
    tags: ["v*"]
permissions: {}
concurrency: release-${{ github.ref }}
env:
  PUBLISH_NPM: ${{ vars.PUBLISH_NPM }}
  PUBLISH_IMAGE: ${{ vars.PUBLISH_IMAGE }}
  PUBLISH_CHART: ${{ vars.PUBLISH_CHART }}
  PUBLISH_SITE: ${{ vars.PUBLISH_SITE }}
  NPM_NAME: ${{ vars.NPM_NAME }}
  NPM_CLIENT_NAME: ${{ vars.NPM_CLIENT_NAME }}
  NPM_PROVENANCE: ${{ vars.NPM_PROVENANCE }}
jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: "24"
      - run: scripts/publish/check.sh
      - run: npm test
      - run: npm run release
      - uses: actions/upload-artifact@v4
        with:
          name: files
          path: |
            release/quorate-*-linux-*
            release/quorate_*.deb
          if-no-files-found: error
          overwrite: true
      - run: scripts/publish/npm-pack.sh "$RUNNER_TEMP/npm"
        if: vars.PUBLISH_NPM != ''
      - uses: actions/upload-artifact@v4
        if: vars.PUBLISH_NPM != ''
        with:
          name: npm
          path: ${{ runner.temp }}/npm
          if-no-files-found: error
          overwrite: true

  draft:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          name: files
          path: release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file CHANGELOG.md release/*
        env:
          GH_TOKEN: ${{ github.token }}

  npm:
    if: vars.PUBLISH_NPM != ''
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: read
      # For provenance, and for the login of a trusted publisher.
      id-token: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: "24"
      - uses: actions/download-artifact@v5
        with:
          name: npm
          path: ${{ runner.temp }}/npm
      - run: scripts/publish/npm-publish.sh "$RUNNER_TEMP/npm"
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}

  image:
    if: vars.PUBLISH_IMAGE != ''
    needs: build
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: scripts/publish/image.sh
        env:
          IMAGE_USERNAME: ${{ vars.IMAGE_USERNAME }}
          IMAGE_PASSWORD: ${{ secrets.IMAGE_PASSWORD }}

  image-list:
    if: vars.PUBLISH_IMAGE != ''
    needs: image
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: scripts/publish/image-list.sh
        env:
          IMAGE_USERNAME: ${{ vars.IMAGE_USERNAME }}
          IMAGE_PASSWORD: ${{ secrets.IMAGE_PASSWORD }}

  chart:
    if: vars.PUBLISH_CHART != ''
    needs: image-list
    # This runner has Helm.
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: scripts/publish/chart.sh
        env:
          CHART_USERNAME: ${{ vars.CHART_USERNAME }}
          CHART_PASSWORD: ${{ secrets.CHART_PASSWORD }}

  site:
    # A prerelease does not replace the manual.
    if: vars.PUBLISH_SITE == 'true' && !contains(github.ref_name, '-')
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: "24"
      - uses: actions/configure-pages@v5
        id: pages
      - run: npm run docs -- --build "$RUNNER_TEMP/site" --base "$BASE_PATH/"
        env:
          # It is empty for a site with its own domain.
          BASE_PATH: ${{ steps.pages.outputs.base_path }}
      - uses: actions/upload-pages-artifact@v4
        with:
          path: ${{ runner.temp }}/site

  pages:
    if: vars.PUBLISH_SITE == 'true'
    needs: site
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/deploy-pages@v4
        id: deployment
