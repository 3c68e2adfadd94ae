#!/usr/bin/env bash
# Fetches the jars of jetcd, the Java client, with Maven into .tools/jetcd-VERSION, and prints that directory.
# usage: scripts/install/install-jetcd.sh VERSION
set -euo pipefail
[[ ${1:-} =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || { echo "usage: $0 VERSION, such as 0.8.7" >&2; exit 2; }
root=$(cd "$(dirname "$0")/../.." && pwd)
dir=$root/.tools/jetcd-$1
fail() { echo "install-jetcd: $*." >&2; exit 1; }
. "$root/scripts/install/maven.sh"

maven_fetch "$dir" "io.etcd:jetcd-core:$1"
echo "$dir"
