#!/usr/bin/env bash
# Builds etcd, etcdctl and etcdutl of one version into .tools/etcd-VERSION, and prints that directory. The source is etcd's Go
# modules, because a distribution replaces its packages by newer ones. Without Go, it unpacks Debian's into .tools/go.
# usage: scripts/install/install-etcd.sh [VERSION]   (default: the version in etcd-version)
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
version=${1:-$(cat "$root/scripts/install/etcd-version")}
dir=$root/.tools/etcd-$version
fail() { echo "install-etcd: $*. Put etcd, etcdctl and etcdutl $version into $dir yourself." >&2; exit 1; }
. "$root/scripts/install/debian.sh"
[[ $version =~ ^3\.[0-9]+\.[0-9]+$ ]] || { echo "usage: $0 [VERSION], such as 3.7.5" >&2; exit 2; }
if [ ! -d "$dir" ]; then
  echo "install-etcd: building etcd $version, which takes some minutes the first time" >&2
  if ! command -v go >/dev/null; then
    PATH=$root/.tools/go/usr/lib/go-1.24/bin:$PATH
    command -v go >/dev/null || debian_unpack "$root/.tools/go" trixie golang-1.24-go golang-1.24-src
  fi
  mkdir -p "$root/.tools"
  work=$(mktemp -d "$dir.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  cd "$work"
  modules=(go.etcd.io/etcd/{server,etcdctl,etcdutl}/v3)
  { go mod init tools && go get "${modules[@]/%/@v$version}" && go build -mod=mod -trimpath -ldflags=-w -o bin/ "${modules[@]}"; } \
    >log 2>&1 || { tail -n 5 log >&2; fail "cannot build etcd"; }
  mv bin/server bin/etcd
  mv bin "$dir"
fi
echo "$dir"
