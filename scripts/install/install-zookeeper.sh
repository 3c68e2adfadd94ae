#!/usr/bin/env bash
# Fetches the jars of ZooKeeper with Maven into .tools/zookeeper-VERSION, and prints that directory.
# usage: scripts/install/install-zookeeper.sh VERSION
set -euo pipefail
[[ ${1:-} =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || { echo "usage: $0 VERSION, such as 3.9.6" >&2; exit 2; }
root=$(cd "$(dirname "$0")/../.." && pwd)
dir=$root/.tools/zookeeper-$1
fail() { echo "install-zookeeper: $*." >&2; exit 1; }
. "$root/scripts/install/maven.sh"

# The server needs the last two libraries, but its package does not bring them along.
maven_fetch "$dir" "org.apache.zookeeper:zookeeper:$1" org.xerial.snappy:snappy-java:1.1.10.5 io.dropwizard.metrics:metrics-core:4.1.12.1
echo "$dir"
