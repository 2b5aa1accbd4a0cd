#!/usr/bin/env bash
# Rate of Apache Flink 2.3 on one synthetic job, in one JVM on this machine.
#   run.sh JOB RECORDS KEYS PARALLELISM [hashmap|rocksdb] [CHECKPOINT_MS]     JOB: source chain keyed keyed-string dedupe
#                                                                             mapstate timers tumbling sliding
#   run.sh kafka-JOB RECORDS KEYS PARALLELISM HOST:PORT [CHECKPOINT_MS]       JOB: load (once, first) read copy window
#   run.sh profile|history|bigmap RECORDS KEYS [CHECKPOINT_MS]                at parallelism 2
#   run.sh orders-JOB RECORDS KEYS hashmap|rocksdb [LIMIT_SECONDS]            JOB: index buffer sessions join totals reduce pattern
#   run.sh events EVENTS HOST:PORT hashmap|rocksdb                            see bench/events; FORMAT=protobuf selects that form
#   run.sh nexmark QUERY EVENTS PARALLELISM                                   see bench/nexmark
#   run.sh tables ORDERS CHANGES plain|mini-batch                             see bench/tables
#   run.sh downtime values|timers KEYS hashmap|rocksdb                        no rate: the pauses of bench/runtime/downtime
#   run.sh live ARGUMENTS                                                     no rate: bench/runtime/live starts and times this job
#   run.sh parity CASES RESULTS                                               no rate: runs the cases of bench/peers/parity
#   run.sh events-jar FILE                                                    no rate: writes that job for a cluster, to an absolute path
# Needs Java 17+ and Maven; the first call builds into a temporary folder. The last line printed has rate=N/s.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
build=${FLINK_ANCHOR_BUILD:-${TMPDIR:-/tmp}/flink-anchor}
schema=$here/../../internal/eventpb/event.proto
if [ ! -s "$build/cp.txt" ] || [ -n "$(find "$here" "$schema" -newer "$build/cp.txt" -print -quit)" ]; then
  mkdir -p "$build/src/main/proto" && cp -r "$here/pom.xml" "$here/src" "$build/" && cp "$schema" "$build/src/main/proto/"
  (cd "$build" && mvn -q -B compile dependency:build-classpath -Dmdep.outputFile=cp.txt >&2)
  touch "$build/cp.txt" # Maven keeps the file if the class path has not changed.
fi
cd "$build"
main=anchor.Bench
# Flink's test classes register services of their own, so they are left out of all measurements.
classpath=$(tr : '\n' <cp.txt | grep -Ev -- '-tests\.jar$|flink-test-utils' | paste -sd: -)
case $1 in
  parity) main=parity.Parity classpath=$(cat cp.txt) HEAP=${HEAP:--Xmx512m -XX:TieredStopAtLevel=1}; shift ;;
  kafka-*) main=anchor.KafkaBench; set -- "${1#kafka-}" "${@:2}" ;;
  orders-*) main=anchor.Orders; set -- "${1#orders-}" "${@:2}" ;;
  profile | history | bigmap) main=anchor.Shapes ;;
  events) main=anchor.Events; shift ;;
  events-jar) # Flink adds the folder lib of a jar to the class path of the job.
    mkdir -p target/job/lib
    tr : '\n' <cp.txt | grep -E '/(flink-connector-kafka|kafka-clients|jackson-[a-z0-9-]+)-[0-9][^/]*$' | xargs -I{} cp {} target/job/lib
    exec jar --create --file "$2" --main-class anchor.Events -C target/classes anchor -C target/job lib
    ;;
  downtime) main=anchor.Downtime; shift ;;
  live) main=anchor.Live HEAP=${HEAP:--Xms2g -Xmx2g}; shift ;;
  tables) main=anchor.Tables; shift ;;
  nexmark) main=nexmark.Nexmark HEAP=${HEAP:--Xms10g -Xmx10g}; shift ;;
esac
exec java ${HEAP:--Xms5g -Xmx5g} -XX:+AlwaysPreTouch -XX:+UseParallelGC \
  --add-opens java.base/java.util=ALL-UNNAMED --add-opens java.base/java.lang=ALL-UNNAMED --add-opens java.base/java.time=ALL-UNNAMED \
  -cp "target/classes:$classpath" "$main" "$@"
