#!/usr/bin/env bash
# Unpacks Patroni, PostgreSQL and the Python that they need from Debian's packages into DIR (default: .tools/patroni), for
# `node scripts/test/patroni.mjs`. Installs nothing on the machine, and does not change its package sources. Prints DIR.
# usage: scripts/install/install-patroni.sh [DIR]
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
dir=${1:-"$root/.tools/patroni"}
fail() { echo "install-patroni: $*" >&2; exit 1; }
. "$root/scripts/install/debian.sh"

python=(python3.11-minimal libpython3.11-minimal libpython3.11-stdlib)
modules=(cdiff click dateutil dnspython etcd idna prettytable psutil psycopg2 six urllib3 wcwidth yaml)
libraries=(libexpat1 libgssapi-krb5-2 libicu72 libk5crypto3 libkrb5-3 libkrb5support0 libldap-2.5-0 libpq5 libsasl2-2 libssl3 libxml2)

runs() {
  local LD_LIBRARY_PATH
  LD_LIBRARY_PATH=$(echo "$dir"/usr/lib/*-linux-gnu)
  export LD_LIBRARY_PATH
  "$dir/usr/lib/postgresql/15/bin/postgres" --version &&
    PYTHONPATH="$dir/usr/lib/python3/dist-packages" "$dir/usr/bin/python3.11" -c "import patroni.dcs.etcd3, psycopg2"
}

if ! runs >/dev/null 2>&1; then
  debian_unpack "$dir" bookworm patroni postgresql-15 postgresql-client-15 "${python[@]}" "${modules[@]/#/python3-}" "${libraries[@]}"
  runs >/dev/null || fail "the programs in Debian's packages do not run on this machine"
fi
echo "$dir"
