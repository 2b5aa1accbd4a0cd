#!/usr/bin/env bash
# Starts a Flink cluster, and measures the keyed count in Weir, Java and PyFlink on it and on
# Weir's embedded runner. Prints each run, then a table, then a line of JSON.
#
#   run.sh [FLAG...]                         -help lists the flags
#   run.sh shop [FLAG...] [-- JOB_FLAG...]   instead measures the load of bench/shop, and the idle job
#   run.sh events [FLAG...]                  instead measures bench/events and its Java twin; needs Maven
#
# PROGRAM is the path of a Weir job to run in place of a new build, such as the shop built against a release.
#
# Needs Linux, Go, a JDK 17 or newer, curl, and python3 with its venv module. FLINK_PORT is the
# first of the cluster's four ports (default 19890). PYFLINK_DIST is where PyFlink is kept
# (default: ${XDG_CACHE_HOME:-$HOME/.cache}/weir/pyflink).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
flink=$here/../../scripts/flink/flink.sh
venv=${PYFLINK_DIST:-${XDG_CACHE_HOME:-$HOME/.cache}/weir/pyflink}
kafka=$here/../../scripts/kafka/kafka.sh
workload=count
case ${1:-} in shop | events) workload=$1 && shift ;; esac
dir=$(mktemp -d)
cleanup() {
  local status=$?
  "$flink" stop "$dir"
  [ ! -d "$dir/kafka" ] || "$kafka" stop "$dir/kafka"
  if [ "$status" -ne 0 ] && [ -d "$dir/jobmanager-1" ]; then echo "the cluster's logs are in $dir" >&2; else rm -rf "$dir"; fi
}
trap cleanup EXIT

go build -C "$here" -ldflags=-s -o "$dir/onflink" .
case ${1:-} in -h | -help | --help) "$dir/onflink" -help; exit ;; esac
home=$("$flink" home)
program=$dir/onflink brokers=''
if [ "$workload" = count ]; then
  javac -proc:none -cp "$home/lib/*" -d "$dir/classes" "$here/Count.java"
  jar --create --file "$dir/java.jar" --main-class Count -C "$dir/classes" .
  version=${home##*/}
  if [[ ! -f $venv/installed-$version && " $* " != *" -back-pressure "* ]]; then
    python3 -m venv "$venv"
    "$venv/bin/pip" install -q --no-compile --disable-pip-version-check "apache-flink==$version" >&2
    touch "$venv/installed-$version"
  fi
elif [ -z "${PROGRAM:-}" ]; then
  program=$dir/$workload
  go build -C "$here/../$workload" -ldflags=-s -o "$program" .
fi
if [ "$workload" = events ]; then
  "$here/../peers/flink/run.sh" events-jar "$dir/java.jar"
  brokers=$("$kafka" start "$dir/kafka" "${KAFKA_PORT:-19392}")
fi

# The parallel collector is the JVM's collector for throughput, as in bench/peers/flink/run.sh. The
# interpreter that PyFlink's thread mode embeds does not find the virtual environment by itself.
url=$(FLINK_BENCHMARK=1 JAVA_TOOL_OPTIONS='-XX:+UseParallelGC -XX:+AlwaysPreTouch' \
  PYTHONPATH=$(echo "$venv"/lib/python*/site-packages) "$flink" start "$dir" "${FLINK_PORT:-19890}")
[ ! -f "$dir/java.jar" ] || curl -fsS -o /dev/null -F "jarfile=@$dir/java.jar" "$url/jars/upload"
FLINK_LOG_DIR=$dir "$dir/onflink" -url "$url" -dir "$dir" -flink "$home/bin/flink" \
  -workload "$workload" -program "${PROGRAM:-$program}" -brokers "$brokers" \
  -python "$venv/bin/python" -script "$here/count.py" "$@"
