# The comparison "compare.sh events", which sources this file. Flink and each backend of Weir alternate PAIRS times
# (default 3), and the table has every run. RECORDS is the number of events. FORMAT is json (the default) or
# protobuf. With CODEC=library, Weir handles Protobuf without the methods that vtprotobuf generates.

compare_events() { # [BACKEND ...]
  local n=${RECORDS:-6000000} backend flink weir before
  local input=(-n "$n" -format "${FORMAT:-json}" -codec "${CODEC:-vtprotobuf}")
  [ $# -gt 0 ] || set -- heap lsm
  build events
  start_broker
  "$bin/events" -load "${input[@]}" -servers "$KAFKA"
  printf '| backend | Flink M/s | Weir M/s | ratio | Weir peak resident MB | CPU µs/event: Flink, Weir, its broker |\n|---|---|---|---|---|---|\n'
  for _ in $(seq "${PAIRS:-3}"); do
    mkdir "$bin/flink"
    flink=$(HEAP="${HEAP:--Xms5g -Xmx5g} -Djava.io.tmpdir=$bin/flink" ./peers/flink/run.sh events "$n" "$KAFKA" hashmap 2>"$bin/log") || { cat "$bin/log" >&2; return 1; }
    rm -rf "$bin/flink"
    for backend; do
      before=$(broker_ms)
      weir=$("$bin/events" "${input[@]}" -servers "$KAFKA" -backend "$backend")
      [[ $weir == *"rows=$(anchor rows <<< "$flink") sum=$(anchor sum <<< "$flink") "* ]] || { echo "the results differ: Flink $flink, Weir $weir" >&2; return 1; }
      awk -v b="$backend" -v f="$(anchor rate <<< "$flink")" -v w="$(anchor rate <<< "$weir")" -v rss="$(anchor rss <<< "$weir")" \
        -v fc="$(anchor cpu <<< "$flink")" -v wc="$(anchor cpu <<< "$weir")" -v bc="$((($(broker_ms) - before) * 1000000 / n))" \
        'BEGIN { printf "| %s | %.3f | %.3f | %.2f× | %d | %.1f, %.1f, %.1f |\n", b, f/1e6, w/1e6, w/f, rss, fc/1e3, wc/1e3, bc/1e3 }'
    done
  done
}
