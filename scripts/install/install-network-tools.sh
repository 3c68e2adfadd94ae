#!/usr/bin/env bash
# Unpacks ip, tc and nft from Debian's packages into .tools/network, or into the given directory, for `npm run chaos`.
# Prints the directory that belongs on PATH.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
dir=$(realpath -m "${1:-"$root/.tools/network"}")
fail() { echo "install-network-tools: $*. Install iproute2 and nftables yourself." >&2; exit 1; }
. "$root/scripts/install/debian.sh"
debian_unpack "$dir" bookworm iproute2 libbpf1 libbsd0 libcap2 libelf1 libmd0 libmnl0 libxtables12 \
  nftables libedit2 libgmp10 libjansson4 libnftables1 libnftnl11
libraries=$(printf '%s:' "$dir"/lib/*-linux-* "$dir"/usr/lib/*-linux-*)
mkdir -p "$dir/wrappers"
for program in bin/ip sbin/tc usr/sbin/nft; do
  wrapper=$dir/wrappers/${program##*/}
  printf '#!/usr/bin/env bash\nLD_LIBRARY_PATH=%q exec %q "$@"\n' "${libraries%:}" "$dir/$program" >"$wrapper"
  chmod +x "$wrapper"
  "$wrapper" -V >/dev/null 2>&1 || { rm "$wrapper"; fail "Debian's $program does not run on this machine"; }
done
echo "$dir/wrappers"
