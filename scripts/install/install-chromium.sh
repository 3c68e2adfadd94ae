#!/usr/bin/env bash
# Unpacks Debian's headless Chromium, and those of its dependencies that this machine lacks, into DIR (default: .tools/chromium),
# for the tests of pages. Installs nothing on the machine. Prints the directory of the program.
# usage: scripts/install/install-chromium.sh [DIR]
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
dir=$(realpath -m "${1:-"$root/.tools/chromium"}")
fail() { echo "install-chromium: $*. Install Chromium yourself, and name it in CHROMIUM_BIN." >&2; exit 1; }
. "$root/scripts/install/debian.sh"
if [ ! -x "$dir/bin/chromium-headless-shell" ]; then
  echo "install-chromium: fetching Chromium" >&2
  debian_complete "$dir" chromium-headless-shell chromium-common fonts-dejavu-core
  mkdir -p "$dir/bin"
  cat >"$dir/fonts.conf" <<'FONTS'
<fontconfig>
  <dir prefix="relative">usr/share/fonts</dir>
  <cachedir prefix="xdg">fontconfig</cachedir>
  <alias><family>monospace</family><prefer><family>DejaVu Sans Mono</family></prefer></alias>
</fontconfig>
FONTS
  cat >"$dir/bin/new" <<'PROGRAM'
#!/bin/sh
dir=$(dirname "$(dirname "$0")")
for libraries in "$dir"/lib/*-linux-* "$dir"/usr/lib/*-linux-* "$dir"/usr/lib/*-linux-*/pulseaudio; do
  export LD_LIBRARY_PATH="$libraries${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
done
FONTCONFIG_FILE="$dir/fonts.conf" exec "$dir/usr/lib/chromium/chromium-headless-shell" "$@"
PROGRAM
  chmod +x "$dir/bin/new"
  "$dir/bin/new" --version >/dev/null || fail "the chromium in Debian's package does not run on this machine"
  mv "$dir/bin/new" "$dir/bin/chromium-headless-shell"
fi
echo "$dir/bin"
