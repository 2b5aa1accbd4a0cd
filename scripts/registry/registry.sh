#!/usr/bin/env bash
# A real schema registry for tests: Apicurio, which speaks Confluent's protocol.
#
#   registry.sh install             fetches it with Maven, once
#   registry.sh start DIR [PORT]    starts it on DIR and prints its address
#   registry.sh stop DIR            stops it and keeps the data
#   registry.sh restart DIR         restarts it on the same port
#
# Needs Maven, and Java 21 or newer: on PATH, in JAVA_HOME or in /usr/lib/jvm. If
# there is none, install fetches one with micromamba. REGISTRY_DIST is where all of
# it is kept (default: ${XDG_CACHE_HOME:-$HOME/.cache}/weir/registry).
set -euo pipefail
version=3.3.3
dist=${REGISTRY_DIST:-${XDG_CACHE_HOME:-$HOME/.cache}/weir/registry}
default_port=19750
. "$(dirname "$0")/../server.sh"

# find_java prints the path of the first Java that is new enough.
find_java() {
  local java release
  for java in java "${JAVA_HOME:-}/bin/java" /usr/lib/jvm/*/bin/java "$dist/jdk/bin/java"; do
    release=$("$java" -version 2>&1 | sed -n 's/.* version "\([0-9]*\).*/\1/p') || continue
    if [ "${release:-0}" -ge 21 ]; then command -v "$java"; return; fi
  done
  return 1
}

install() {
  find_java > /dev/null || micromamba create -y -q -p "$dist/jdk" -c conda-forge 'openjdk>=21' >&2 ||
    fail "Java 21 or newer was not found: install it, or install micromamba so that this script can fetch it"
  [ -f "$dist/complete-$version" ] && return
  mkdir -p "$dist"
  mvn -q -B -ntp dependency:copy -Dartifact="io.apicurio:apicurio-registry-app:$version:tar.gz:all" -DoutputDirectory="$dist" >&2
  tar xzf "$dist/apicurio-registry-app-$version-all.tar.gz" -C "$dist"
  rm "$dist/apicurio-registry-app-$version-all.tar.gz"
  touch "$dist/complete-$version"
}

pattern() { echo "*jdbc:h2:file:$1/data/*quarkus-run.jar*"; } # DIR

url() { echo "http://127.0.0.1:$1/apis/ccompat/v7"; } # PORT

serve() { # DIR PORT
  local java
  java=$(find_java) || fail "Java 21 or newer was not found"
  cd "$dist"
  exec nohup "$java" -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 \
    -Dquarkus.http.host=127.0.0.1 -Dquarkus.http.port="$2" -Dquarkus.management.host=127.0.0.1 -Dquarkus.management.port=0 \
    -Dapicurio.datasource.url="jdbc:h2:file:$1/data/registry" -jar quarkus-run.jar
}

single "$@"
