#!/usr/bin/env bash
# Runs a command in a control group that limits its memory, page cache included,
# and reports its peak memory use on standard error.
#
#   limited.sh BYTES COMMAND...
#
# If no control group can be created, the script prints a warning and runs the command
# anyway. Only the command's own memory options limit it then.
set -euo pipefail
limit=$1
shift

# make_group creates a sibling or child of this process's control group and prints its path.
make_group() {
  local own base
  own=$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)
  if [ -n "$own" ]; then
    base=/sys/fs/cgroup/memory${own%/}
    group=$base/weir-bench-$$
    mkdir "$group" 2>/dev/null && echo "$limit" > "$group/memory.limit_in_bytes" && echo "$group"
    return
  fi
  own=$(sed -n 's/^0:://p' /proc/self/cgroup)
  for base in "/sys/fs/cgroup${own%/}" "/sys/fs/cgroup$(dirname "$own")"; do
    group=${base%/}/weir-bench-$$
    mkdir "$group" 2>/dev/null || continue
    if [ -e "$group/memory.max" ]; then
      echo "$limit" > "$group/memory.max" && echo "$group"
      return
    fi
    rmdir "$group"
  done
}

group=$(make_group || true)
if [ -z "$group" ]; then
  echo "limited.sh: cannot create a control group; running without a limit of $limit bytes" >&2
  exec "$@"
fi
trap 'rmdir "$group" 2>/dev/null || true' EXIT
status=0
# The command runs in the background so that the shell can forward signals to it.
GROUP=$group bash -c 'echo $$ > "$GROUP/cgroup.procs"; exec "$@"' - "$@" &
child=$!
trap 'kill "$child" 2>/dev/null' TERM INT
wait "$child" || status=$?
wait "$child" 2>/dev/null || true # a signal ends the first wait
for peak in memory.max_usage_in_bytes memory.peak; do
  [ ! -e "$group/$peak" ] || echo "limited.sh: limit $limit, peak $(cat "$group/$peak") bytes with page cache" >&2
done
if grep -qs 'oom_kill [1-9]' "$group"/memory.oom_control "$group"/memory.events; then
  echo "limited.sh: the system killed the process for lack of memory" >&2
fi
exit $status
