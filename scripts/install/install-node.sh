#!/usr/bin/env bash
# Installs a version of Node for Linux into .tools/node-VERSION, and prints the directory of its program. The npm package has
# the build of nodejs.org, which needs no libraries of this machine, and so can go into the single executable.
# usage: scripts/install/install-node.sh VERSION
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
version=${1:?usage: $0 VERSION}
dir=$root/.tools/node-$version
if [ ! -e "$dir" ]; then
  package=node-$(node -p 'process.platform + "-" + process.arch')@$version
  echo "install-node: fetching $package" >&2
  mkdir -p "$root/.tools"
  work=$(mktemp -d "$dir.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  if ! (cd "$work" && npm pack --loglevel=error "$package" >/dev/null); then
    echo "install-node: cannot download $package. Put Node ${version%%.*} on the PATH yourself." >&2
    exit 1
  fi
  tar -xzf "$work"/*.tgz --no-same-owner -C "$work"
  mv "$work/package" "$dir"
fi
echo "$dir/bin"
