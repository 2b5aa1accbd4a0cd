#!/usr/bin/env bash
# Debezium's embedded engine with its PostgreSQL connector, for tests.
#
#   debezium.sh install     fetches it with Maven, once
#   debezium.sh run FILE    runs the connector that the Java properties in FILE describe,
#                           until standard input ends
#
# run prints one line for each record: the topic, the key and the value, separated by tabs.
# Keys and values are those of Kafka Connect's JSON converter, and null is empty. The
# replication slot remains.
#
# Needs Maven and JDK 17 or newer. DEBEZIUM_DIST is where the jars are kept
# (default: ${XDG_CACHE_HOME:-$HOME/.cache}/weir/debezium).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
dist=${DEBEZIUM_DIST:-${XDG_CACHE_HOME:-$HOME/.cache}/weir/debezium}
. "$here/../server.sh"

install() {
  ! cmp -s "$here/pom.xml" "$dist/pom.xml" || return 0
  rm -rf "$dist/lib"
  mkdir -p "$dist"
  (cd "$here" && mvn -q -B -ntp dependency:copy-dependencies -DoutputDirectory="$dist/lib" -DincludeScope=runtime) >&2
  cp "$here/pom.xml" "$dist/pom.xml"
}

command=${1:-}
[ $# -eq 0 ] || shift
case $command in
  install) [ $# -eq 0 ] || usage "install takes no arguments"; install ;;
  run)
    [ $# -eq 1 ] || usage "run: $# arguments"
    install
    exec java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$dist/lib/*" "$here/PrintEvents.java" "$1"
    ;;
  '') usage ;;
  *) usage "there is no command $command" ;;
esac
