#!/usr/bin/env bash
# run.sh kafka-window RECORDS KEYS HOST:PORT: the job on Kafka Streams, after "rate -job kafka-load".
# It runs twice in one JVM, and the first run warms the JVM up. Each run prints a line with rate=N/s.
#   GRACE_MS=2000   the grace period of windows (default: the whole input, so that no record is late)
#   SHUFFLE=no      no repartition topic; each of the four tasks then has every key, so state and output are fourfold
#   HEAP            the JVM's heap options (default: -Xms2g -Xmx2g)
#   LOG=info        the level of the log (default: error)
# Needs Java 17+ and Maven; the first call builds into a temporary folder. Fails if the results are wrong.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
build=${STREAMS_ANCHOR_BUILD:-${TMPDIR:-/tmp}/streams-anchor}
if [ ! -s "$build/cp.txt" ] || [ -n "$(find "$here" -newer "$build/cp.txt" -print -quit)" ]; then
  mkdir -p "$build" && cp -r "$here/pom.xml" "$here/src" "$build/"
  (cd "$build" && mvn -q -B compile dependency:build-classpath -Dmdep.outputFile=cp.txt >&2)
  touch "$build/cp.txt" # Maven keeps the file if the class path has not changed.
fi
cd "$build"
exec java ${HEAP:--Xms2g -Xmx2g} -XX:+AlwaysPreTouch -XX:+UseParallelGC -Dorg.slf4j.simpleLogger.defaultLogLevel="${LOG:-error}" \
  -cp "target/classes:$(cat cp.txt)" anchor.StreamsBench "$@"
