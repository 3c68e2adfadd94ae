#!/usr/bin/env bash
# Publishes the files of npm-pack.sh to the registry PUBLISH_NPM. Without NPM_TOKEN, npm logs in with the identity of the workflow.
# usage: scripts/publish/npm-publish.sh DIRECTORY
set -euo pipefail
packed=$(realpath -m "${1:?usage: $0 DIRECTORY}")
# shellcheck source=scripts/publish/common.sh
. "$(dirname "$0")/common.sh"
. scripts/publish/targets.sh
need_npm_target

files=("$packed/quorate-$version.tgz" "$packed/quorate-client-$version.tgz")
registry=${PUBLISH_NPM%/}/
for file in "${files[@]}"; do
  [ -f "$file" ] || fail "$file is missing. Run scripts/publish/npm-pack.sh first."
done

# npm reads no .npmrc of the project, the user or the machine. It replaces the name of the token by its value.
cd "$work"
touch user.npmrc global.npmrc
[ -z "${NPM_TOKEN-}" ] || echo "//${registry#*://}:_authToken=\${NPM_TOKEN}" >user.npmrc
settings=(--registry "$registry" --prefix "$work" --userconfig user.npmrc --globalconfig global.npmrc --cache cache
  --no-update-notifier)

options=(--access public "--provenance=${NPM_PROVENANCE:-true}" --loglevel=warn)
# `npm install` must not choose a prerelease.
[[ $version != *-* ]] || options+=(--tag next)

# publish FILE: its caller tests the result, so `set -e` has no effect in this function.
publish() {
  local name found
  name=$(tar -xzOf "$1" package/package.json | node -p 'JSON.parse(fs.readFileSync(0, "utf8")).name') ||
    fail "$1 is not a package. Run scripts/publish/npm-pack.sh again."
  if found=$(npm view "${settings[@]}" "$name@$version" gitHead 2>error); then
    expect_this_commit "$name@$version" "$found"
    say "$name@$version is already published"
  elif grep -q 'code E404' error; then
    npm publish "${settings[@]}" "${options[@]}" "$1" ||
      fail "cannot publish $name@$version. NPM_TOKEN or a trusted publisher must allow it, and provenance needs the workflow of" \
        "a public repository. Correct the cause, and run this step again. If the name belongs to another project, set NPM_NAME" \
        "or NPM_CLIENT_NAME, and run all jobs again."
  else
    cat error >&2
    fail "cannot find out whether $registry has $name@$version. Check PUBLISH_NPM and NPM_TOKEN, and run this step again."
  fi
}

# The packages do not depend on each other. Each has a subshell, so that its failure does not stop the other.
status=0
for file in "${files[@]}"; do
  (publish "$file") || status=1
done
exit $status
