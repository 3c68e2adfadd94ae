#!/usr/bin/env bash
# Unpacks the etcd 3.4 of Debian 12 into .tools/etcd-3.4, and prints the directory of its program.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
dir=$root/.tools/etcd-3.4
fail() { echo "install-old-etcd: $*. Name an etcd 3.4 with OLD_ETCD_BIN." >&2; exit 1; }
. "$root/scripts/install/debian.sh"
if [ ! -d "$dir" ]; then
  echo "install-old-etcd: fetching etcd-server" >&2
  debian_unpack "$dir.new" bookworm etcd-server
  mv "$dir.new" "$dir"
fi
echo "$dir/usr/bin"
