#!/usr/bin/env bash
# The suite `release`: makes a release, and tests its files in a minimal Debian without Node. Needs root on Debian, and installs
# debootstrap. QUORATE_RELEASE_NODE names another Node to embed.
# Options go to vitest. QUORATE_DEBIAN_ROOT names a result of debootstrap to use instead of a new one. It is not changed.
set -euo pipefail
cd "$(dirname "$0")/../.."
say() { echo "test-release: $*" >&2; }
fail() { say "$@"; exit 1; }
. scripts/install/debian.sh

grep -qsx ID=debian /etc/os-release || fail "these tests need Debian"
[ "$(id -u)" = 0 ] || fail "these tests need root, for debootstrap and chroot"
unshare --mount mount -t proc proc /proc 2>/dev/null || fail "these tests need mounts in a namespace, which this machine denies"
command -v systemd-analyze >/dev/null || PATH=$(scripts/install/install-programs.sh systemd systemd-analyze):$PATH

work=$(mktemp -d)
jobs=()
end() {
  for job in "${jobs[@]}"; do kill -- "-$job" 2>/dev/null || true; done
  wait
  rm -rf --one-file-system "$work"
}
trap end EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

apt=(apt-get -qq -y -o Acquire::Retries=3 -o APT::Sandbox::User=root)
if ! command -v debootstrap >/dev/null; then
  say "installing debootstrap"
  { "${apt[@]}" update && DEBIAN_FRONTEND=noninteractive "${apt[@]}" install --no-install-recommends debootstrap; } \
    >"$work/log" 2>&1 || { tail -n 20 "$work/log" >&2; fail "cannot install debootstrap"; }
fi

if [ -z "${QUORATE_DEBIAN_ROOT-}" ]; then
  say "making a minimal Debian (debootstrap), and meanwhile the release"
  export QUORATE_DEBIAN_ROOT=$work/debian
  mirror=$(debian_mirror)
  # Its mounts end with its namespace, also if it is interrupted. Node 26 needs libatomic.
  setsid unshare --mount debootstrap --variant=minbase --include=libatomic1 "$(. /etc/os-release && echo "${VERSION_CODENAME:-sid}")" \
    "$QUORATE_DEBIAN_ROOT" "$mirror" >"$work/debootstrap.log" 2>&1 &
  jobs=($!)
fi

node_modules/.bin/vitest run test/release/make.test.ts

export QUORATE_ETCD_PACKAGES=$work/etcd
mkdir "$QUORATE_ETCD_PACKAGES"
download() (cd "$QUORATE_ETCD_PACKAGES" && "${apt[@]}" download etcd-server etcd-client)
{ download || { "${apt[@]}" update && download; }; } >"$work/log" 2>&1 ||
  { tail -n 20 "$work/log" >&2; fail "cannot download the packages of etcd"; }

for job in "${jobs[@]}"; do
  wait "$job" || { tail -n 20 "$work/debootstrap.log" >&2; fail "debootstrap failed"; }
done
jobs=()
mapfile -t files < <(find test/release -name '*.test.ts' ! -name make.test.ts)
node_modules/.bin/vitest run "${files[@]}" "$@"
