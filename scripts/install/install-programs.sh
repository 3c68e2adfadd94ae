#!/usr/bin/env bash
# Unpacks a Debian package into .tools/PACKAGE, and prints a directory for PATH with these of its programs. Installs nothing on
# the machine.
# usage: scripts/install/install-programs.sh PACKAGE PROGRAM...
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
package=${1:?usage: $0 PACKAGE PROGRAM...}
shift
dir=$root/.tools/$package
fail() { echo "install-programs: $*. Install $package yourself." >&2; exit 1; }
. "$root/scripts/install/debian.sh"
if [ ! -d "$dir/programs" ]; then
  echo "install-programs: fetching $package" >&2
  debian_complete "$dir" "$package"
  libraries=$(cd "$dir" && printf '$dir/%s:' lib/*-linux-* usr/lib/*-linux-*{,/"$package"})
  mkdir -p "$dir/new"
  for program in "$@"; do
    file=$(PATH=$dir/bin:$dir/usr/bin:$dir/sbin:$dir/usr/sbin type -P "$program") || fail "$package has no $program"
    printf '#!/bin/sh\ndir=${0%%/*}/..\nLD_LIBRARY_PATH="%s" exec "$dir%s" "$@"\n' "${libraries%:}" "${file#"$dir"}" >"$dir/new/$program"
    chmod +x "$dir/new/$program"
  done
  mv "$dir/new" "$dir/programs"
fi
echo "$dir/programs"
