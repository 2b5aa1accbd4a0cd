# The comparison "compare.sh production", which sources this file. Weir and its baseline alternate
# PAIRS times (default 3), and the table has the pair with the median ratio.
#
# Where state is steady, Flink reads enough records for more than 20 s on two cores. A first run
# of Weir on the same records checks the sum, if the job has one, and gives the number of records that
# Weir needs for DURATION seconds (default 23). In index and the Kafka jobs both read the same records.
#
# Flink has object reuse and a fixed, pre-touched heap. The operators on timely dataflow are Rust with plain hash maps
# and no checkpoints. The rates of the Kafka jobs cover the whole run, including the last commit, and the other rates
# exclude its first third.
#
# The CPU time of Flink's jobs on orders also excludes the first third, in which Java compiles them. Weir's includes it.
#
# The limit is the ratio that an engine without any cost would have: the rate of Weir's generator of orders alone, which
# runs after each pair, against the baseline's rate.

# baseline, records, keys
production_workload() { # JOB
  case $1 in
    totals)        echo Flink 20000000 100000 ;;
    reduce)        echo Flink 10000000 100000 ;;
    join)          echo Flink 8000000 100000 ;;
    sessions)      echo Flink 7000000 100000 ;;
    buffer)        echo Flink 18600000 10000 ;; # A window fires just before the warm-up ends.
    pattern)       echo Flink 5000000 100000 ;;
    index)         echo Flink 5000000 10000 ;;
    profile)       echo Flink 50000000 100000 ;;
    bigmap)        echo Flink 36000000 4000000 ;;
    kafka-read | kafka-window) echo Flink "$(workload "$1")" ;;
    tumbling)      echo timely 200000000 1000000 ;;
    tumbling-1000) echo timely 400000000 1000 ;;
    *) echo "unknown job $1" >&2; exit 2 ;;
  esac
}

# run_baseline and run_weir print a line with rate=N. That of Weir also has rss=MEGABYTES.
run_baseline() { # JOB RECORDS KEYS
  local heap=5g arguments=("orders-$1" "$2" "$3" hashmap)
  case $1 in
    tumbling*)        ./peers/timely/run.sh tumbling "$2" "$3" 2; return ;;
    profile | bigmap) arguments=("$@" 5000) ;;
    kafka-*)          heap=2g arguments=("$@" 2 "$KAFKA") ;;
  esac
  mkdir "$bin/flink"
  HEAP="${HEAP:--Xms$heap -Xmx$heap} -Djava.io.tmpdir=$bin/flink" ./peers/flink/run.sh "${arguments[@]}" 2>"$bin/log" || { cat "$bin/log" >&2; return 1; }
  rm -rf "$bin/flink"
}

run_weir() { # JOB RECORDS KEYS
  local flags result
  case $1 in
    tumbling* | profile | bigmap) flags=(-checkpoint-interval 5s) ;;
    kafka-*)                      flags=(-bootstrap-servers "$KAFKA") ;;
    *) "$bin/orders" -job "$1" -records "$2" -keys "$3" -backend heap; return ;;
  esac
  result=$("$bin/rate" -job "${1%-1000}" -records "$2" -keys "$3" -parallelism 2 "${flags[@]}" -json | tail -1) || return
  echo "rss=$(($(json peak_rss_bytes <<< "$result") >> 20)) rate=$(json records_per_second <<< "$result")"
}

# generator_rate prints the rate of a job's generator alone, or 0 if the job does not read orders.
generator_rate() { # JOB KEYS
  [[ $1 != @(tumbling*|profile|bigmap|kafka-*) ]] || { echo 0; return; }
  "$bin/orders" -job generator -records 30000000 -keys "$2" -backend heap | anchor rate
}

production_row() { # JOB
  local name n k first records baseline weir began middle sums=–
  read -r name n k < <(production_workload "$1")
  [[ $1 != kafka-* ]] || start_kafka "$n" "$k"
  first=$(run_weir "$1" "$n" "$k") records=$n
  [[ $1 == @(index|kafka-*) ]] || records=$(anchor rate <<< "$first" | awk -v s="${DURATION:-23}" '{ printf "%.0f", 2 * int($1 * s / 2) }')
  for _ in $(seq "${PAIRS:-3}"); do
    began=$SECONDS
    baseline=$(run_baseline "$1" "$n" "$k")
    middle=$SECONDS
    weir=$(run_weir "$1" "$records" "$k")
    [[ $first != *sum=* ]] || sums=$(compare_sums "$1" "$n" "$k" "$baseline" "$first") || { echo "$1: $sums" >&2; return 1; }
    echo "$(anchor rate <<< "$baseline") $(anchor rate <<< "$weir") $(anchor rss <<< "$weir") $((middle - began)) $((SECONDS - middle))" \
      "$(generator_rate "$1" "$k") $(cpu_times "$baseline" "$weir")"
  done > "$bin/pairs"
  awk '{ print $2 / $1, $0 }' "$bin/pairs" | LC_ALL=C sort -g | awk -v j="$1" -v k="$k" -v b="$name" -v s="$sums" '
    { pair[NR] = $0 }
    END {
      split(pair[int((NR + 1) / 2)], m)
      limit = m[7] ? sprintf("%.1f×", m[7] / m[2]) : "–"
      printf "| %s | %d | %s | %.2f | %.2f | %.2f× | %.2f to %.2f | %s | %d | %d / %d | %s | %s |\n",
        j, k, b, m[2]/1e6, m[3]/1e6, m[1], pair[1], pair[NR], limit, m[4], m[5], m[6], m[8], s
    }'
}

compare_production() { # [JOB ...]
  local job
  [ $# -gt 0 ] || set -- totals reduce join sessions buffer pattern index profile bigmap tumbling tumbling-1000 kafka-read kafka-window
  build orders
  printf '| job | keys | baseline | baseline M/s | Weir M/s | ratio | range | limit | Weir peak resident MB | seconds | CPU µs/record | sum |\n'
  printf '|---|---|---|---|---|---|---|---|---|---|---|---|\n'
  for job; do production_row "$job"; done
}
