# Computes the sizes of the heap for a member whose settings name no limit, which saves the start of a second Node. The
# rules are those of `memoryOfMachine` and `sizeFlags` in src/platform/process, and a test compares the results.
# shellcheck shell=sh

# apply_limits FOLDER GROUP FILE: lowers `bytes` to the limits of a control group and its ancestors.
apply_limits() {
  group=${2%/}
  while :; do
    limit=
    [ ! -r "$1$group/$3" ] || read -r limit <"$1$group/$3"
    # A number of 19 digits means no limit, and may be too large for the shell.
    case $limit in '' | 0 | *[!0-9]* | ???????????????????*) ;; *) bytes=$((limit < bytes ? limit : bytes)) ;; esac
    case $group in */*) group=${group%/*} ;; *) return ;; esac
  done
}

# print_heap_sizes ROOT: reads ROOT/proc and ROOT/sys. Fails if they do not have the size of the memory.
print_heap_sizes() {
  [ -r "$1/proc/meminfo" ] && read -r field kib _ <"$1/proc/meminfo" && [ "$field" = MemTotal: ] || return 1
  bytes=$((kib * 1024))
  [ ! -r "$1/proc/self/cgroup" ] || while IFS=: read -r id controllers own; do
    case $id,$controllers, in
      0,,) for file in memory.max memory.high; do apply_limits "$1/sys/fs/cgroup" "$own" "$file"; done ;;
      *,memory,*) apply_limits "$1/sys/fs/cgroup/memory" "$own" memory.limit_in_bytes ;;
    esac
  done <"$1/proc/self/cgroup"

  mib=$((bytes >> 20)) young=8
  while [ "$young" -gt 1 ] && [ $((young * (mib < 512 ? 64 : 32))) -gt "$mib" ]; do young=$((young / 2)); done
  echo "--max-semi-space-size=$young --max-old-space-size=$((mib < 4096 ? mib / 2 : mib < 8192 ? 2048 : mib / 4))"
}
