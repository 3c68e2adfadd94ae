#!/usr/bin/env bash
# Unpacks prometheus and promtool from Debian's package into DIR (default: .tools/prometheus), for the test of the alert
# rules. Installs nothing on the machine, and does not change its package sources. Prints the directory of the programs.
# usage: scripts/install/install-prometheus.sh [DIR]
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
dir=${1:-"$root/.tools/prometheus"}
fail() { echo "install-prometheus: $*. Put prometheus and promtool on PATH yourself." >&2; exit 1; }
. "$root/scripts/install/debian.sh"
if ! { [ -x "$dir/usr/bin/prometheus" ] && [ -x "$dir/usr/bin/promtool" ]; }; then
  debian_unpack "$dir" bookworm prometheus
  "$dir/usr/bin/promtool" --version >/dev/null 2>&1 || fail "the promtool in Debian's package does not run on this machine"
fi
echo "$dir/usr/bin"
