# The comparisons "compare.sh streams" and "compare.sh plain", which source this file. Weir and its
# peer alternate PAIRS times (default 3), and the table has the pair with the median ratio.

# median_pair reads lines that begin with a ratio. It prints the least and the largest ratio, and the
# line with the median one.
median_pair() {
  LC_ALL=C sort -g | awk '{ pair[NR] = $0 } END { print pair[1] + 0, pair[NR] + 0, pair[int((NR + 1) / 2)] }'
}

quotient() { awk -v a="$1" -v b="$2" 'BEGIN { print a / b }'; } # DIVIDEND DIVISOR

streams_row() { # SHUFFLE RECORDS KEYS
  local streams weir cold rate
  for _ in $(seq "${PAIRS:-3}"); do
    streams=$(SHUFFLE=$1 ./peers/streams/run.sh kafka-window "$2" "$3" "$KAFKA") || { echo "Kafka Streams failed: $streams" >&2; return 1; }
    weir=$("$bin/rate" -job kafka-window -records "$2" -keys "$3" -parallelism 2 -bootstrap-servers "$KAFKA" -json | tail -1)
    cold=$(head -1 <<< "$streams" | anchor rate) rate=$(anchor rate <<< "$streams")
    echo "$(quotient "$(json records_per_second <<< "$weir")" "$rate") $cold $rate $(json records_per_second <<< "$weir")" \
      "$(anchor cpu <<< "$streams") $(json cpu_us_per_record <<< "$weir") $(json peak_rss_bytes <<< "$weir")"
  done > "$bin/pairs"
  median_pair < "$bin/pairs" | awk -v s="$1" \
    '{ printf "| %s | %.2f | %.2f | %.2f | %.1f× | %.1f to %.1f | %.2f / %.2f | %d |\n", s, $4/1e6, $5/1e6, $6/1e6, $3, $1, $2, $7, $8, $9/1048576 }'
}

compare_streams() { # [SHUFFLE ...]
  local n k shuffle
  [ $# -gt 0 ] || set -- yes no
  for shuffle; do
    [[ $shuffle == @(yes|no) ]] || { echo "unknown argument $shuffle: use yes or no" >&2; exit 2; }
  done
  read -r n k < <(workload kafka-window)
  start_kafka "$n" "$k"
  printf '| repartition topic | Kafka Streams M/s, cold | warm | Weir M/s | ratio to warm | range | CPU µs/record Kafka Streams / Weir | Weir peak resident MB |\n|---|---|---|---|---|---|---|---|\n'
  for shuffle; do streams_row "$shuffle" "$n" "$k"; done
}

# records, keys. Each job reads for several checkpoints, and beyond the point at which its state is steady.
plain_workload() { # JOB
  case $1 in
    totals)                    echo 40000000 100000 ;;
    join | sessions | pattern) echo 20000000 100000 ;;
    buffer)                    echo 24000000 10000 ;;
    index)                     echo 5000000 10000 ;;
    profile)                   echo 150000000 100000 ;;
    tumbling)                  echo 300000000 1000000 ;;
    *) echo "unknown job $1" >&2; return 2 ;;
  esac
}

# plain_weir prints a line like that of bench/peers/plain.
plain_weir() { # JOB RECORDS KEYS
  local result
  [[ $1 == @(profile|tumbling) ]] || { "$bin/orders" -job "$1" -records "$2" -keys "$3" -backend heap; return; }
  result=$("$bin/rate" -job "$1" -records "$2" -keys "$3" -parallelism 2 -checkpoint-interval 5s -sum -json | tail -1) || return
  echo "$1 finished sum=$(json sum <<< "$result") rss=$(($(json peak_rss_bytes <<< "$result") >> 20)) cpu=$(json cpu_us_per_record <<< "$result")"
}

plain_row() { # JOB
  local sizes n k loop weir sums
  sizes=$(plain_workload "$1")
  read -r n k <<< "$sizes"
  n=${RECORDS:-$n} k=${KEYS:-$k}
  for _ in $(seq "${PAIRS:-3}"); do
    loop=$("$bin/plain" -job "$1" -records "$n" -keys "$k")
    weir=$(plain_weir "$1" "$n" "$k")
    sums=$(compare_sums "$1" "$n" "$k" "$loop" "$weir" "the loop") || { echo "$1: $sums" >&2; return 1; }
    echo "$(quotient "$(anchor cpu <<< "$weir")" "$(anchor cpu <<< "$loop")")" \
      "$(anchor cpu <<< "$loop") $(anchor cpu <<< "$weir") $(anchor rss <<< "$loop") $(anchor rss <<< "$weir")"
  done > "$bin/pairs"
  median_pair < "$bin/pairs" | awk -v j="$1" -v n="$n" -v k="$k" -v s="$sums" \
    '{ printf "| %s | %d | %d | %.0f / %.0f | %.2f | %.2f to %.2f | %d / %d | %s |\n", j, n, k, $4*1e3, $5*1e3, $3, $1, $2, $6, $7, s }'
}

compare_plain() { # [JOB ...]
  local job
  [ $# -gt 0 ] || set -- totals join sessions buffer pattern index profile tumbling
  build orders
  build peers/plain
  printf '| job | records | keys | CPU ns/record loop / Weir | ratio | range | peak resident MB loop / Weir | sum |\n|---|---|---|---|---|---|---|---|\n'
  for job; do plain_row "$job"; done
}
