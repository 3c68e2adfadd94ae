# Prints the path of a Node that is new enough, or says what to do and exits with 1. start.sh reads this file in a subshell
# if PATH has no such Node, as under cron. It uses the variables and functions of bin/quorate.
# shellcheck shell=sh disable=SC2154

needed="Node $q_major.$q_minor or newer"
if [ -n "${QUORATE_NODE-}" ]; then
  echo "quorate: QUORATE_NODE is $QUORATE_NODE, which is not $needed. Set it to the path of such a program, or unset it" >&2
  exit 1
fi

root=$(CDPATH='' cd -P -- "$q_bin/.." && pwd)
# shellcheck disable=SC2046 # The third word is the owner.
set -- $(ls -ldL "$root/bin/quorate")
owner=$3
user=$(id -un 2>/dev/null)

# is_protected FILE: whether only root, this user and the owner of Quorate can replace the file. A folder further up may be
# like /tmp, in which users cannot rename each other's files. A group may write if it is root's or the owner's own.
is_protected() {
  path=$1 depth=0
  while :; do
    # shellcheck disable=SC2046 # Mode, links, owner, group.
    set -- $(ls -ldL "${path:-/}" 2>/dev/null)
    case ${3-} in root | "$user" | "$owner") ;; *) return 1 ;; esac
    case $1 in
      d????????t*) [ "$depth" -gt 1 ] || return 1 ;;
      ????????w*) return 1 ;;
      ?????w*) [ "$4" = "$3" ] || [ "$4" = root ] || return 1 ;;
    esac
    [ -n "$path" ] || return 0
    path=${path%/*} depth=$((depth + 1))
  done
}

# The Node that has built this clone (scripts/build/stamp.mjs), and the one beside a global installation of npm.
builder=
[ ! -r "$root/dist/node-path" ] || read -r builder <"$root/dist/node-path"
installer=
case $root in */lib/node_modules/*) installer=${root%%/lib/node_modules/*}/bin/node ;; esac

home=${HOME:-/nonexistent}
data=${XDG_DATA_HOME:-$home/.local/share}
skipped=
for file in "$builder" "$installer" \
  "${NVM_DIR:-$home/.nvm}"/versions/node/*/bin/node "$home"/.config/nvm/versions/node/*/bin/node \
  "${N_PREFIX:-$home/n}"/bin/node \
  "${FNM_DIR:-$data/fnm}"/node-versions/*/installation/bin/node "$home"/.fnm/node-versions/*/installation/bin/node \
  "$home/Library/Application Support"/fnm/node-versions/*/installation/bin/node \
  "${VOLTA_HOME:-$home/.volta}"/tools/image/node/*/bin/node \
  "${ASDF_DATA_DIR:-$home/.asdf}"/installs/nodejs/*/bin/node \
  "${MISE_DATA_DIR:-$data/mise}"/installs/node/*/bin/node \
  "${NODENV_ROOT:-$home/.nodenv}"/versions/*/bin/node \
  "${PNPM_HOME:-$data/pnpm}"/node "$home"/.local/bin/node "$home"/.nix-profile/bin/node \
  /usr/local/bin/node /usr/bin/node /usr/local/n/versions/node/*/bin/node /usr/local/lib/nodejs/*/bin/node \
  /opt/node*/bin/node /opt/homebrew/bin/node /home/linuxbrew/.linuxbrew/bin/node /opt/local/bin/node \
  /snap/node/current/bin/node /run/current-system/sw/bin/node; do
  case $file in /*) [ -f "$file" ] || continue ;; *) continue ;; esac
  real=$(readlink -f "$file")
  if ! is_protected "$file" || ! is_protected "$real"; then
    skipped="${skipped}quorate: skipped $file, because another user could replace it
"
  elif q_try "$real"; then
    printf '%s\n' "$real"
    exit 0
  fi
done

printf '%s' "$skipped" >&2
echo "quorate: found no $needed on PATH or in the usual folders. Install it, or set QUORATE_NODE to its path" >&2
exit 1
