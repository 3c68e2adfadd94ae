#!/bin/sh
# Prints the flags with which bin/quorate starts Node for a member. src/platform/process/engine-flags.ts has their reasons.
# The arguments are the flags of the member.
case $0 in */*) program=${0%/*} ;; *) program=. ;; esac
program=$program/../dist/program/engine-flags.js
# Without a build, bin/quorate says what to do.
[ -e "$program" ] || exit 0
options=${NODE_OPTIONS-}
# These are for the member. The second doubles the time that Node 20 needs to start.
unset NODE_OPTIONS NODE_EXTRA_CA_CERTS
exec "${QUORATE_NODE:-node}" "$program" "$options" "$@"
