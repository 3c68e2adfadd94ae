#!/usr/bin/env bash
# Fetches the jars of ZooKeeper with Maven into .tools/zookeeper-VERSION, and prints that directory.
# usage: scripts/install/install-zookeeper.sh VERSION
set -euo pipefail
[[ ${1:-} =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || { echo "usage: $0 VERSION, such as 3.9.6" >&2; exit 2; }
dir=$(cd "$(dirname "$0")/../.." && pwd)/.tools/zookeeper-$1
fail() { echo "install-zookeeper: $*." >&2; exit 1; }
dependency() { echo "<dependency><groupId>$1</groupId><artifactId>$2</artifactId><version>$3</version></dependency>"; }
command -v java >/dev/null || fail "ZooKeeper needs Java. Install it"
if [ ! -d "$dir" ]; then
  command -v mvn >/dev/null || fail "install Maven, or put the jars of ZooKeeper $1 into $dir"
  echo "install-zookeeper: fetching ZooKeeper $1" >&2
  mkdir -p "$(dirname "$dir")"
  work=$(mktemp -d "$dir.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  cd "$work"
  # The server needs the last two libraries, but its package does not bring them along.
  cat >pom.xml <<POM
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>quorate</groupId><artifactId>bench</artifactId><version>0</version>
  <dependencies>
    $(dependency org.apache.zookeeper zookeeper "$1")
    $(dependency org.xerial.snappy snappy-java 1.1.10.5)
    $(dependency io.dropwizard.metrics metrics-core 4.1.12.1)
  </dependencies>
</project>
POM
  mvn --batch-mode dependency:copy-dependencies -DoutputDirectory=jars >log 2>&1 || { tail -n 15 log >&2; fail "Maven has failed"; }
  mv jars "$dir"
fi
echo "$dir"
