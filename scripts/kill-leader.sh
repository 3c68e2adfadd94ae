#!/usr/bin/env bash
# Kills the leader of the cluster on this machine, which runs locally or in containers. See --help.
set -euo pipefail
root=$(cd "$(dirname "$(readlink -f "$0")")/.." && pwd)
node -e 'import(process.argv[1]).then(({ ensure }) => ensure())' "$root/scripts/ensure.mjs" >&2
exec node "$root/dist/scripts/cluster/kill-leader.js" "$@"
