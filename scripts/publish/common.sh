# shellcheck shell=bash
# Every script of this folder sources this file first. It checks the tag, and sets `version`, `commit`, and `work`, which is a
# temporary folder. The current folder is then the root of the clone.

say() { echo "publish: $*" >&2; }
fail() {
  say "$@"
  exit 1
}

# need NAME WHAT: fails if the variable NAME is empty.
need() { [ -n "${!1-}" ] || fail "$1 is not set. Set it to $2 (scripts/publish/README.md)."; }

# expect_version FILE PATTERN: the group in PATTERN matches the version in FILE.
expect_version() {
  local found
  found=$(sed -nE "s/$2/\\1/p" "$1")
  [ "$found" = "$version" ] || fail "the tag is v$version, but $1 has the version \"$found\". Correct one of them, and tag again."
}

# expect_this_commit NAME COMMIT: fails if NAME, which a registry already has, was made from another commit.
expect_this_commit() {
  [ "$2" = "$commit" ] ||
    fail "the registry has $1 from the commit \"$2\", not from $commit. A version is never replaced, so release a new one."
}

cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit 1

need GITHUB_REF_NAME "the tag of the release"
[[ $GITHUB_REF_NAME =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]] ||
  fail "\"$GITHUB_REF_NAME\" is not the tag of a release. Use a tag such as v1.2.3 or v1.2.3-rc.1."
version=${GITHUB_REF_NAME#v}
expect_version package.json '^  "version": "(.*)",$'
expect_version src/platform/version.ts '^export const QUORATE_VERSION = "(.*)";$'
expect_version packaging/helm/quorate/Chart.yaml '^version: (.*)$'
expect_version packaging/helm/quorate/Chart.yaml '^appVersion: (.*)$'
expect_version Dockerfile '.*org\.opencontainers\.image\.version="([^"]*)".*'

commit=$(git rev-parse HEAD)
[ "$(git rev-parse --quiet --verify "refs/tags/v$version^{commit}")" = "$commit" ] ||
  fail "the current commit does not have the tag v$version. Check out that tag."
git diff --quiet HEAD || fail "the files differ from the tag v$version. Publish from a fresh clone."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
