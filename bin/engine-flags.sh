#!/bin/sh
# Prints the flags of Node for a member. src/platform/process/engine-flags.ts has their reasons.
#
# usage: engine-flags.sh [--sizes] [FLAG-OF-THE-MEMBER...]
#   --sizes  prints only the sizes of the heap, for bin/quorate, whose program sets the other flags itself
case $0 in */*) folder=${0%/*} ;; *) folder=. ;; esac
program=$folder/../dist/program/engine-flags.js
# Without a build, bin/quorate says what to do.
[ -e "$program" ] || exit 0
options=${NODE_OPTIONS-}

if [ "${1-}" = --sizes ] && [ -z "${ETCD_MEMORY_LIMIT-}${ETCD_CONFIG_FILE-}" ]; then
  case "$options $*" in
    *-memory-limit* | *-config-file* | *old[-_]space[-_]size*) ;;
    *) . "$folder/heap-sizes.sh" && print_heap_sizes "" && exit ;;
  esac
fi

# These are for the member. The second doubles the time that Node 20 needs to start.
unset NODE_OPTIONS NODE_EXTRA_CA_CERTS
exec "${QUORATE_NODE:-node}" "$program" "$options" "$@"
