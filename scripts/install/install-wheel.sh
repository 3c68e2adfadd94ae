#!/usr/bin/env bash
# Installs a Python package into an environment in .tools/, and prints the directory of that environment's python3.
# Further arguments go to pip. They pin dependencies, or let pip build a package that has no wheel.
# usage: scripts/install/install-wheel.sh PACKAGE VERSION [ARGUMENT...]
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
package=${1:?usage: $0 PACKAGE VERSION}
version=${2:?usage: $0 PACKAGE VERSION}
shift 2
dir=$root/.tools/$package-$version
fail() { echo "install-wheel: $*" >&2; exit 1; }
if [ ! -e "$dir/complete" ] || [ "$(cat "$dir/complete")" != "$*" ]; then
  echo "install-wheel: fetching $package $version" >&2
  python3 -m venv --clear --without-pip "$dir" >&2 || fail "cannot create an environment with python3"
  python3 -m pip --python "$dir/bin/python3" install --quiet --disable-pip-version-check --only-binary :all: "$package==$version" "$@" >&2 ||
    fail "cannot install $package $version"
  echo "$*" >"$dir/complete"
fi
echo "$dir/bin"
