#!/usr/bin/env bash
# Installs an npm package with its dependencies into .tools/NAME-VERSION, and prints the directory of its programs.
# usage: scripts/install/install-npm.sh NAME VERSION
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
version=${2:?usage: $0 NAME VERSION}
name=$1
dir=$root/.tools/$name-$version
if [ ! -e "$dir" ]; then
  echo "install-npm: fetching $name@$version" >&2
  mkdir -p "$root/.tools"
  work=$(mktemp -d "$dir.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  mkdir "$work/new"
  if ! (cd "$work/new" && echo '{}' >package.json && npm install --ignore-scripts --no-audit --no-fund --loglevel=error "$name@$version" >&2); then
    echo "install-npm: cannot download $name@$version. Check npm's access to its registry." >&2
    exit 1
  fi
  mv "$work/new" "$dir"
fi
echo "$dir/node_modules/.bin"
