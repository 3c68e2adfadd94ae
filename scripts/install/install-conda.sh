#!/usr/bin/env bash
# Installs packages of conda-forge into .tools/NAME, and prints the directory of their programs. It is for programs that Debian lacks.
# usage: scripts/install/install-conda.sh NAME PACKAGE...
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
name=${1:?usage: $0 NAME PACKAGE...}
shift
dir=$root/.tools/$name
fail() { echo "install-conda: $*. Put the programs of $name on the PATH yourself." >&2; exit 1; }
if [ ! -e "$dir/complete" ]; then
  command -v micromamba >/dev/null || fail "micromamba is missing"
  echo "install-conda: fetching $*" >&2
  rm -rf "$dir"
  micromamba create --quiet --yes --prefix "$dir" --override-channels --channel conda-forge "$@" >&2 || fail "cannot install $*"
  touch "$dir/complete"
fi
echo "$dir/bin"
