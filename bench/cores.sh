# The measurement "compare.sh cores", which sources this file. It runs each job on 1, 2, 4 and more cores, up to CORES
# (default: all), in PAIRS rounds (default 3). A run has one subtask per core, state in memory and incremental
# checkpoints. GOMAXPROCS limits the job, but neither its system calls nor the broker.
#
# totals needs only Go, and generates RECORDS_PER_CORE records for each core (default 50 million). events reads the same
# RECORDS events in each run (default 6 million); raise that number if the fastest run takes under 20 s. Its topic has 48
# partitions, so more subtasks than that read no faster. A broker on this machine competes with the larger runs for
# their cores, so set KAFKA to a broker elsewhere if you can.

compare_cores() { # [JOB ...]
  local job events=${RECORDS:-6000000}
  local cores=${CORES:-$(nproc 2> /dev/null || getconf _NPROCESSORS_ONLN)}
  local flags=(-scale -p "$cores" -rounds "${PAIRS:-3}" -backend heap)
  [ $# -gt 0 ] || set -- totals events
  for job; do
    [[ $job == @(totals|events) ]] || { echo "unknown job $job; use totals or events" >&2; exit 2; }
  done
  for job; do
    printf '\n%s\n\n' "$job"
    if [ "$job" = totals ]; then
      build orders
      "$bin/orders" -job totals -records "${RECORDS_PER_CORE:-50000000}" "${flags[@]}"
    else
      build events
      start_broker
      "$bin/events" -load -n "$events" -servers "$KAFKA" >&2
      "$bin/events" -n "$events" -servers "$KAFKA" "${flags[@]}"
    fi
  done
}
