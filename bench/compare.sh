#!/usr/bin/env bash
# Runs each job on Weir and on Apache Flink, back to back on the same machine, and
# prints a table of rates in millions of records per second. For Kafka jobs it also
# prints the CPU time per record, with the broker's share listed separately.
#
#   bench/compare.sh [JOB ...]      default: all synthetic jobs; "kafka" is all
#                                   Kafka jobs, "state" compares lsm with RocksDB
#   bench/compare.sh events [heap] [lsm]
#   bench/compare.sh production [JOB ...]
#   bench/compare.sh orders [JOB ...]
#   bench/compare.sh budget [SHARE ...]
#   bench/compare.sh tables [plain] [mini-batch]
#   bench/compare.sh streams [yes] [no]
#   bench/compare.sh plain [JOB ...]
#   bench/compare.sh live [FLAG ...] [ROW ...]
#   bench/compare.sh downtime [FLAG ...]
#   bench/compare.sh cores [totals] [events]
#   bench/compare.sh release [COMMIT] [JOB ...]
#
# Three groups of the default run have other baselines, and can be named as jobs: "timely"
# compares with timely dataflow and needs cargo, "windows" compares long sliding windows with
# tumbling windows, and "memory" compares the resident memory at two parallelisms.
#
# state runs the keyed job with values of 100 bytes, both processes limited to
# LIMIT bytes (default 4 GiB, the page cache included) by a control group where
# one can be made. STATES are the numbers of keys (default "10000000 80000000":
# 1 and 8 GB), which are written once and then updated with the uniform and the hot
# distribution. The first size also runs with a checkpoint every second. UPDATES is the
# number of updates.
#
# events compares the pipeline of bench/events, and fails unless the results are equal; see events.sh.
#
# production compares jobs with state in memory and with checkpoints; see production.sh.
#
# orders compares lsm with RocksDB on the jobs of bench/orders, and fails unless both
# finish with equal sums. RECORDS and KEYS replace the sizes of every job, and
# TIME_LIMIT is the number of seconds that one run may take (default 900).
#
# budget runs the join of bench/orders on heap, and then on lsm and on RocksDB with each share of its state as
# their memory, in percent (default "200 50 20 10"). It fails unless the sums are equal. RECORDS is the number of
# records. A run on RocksDB ends after TIME_LIMIT seconds (default 60).
#
# tables compares bench/tables with Flink SQL in the given modes (default: both), and fails
# unless the results are equal. KEYS is the number of orders, and RECORDS that of changes.
#
# streams compares kafka-window with Kafka Streams, with (yes) and without (no) a repartition
# topic; see peers.sh. KAFKA_RECORDS is the number of records.
#
# plain compares the CPU time and the memory of jobs with checkpoints with those of the loops of
# bench/peers/plain, and fails unless the sums are equal. RECORDS and KEYS replace the sizes of every job.
#
# live compares the delay and the CPU time of jobs that keep up with a topic; see runtime/live/doc.go for its rows and flags.
# DURATION is the number of seconds that each run is measured (default 60), and PAIRS is 3 by default.
#
# downtime alternates the pauses of bench/runtime/downtime, which gets the flags, with those of Flink on RocksDB. It prints a line
# for each event. KEYS is the number of keys (default 4 million), and PAIRS is 3 by default.
#
# cores compares Weir on one core with Weir on more; see cores.sh.
#
# release compares the working tree with a release or another commit, in about half an hour; see release.sh.
#
# PAIRS is the number of runs of each pair (default 1; the table has every run).
# Needs Go, Java 17 or newer and Maven; the first run downloads the artifacts of
# Flink and, for Kafka jobs, of a broker, which both systems then share (KAFKA:
# HOST:PORT of a running broker; KAFKA_PORT: the port for a new broker, default
# 19392). Rates on a shared machine drift: rely on the ratios, and run the script
# more than once.
set -euo pipefail
cd "$(dirname "$0")"
bin=$(mktemp -d)
broker=
cleanup() {
  [ -z "$broker" ] || ../scripts/kafka/kafka.sh stop "$broker"
  rm -rf "$bin"
}
trap cleanup EXIT

# job, records, keys
workload() {
  case $1 in
    chain)        echo 100000000 1000000 ;;
    keyed)        echo 40000000 1000000 ;;
    keyed-string) echo 20000000 1000000 ;;
    dedupe)       echo 10000000 5000000 ;;
    mapstate)     echo 10000000 100000 ;;
    timers)       echo 10000000 1000000 ;;
    tumbling)     echo 30000000 1000000 ;;
    sliding)      echo 6000000 1000 ;;
    profile)      echo 10000000 100000 ;;
    history)      echo 10000000 100000 ;;
    bigmap)       echo 10000000 4000000 ;;
    kafka-*)      echo "${KAFKA_RECORDS:-5000000}" 10000 ;;
    *) echo "unknown job $1" >&2; exit 2 ;;
  esac
}

json() { sed -n "s/.*\"$1\":\([0-9.e+-]*\).*/\1/p"; }  # NAME
anchor() { sed -n "s/.*$1=\([0-9.]*\).*/\1/p" | tail -1; } # NAME

# build builds a benchmark as deploy/Dockerfile builds a job.
build_flags=(-trimpath -tags timetzdata -ldflags=-w)
build() { CGO_ENABLED=0 go build "${build_flags[@]}" -o "$bin/${1##*/}" "./$1"; } # FOLDER

# start_broker starts a broker, unless one is running.
start_broker() {
  [ -z "${KAFKA:-}" ] || return 0
  broker=$bin/kafka
  KAFKA=$(../scripts/kafka/kafka.sh start "$broker" "${KAFKA_PORT:-19392}")
}

# start_kafka starts a broker and loads the input topic once.
start_kafka() { # RECORDS KEYS
  [ -z "${loaded:-}" ] || return 0
  start_broker
  "$bin/rate" -job kafka-load -records "$1" -keys "$2" -bootstrap-servers "$KAFKA" >&2
  loaded=yes
}

# broker_ms prints the broker's CPU time, or 0 if this script did not start the broker.
broker_ms() {
  [ -n "$broker" ] || { echo 0; return; }
  awk -v hz="$(getconf CLK_TCK)" '{ sub(/.*\) /, ""); printf "%.0f\n", ($12 + $13) * 1000 / hz }' "/proc/$(cat "$broker"/node-1/pid)/stat"
}

kafka_pair() { # JOB RECORDS KEYS
  start_kafka "$2" "$3"
  local b0 b1 b2 flink weir
  b0=$(broker_ms)
  flink=$(HEAP=${HEAP:--Xms2g -Xmx2g} ./peers/flink/run.sh "$1" "$2" "$3" 2 "$KAFKA" 2>/dev/null)
  b1=$(broker_ms)
  weir=$("$bin/rate" -job "$1" -records "$2" -keys "$3" -parallelism 2 -bootstrap-servers "$KAFKA" -json | tail -1)
  b2=$(broker_ms)
  awk -v j="$1" -v k="$3" -v n="$2" -v f="$(anchor rate <<< "$flink")" -v w="$(json records_per_second <<< "$weir")" \
    -v fc="$(anchor cpu <<< "$flink")" -v wc="$(json cpu_us_per_record <<< "$weir")" -v fb=$((b1 - b0)) -v wb=$((b2 - b1)) \
    'BEGIN { printf "| %s | %d | Flink | %.2f | %.2f | %.1f× | %.2f + %.2f | %.2f + %.2f |\n", j, k, f/1e6, w/1e6, w/f, fc, fb*1e3/n, wc, wb*1e3/n }'
}

weir() { "$bin/rate" -job "$2" -records "$3" -keys "$4" -parallelism "${5:-2}" -json | tail -1 | json "$1"; } # FIELD JOB RECORDS KEYS [PARALLELISM]

row() { # JOB KEYS BASELINE BASELINE_RATE WEIR_RATE
  awk -v j="$1" -v k="$2" -v n="$3" -v b="$4" -v w="$5" \
    'BEGIN { printf "| %s | %d | %s | %.2f | %.2f | %.2f× | | |\n", j, k, n, b/1e6, w/1e6, w/b }'
}

pair() { # JOB RECORDS KEYS
  local flink rate parallelism=(2)
  [[ $1 != @(profile|history|bigmap) ]] || parallelism=() # These Flink jobs always have parallelism 2.
  flink=$(./peers/flink/run.sh "$@" "${parallelism[@]}" 2>/dev/null | anchor rate)
  # Weir needs more records for several seconds of steady state. The maps of bigmap would be larger.
  rate=$(weir records_per_second "$1" "$(($2 * $([ "$1" = bigmap ] && echo 1 || echo "${SCALE:-2}")))" "$3")
  row "$1" "$3" Flink "$flink" "$rate"
}

compare_timely() {
  local job keys timely rate
  for job in keyed tumbling; do
    for keys in 1000000 1000; do
      timely=$(./peers/timely/run.sh $job 100000000 $keys 2 | anchor rate)
      rate=$(weir records_per_second $job 100000000 $keys)
      row $job $keys timely "$timely" "$rate"
    done
  done
}

window_pair() { # JOB BASELINE RECORDS KEYS
  local baseline rate
  baseline=$(weir records_per_second "$2" "$3" "$4")
  rate=$(weir records_per_second "$1" "$3" "$4")
  row "$1" "$4" "$2" "$baseline" "$rate"
}

compare_memory() {
  local few many
  few=$(weir peak_rss_bytes keyed 40000000 100000 2)
  many=$(GOMAXPROCS=64 weir peak_rss_bytes keyed 40000000 100000 64)
  echo "| keyed at parallelism 64 | 100000 | parallelism 2 | $((few / 1000000)) MB | $((many / 1000000)) MB | | | |"
}

# peak prints the peak memory that limited.sh reported, in MB including the page cache.
peak() { sed -n 's/.*peak \([0-9]*\) bytes.*/\1/p' "$bin/log" | awk '{ printf "%d", $1 / 1048576 }'; }

# state_pair compares lsm with RocksDB. Flink gets a quarter of the limit as heap
# and half of it for RocksDB; the JVM needs the rest. Weir gets half, too.
state_pair() { # KEYS DIST CHECKPOINT_MS
  local limit=${LIMIT:-4294967296} n=${UPDATES:-6000000} flink weir fp wp every=() m=$((1 << 20))
  local heap=$((limit / 4 / m))m
  flink=$(DIST=$2 VALUE=100 FILL=1 HEAP=${HEAP:--Xms$heap -Xmx$heap} MANAGED=${MANAGED:-$((limit / 2 / m))mb} \
    ./limited.sh "$limit" ./peers/flink/run.sh keyed "$n" "$1" 2 rocksdb "$3" 2>"$bin/log" || true)
  fp=$(peak)
  [ "$3" = 0 ] || every=(-checkpoint-interval "$3ms")
  weir=$(./limited.sh "$limit" "$bin/rate" -job keyed -value-bytes 100 -fill -records "$n" -keys "$1" -dist "$2" -parallelism 2 \
    -backend lsm -memory "${MEMORY:-$((limit / 2))}" "${every[@]}" -json 2>"$bin/log" | tail -1 || true)
  wp=$(peak)
  awk -v k="$1" -v d="$2" -v c="$3" -v f="$(anchor rate <<< "$flink")" -v w="$(json records_per_second <<< "$weir")" \
    -v ff="$(anchor fill <<< "$flink")" -v wf="$(json fill_per_second <<< "$weir")" -v fc="$(anchor cpu <<< "$flink")" -v wc="$(json cpu_us_per_record <<< "$weir")" \
    -v fp="$fp" -v wp="$wp" -v rss="$(json peak_rss_bytes <<< "$weir")" \
    'BEGIN { printf "| %d | %s | %s | %.3f / %.3f | %.3f / %.3f | %s | %.1f / %.1f | %s / %s, resident %d |\n", k, d, c ? c " ms" : "–", ff/1e6, wf/1e6, f/1e6, w/1e6, f ? sprintf("%.1f×", w/f) : "Flink failed", fc, wc, fp, wp, rss/1048576 }'
}

compare_state() {
  local keys=() at
  read -ra keys <<< "${STATES:-10000000 80000000}"
  printf '| keys | distribution | checkpoints | fill M/s Flink / Weir | updates M/s Flink / Weir | ratio | CPU µs/record Flink / Weir | peak memory MB Flink / Weir |\n|---|---|---|---|---|---|---|---|\n'
  for _ in $(seq "${PAIRS:-1}"); do
    for at in "${keys[@]}"; do
      state_pair "$at" uniform 0
      [ "$at" != "${keys[0]}" ] || state_pair "$at" uniform 1000
      state_pair "$at" hot 0
    done
  done
}

# cpu_times prints the CPU times per record in two outputs of a job of bench/orders, as one word.
cpu_times() { # BASELINE WEIR
  awk -v b="$(anchor cpu <<< "$1")" -v w="$(anchor cpu <<< "$2")" 'BEGIN { if (b && w) printf "%.2f/%.2f", b, w; else printf "–" }'
}

# compare_sums describes the sums in two outputs of a job of bench/orders, and fails if they differ.
compare_sums() { # JOB RECORDS KEYS BASELINE WEIR [BASELINE_NAME]
  local sum expected name=${6:-Flink}
  [[ $4 == *" finished "* ]] || { echo "$name did not finish"; return 1; }
  [[ $5 == *" finished "* ]] || { echo "Weir did not finish"; return 1; }
  expected=$(anchor sum <<< "$4") sum=$(anchor sum <<< "$5")
  if [ "$sum" = "$expected" ]; then
    echo "$sum, equal"
  elif [ "$1" = pattern ] && (((sum - expected) ** 2 <= 1 + 5 * $2 / (2 * $3))); then
    # A customer has records with the same timestamp in both source subtasks about 2.5 RECORDS/KEYS
    # times. Each engine matches such records in their order of arrival.
    echo "$sum, $name $expected: within the effect of ties"
  else
    echo "$sum, but $name has $expected"
    return 1
  fi
}

orders_pair() { # JOB
  local n k flink weir sums limit=${TIME_LIMIT:-900}
  case $1 in
    index | buffer)   n=4000000 k=10000 ;;
    sessions | join)  n=3000000 k=100000 ;;
    totals | reduce)  n=4000000 k=100000 ;;
    pattern)          n=1000000 k=100000 ;;
    *) echo "unknown job $1" >&2; exit 2 ;;
  esac
  n=${RECORDS:-$n} k=${KEYS:-$k}
  mkdir "$bin/flink"
  flink=$(HEAP="${HEAP:--Xms5g -Xmx5g} -Djava.io.tmpdir=$bin/flink" MANAGED=256mb \
    ./peers/flink/run.sh "orders-$1" "$n" "$k" rocksdb "$limit" 2>"$bin/log") || cat "$bin/log" >&2
  rm -rf "$bin/flink"
  weir=$("$bin/orders" -job "$1" -records "$n" -keys "$k" -backend lsm -memory 256mb -limit "${limit}s") || true
  sums=$(compare_sums "$1" "$n" "$k" "$flink" "$weir") || status=1
  awk -v j="$1" -v n="$n" -v k="$k" -v f="$(anchor rate <<< "$flink")" -v w="$(anchor rate <<< "$weir")" -v rss="$(anchor rss <<< "$weir")" -v s="$sums" \
    -v cpu="$(cpu_times "$flink" "$weir")" \
    'BEGIN { printf "| %s | %d | %d | %.3f | %.3f | %s | %d | %s | %s |\n", j, n, k, f/1e6, w/1e6, f ? sprintf("%.1f×", w/f) : "–", rss, cpu, s }'
}

compare_budget() { # [SHARE ...]
  local n=${RECORDS:-100000000} heap share memory weir flink
  [ $# -gt 0 ] || set -- 200 50 20 10
  build orders
  printf '| share | memory MB | heap M/s | lsm M/s | against heap | peak resident MB | RocksDB M/s | against RocksDB |\n|---|---|---|---|---|---|---|---|\n'
  for _ in $(seq "${PAIRS:-1}"); do
    heap=$("$bin/orders" -job join -records "$n" -backend heap)
    for share; do
      memory=$(($(anchor state <<< "$heap") * share / 100))
      weir=$("$bin/orders" -job join -records "$n" -memory "${memory}mb")
      [ "$(anchor sum <<< "$weir")" = "$(anchor sum <<< "$heap")" ] || { printf 'the sums differ:\n%s\n%s\n' "$heap" "$weir" >&2; return 1; }
      mkdir "$bin/flink"
      flink=$(HEAP="${HEAP:--Xms5g -Xmx5g} -Djava.io.tmpdir=$bin/flink" MANAGED=${memory}mb \
        ./peers/flink/run.sh orders-join "$n" 100000 rocksdb "${TIME_LIMIT:-60}" 2>"$bin/log") || { cat "$bin/log" >&2; return 1; }
      rm -rf "$bin/flink"
      awk -v s="$share" -v m="$memory" -v h="$(anchor rate <<< "$heap")" -v w="$(anchor rate <<< "$weir")" -v rss="$(anchor rss <<< "$weir")" -v f="$(anchor rate <<< "$flink")" \
        'BEGIN { printf "| %d %% | %d | %.2f | %.2f | %.2f | %d | %.3f | %.0f× |\n", s, m, h/1e6, w/1e6, w/h, rss, f/1e6, w/f }'
    done
  done
}

compare_orders() { # [JOB ...]
  local job status=0
  [ $# -gt 0 ] || set -- index buffer sessions join totals pattern
  build orders
  printf '| job | records | keys | Flink M/s | Weir M/s | ratio | Weir peak resident MB | CPU µs/record | sum |\n|---|---|---|---|---|---|---|---|---|\n'
  for _ in $(seq "${PAIRS:-1}"); do
    for job; do orders_pair "$job"; done
  done
  return $status
}

compare_tables() { # [MODE ...]
  local mode flink weir k=${KEYS:-1000000} n=${RECORDS:-10000000}
  [ $# -gt 0 ] || set -- plain mini-batch
  build tables
  printf '| Flink SQL | Flink M/s | Weir M/s | ratio | CPU µs/record Flink / Weir | Weir peak resident MB |\n|---|---|---|---|---|---|\n'
  for _ in $(seq "${PAIRS:-1}"); do
    for mode; do
      flink=$(HEAP="${HEAP:--Xms5g -Xmx5g} -Djava.io.tmpdir=$bin" ./peers/flink/run.sh tables "$k" "$n" "$mode")
      weir=$("$bin/tables" -orders "$k" -changes "$n")
      [ "$(anchor digest <<< "$flink")" = "$(anchor digest <<< "$weir")" ] || { echo "the results differ: Flink $flink, Weir $weir" >&2; return 1; }
      awk -v m="$mode" -v f="$(anchor rate <<< "$flink")" -v w="$(anchor rate <<< "$weir")" \
        -v fc="$(anchor cpu <<< "$flink")" -v wc="$(anchor cpu <<< "$weir")" -v rss="$(anchor rss <<< "$weir")" \
        'BEGIN { printf "| %s | %.3f | %.3f | %.1f× | %.1f / %.1f | %d |\n", m, f/1e6, w/1e6, w/f, fc, wc, rss }'
    done
  done
}

compare_live() { # [FLAG ...] [ROW ...]
  local flags=(-compare -pairs "${PAIRS:-3}" -for "${DURATION:-60}s" -flink ./peers/flink/run.sh)
  build runtime/live
  start_broker
  [ -z "$broker" ] || flags+=(-broker-pid "$(cat "$broker"/node-1/pid)")
  "$bin/live" -servers "$KAFKA" "${flags[@]}" "$@"
}

compare_downtime() { # [FLAG ...]
  local keys=${KEYS:-4000000}
  build runtime/downtime
  for _ in $(seq "${PAIRS:-3}"); do
    mkdir "$bin/flink"
    HEAP="${HEAP:--Xms5g -Xmx5g} -Djava.io.tmpdir=$bin/flink" \
      ./peers/flink/run.sh downtime values "$keys" rocksdb 2>"$bin/log" || { cat "$bin/log" >&2; return 1; }
    rm -rf "$bin/flink"
    "$bin/downtime" -keys "$keys" -local-copy -events error,move,rescale,edit "$@"
  done
}

if [[ ${1:-} == @(orders|budget|tables|live|downtime) ]]; then
  "compare_$1" "${@:2}"
  exit
fi
if [[ ${1:-} == @(events|cores|release) ]]; then
  . "./$1.sh"
  "compare_$1" "${@:2}"
  exit
fi
build rate
if [ "${1:-}" = production ]; then
  . ./production.sh
  compare_production "${@:2}"
  exit
fi
if [[ ${1:-} == @(streams|plain) ]]; then
  . ./peers.sh
  "compare_$1" "${@:2}"
  exit
fi
if [ "${1:-}" = state ]; then
  compare_state
  exit
fi
jobs=("$@")
[ ${#jobs[@]} -gt 0 ] || jobs=(chain keyed keyed-string dedupe mapstate timers tumbling sliding profile history bigmap timely windows memory)
[ "${jobs[*]}" != kafka ] || jobs=(kafka-read kafka-window kafka-copy)
printf '| job | keys | baseline | baseline M/s | Weir M/s | ratio | Flink CPU µs/record + broker | Weir CPU µs/record + broker |\n|---|---|---|---|---|---|---|---|\n'
for _ in $(seq "${PAIRS:-1}"); do
  for job in "${jobs[@]}"; do
    case $job in
      timely)  compare_timely ;;
      memory)  compare_memory ;;
      windows)
        window_pair sliding-hour tumbling-slow 20000000 100
        window_pair p99-sliding p99-tumbling 30000000 10000
        ;;
      *)
        read -r n k < <(workload "$job")
        if [[ $job == kafka-* ]]; then kafka_pair "$job" "$n" "$k"; else pair "$job" "$n" "$k"; fi
        ;;
    esac
  done
done
