# bin/quorate reads this file for members, for commands on their data, and if it has found no Node. It replaces the shell
# with Node, which runs bin/quorate. `q_bin` is the folder of this file.
# shellcheck shell=sh disable=SC2154

# Runs a program or function with the tools of the system, which the caller's PATH may lack.
q_with_tools() (
  export PATH="${PATH:+$PATH:}/usr/bin:/bin"
  "$@"
)

if [ -z "$q_node" ]; then
  q_node=$(q_with_tools . "$q_bin/find-node.sh") || exit 1
fi

# Node needs memory that is writable and executable. Without it, Node ends with a stack trace before it runs a program.
# Perl finds out in 2 ms whether the system gives such memory: 9 and 222 are mmap on x64 and arm64. Only if Perl gets
# none, or if a systemd unit has no Perl, Node is tried, which takes longer.
q_is_jit_denied() (
  perl -e 'exit !grep { syscall($_, 0, 4096, 7, 34, -1, 0) != -1 } 9, 222' 2>/dev/null
  case $? in
    0) return 1 ;;
    127) [ -n "${INVOCATION_ID-}" ] || return 1 ;;
  esac
  ulimit -c 0
  { "$q_node" --always-sparkplug -e 0; } >/dev/null 2>&1
  [ $? -gt 128 ]
)
if q_is_jit_denied; then
  echo "quorate: Node cannot run without writable and executable memory, which this system denies. In the systemd unit," \
    "set MemoryDenyWriteExecute=no. With SELinux, allow execmem" >&2
  exit 1
fi

[ -z "$q_is_brief" ] || exec "$q_node" "$0" "$@"

# Log writes share libuv's thread pool with name lookups, which can take 10 s each, and with the store. libuv runs lookups on
# at most half of the threads. The other eight are enough for all long tasks of a member at a time. The pool size must be
# set in the environment, because Node 20 starts the pool before it runs a program.
export UV_THREADPOOL_SIZE="${UV_THREADPOOL_SIZE:-16}"

# glibc would keep the freed memory of each thread in an arena of its own. The native modules that are written in Rust have
# mimalloc, which would take a huge page of 2 MiB for each of them. Members and commands on their data start no other program.
export MALLOC_ARENA_MAX="${MALLOC_ARENA_MAX:-1}" MIMALLOC_ALLOW_THP="${MIMALLOC_ALLOW_THP:-0}"

export QUORATE_NODE="$q_node"
# shellcheck disable=SC2046 # Each flag is a word.
exec "$q_node" $(q_with_tools "$q_bin/engine-flags.sh" --sizes "$@") "$0" "$@"
