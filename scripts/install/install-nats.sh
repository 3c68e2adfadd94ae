#!/usr/bin/env bash
# Builds nats-server from its Go module into .tools/nats-VERSION, and prints that directory.
# usage: scripts/install/install-nats.sh VERSION
set -euo pipefail
[[ ${1:-} =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || { echo "usage: $0 VERSION, such as 2.15.3" >&2; exit 2; }
dir=$(cd "$(dirname "$0")/../.." && pwd)/.tools/nats-$1
if [ ! -x "$dir/nats-server" ]; then
  command -v go >/dev/null || { echo "install-nats: install Go, or put nats-server $1 into $dir." >&2; exit 1; }
  echo "install-nats: building NATS $1, which takes some minutes the first time" >&2
  GOBIN=$dir CGO_ENABLED=0 go install -trimpath "github.com/nats-io/nats-server/v2@v$1" >&2
fi
echo "$dir"
