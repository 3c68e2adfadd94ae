# Prints the path of the Node that built the program, or says what to do and exits with 1. start.sh reads this file in a subshell
# if PATH has no Node that is new enough, as under cron. It uses the variables and functions of bin/quorate.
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

# scripts/build/stamp.mjs has noted the Node that built this clone.
builder=
[ ! -r "$root/dist/node-path" ] || read -r builder <"$root/dist/node-path"
if [ -f "$builder" ]; then
  real=$(readlink -f "$builder")
  if ! is_protected "$builder" || ! is_protected "$real"; then
    echo "quorate: skipped $builder, because another user could replace it" >&2
  elif q_try "$real"; then
    printf '%s\n' "$real"
    exit 0
  fi
fi

echo "quorate: found no $needed on PATH. Install it, or set QUORATE_NODE to its path" >&2
exit 1
