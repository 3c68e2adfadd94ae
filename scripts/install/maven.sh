# For scripts that fetch jars with Maven. Source this file. `fail` must be defined.
# shellcheck shell=bash

# usage: maven_fetch DIR GROUP:ARTIFACT:VERSION...
# Puts the jars and their dependencies into DIR, unless DIR exists.
maven_fetch() (
  dir=$1
  shift
  command -v java >/dev/null || fail "install Java"
  [ ! -d "$dir" ] || return 0
  command -v mvn >/dev/null || fail "install Maven, or put the jars of $* into $dir"
  echo "fetching $1 with Maven" >&2
  mkdir -p "$(dirname "$dir")"
  work=$(mktemp -d "$dir.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  cd "$work" || fail "cannot enter $work"
  {
    echo "<project><modelVersion>4.0.0</modelVersion>"
    echo "<groupId>quorate</groupId><artifactId>tools</artifactId><version>0</version><dependencies>"
    for coordinates; do
      IFS=: read -r group artifact version <<<"$coordinates"
      echo "<dependency><groupId>$group</groupId><artifactId>$artifact</artifactId><version>$version</version></dependency>"
    done
    echo "</dependencies></project>"
  } >pom.xml
  mvn --batch-mode dependency:copy-dependencies -DoutputDirectory=jars >log 2>&1 || { tail -n 15 log >&2; fail "Maven has failed"; }
  # Another process may have fetched the same jars in the meantime.
  [ -d "$dir" ] || mv jars "$dir"
)
