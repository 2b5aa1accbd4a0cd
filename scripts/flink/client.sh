#!/usr/bin/env bash
# Controls Weir jobs with the command-line client of Apache Flink, and checks what the client
# prints. No Flink cluster runs.
#
#   client.sh DIR    keeps the jobs' files and logs in DIR, which must be empty or new
#
# Needs Go, curl, and what flink.sh needs. APITEST may name a binary of
# internal/tests/thirdparty/apitest, which the script otherwise builds.
set -euo pipefail
here=$(dirname "$0")
. "$here/../server.sh"

[ $# -eq 1 ] || usage
mkdir -p "$1"
dir=$(full "$1")
[ -z "$(ls -A "$dir")" ] || fail "$dir is not empty: use another directory"
home=$("$here/flink.sh" home)
program=${APITEST:-$dir/apitest}
[ -n "${APITEST:-}" ] || go -C "$here/../../internal/tests/thirdparty" build -ldflags=-w -o "$program" ./apitest

token=token-of-the-client-test
access=WEIR_HTTP_TOKEN=$token
export LC_ALL=C.UTF-8 FLINK_CONF_DIR=$home/conf FLINK_REST_CLIENT_HEADERS="Authorization:Bearer $token"
# shellcheck disable=SC2207 # a list of words
jvm=(java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData $(sed -n 's/^ *all: //p' "$home/conf/config.yaml")
  -cp "$(echo "$home"/lib/flink-dist-*.jar)")
pid=''
trap '[ -z "$pid" ] || kill -9 "$pid" 2>/dev/null' EXIT

# flink runs the main class of bin/flink, which itself would start several JVMs to read the
# settings. The first call archives the loaded classes, so that later calls start faster.
flink() { # ACTION ARGUMENT...
  local archive=-XX:SharedArchiveFile
  [ -f "$dir/classes.jsa" ] || archive=-XX:ArchiveClassesAtExit
  timeout 120 "${jvm[0]}" "$archive=$dir/classes.jsa" -Xlog:disable "${jvm[@]:1}" \
    org.apache.flink.client.cli.CliFrontend "$1" -m "$address" -Drest.retry.max-attempts=0 "${@:2}"
}

parse_responses() { "${jvm[@]}" "$here/ParseResponses.java" "$address" "$id" "$token"; }

# expect runs a command, checks its exit code and its output, and sets output.
expect() { # CODE TEXT COMMAND...
  local code=0 command="${*:3}"
  output=$("${@:3}" 2>&1) || code=$?
  [[ $code == "$1" && $output == *"$2"* ]] ||
    fail "${command:0:200}: want exit code $1 and \"${2:0:200}\", got exit code $code and:"$'\n'"${output:0:5000}"
  echo "ok ${command:0:160}"
}

get() { curl -fsS -m 10 -H "Authorization: Bearer $token" "http://$address$1"; } # PATH

# start runs a job until its sink has received a record, and sets log, pid, address and id.
start() { # NAME FLAG...
  log=$dir/$1.log
  : > "$log"
  env XDG_RUNTIME_DIR="$dir" "$access" "$program" run --http 0 --checkpoint-dir "$dir/$1" \
    -Dexecution.checkpointing.interval=1h "-Dexecution.checkpointing.savepoint-dir=$dir/default" "${@:2}" >> "$log" 2>&1 &
  pid=$!
  for _ in $(seq 600); do
    address=$(grep -o -m 1 '127\.0\.0\.1:[0-9]*' "$log" | head -n 1) || true
    if [[ -n $address && $(get /weir/status) =~ \"jid\":\"([0-9a-f]+)\".*\"RUNNING\".*\"records-out\":[1-9] ]]; then
      id=${BASH_REMATCH[1]}
      return
    fi
    kill -0 "$pid" 2>/dev/null || fail "the job exited; see $log"
    sleep 0.1
  done
  fail "the job did not run within 60 s; see $log"
}

# ended waits for the job to exit, and checks its exit code and its log.
ended() { # CODE TEXT
  local code=0
  for _ in $(seq 600); do
    kill -0 "$pid" 2>/dev/null || break
    sleep 0.1
  done
  ! kill -0 "$pid" 2>/dev/null || fail "the job did not exit within 60 s; see $log"
  wait "$pid" || code=$?
  pid=''
  [[ $code == "$1" && $(< "$log") == *"$2"* ]] || fail "want exit code $1 and \"$2\" in $log, got exit code $code"
}

# saved sets path to the savepoint that the last command has printed, and checks that it exists.
saved() {
  path=$(sed -n 's/^Savepoint completed. Path: //p' <<< "$output")
  [ -f "$path/_metadata" ] || fail "there is no savepoint at \"$path\""
}

start stopped
expect 0 "Savepoint completed. Path: $dir/other/" flink stop --savepointPath "$dir/other" "$id"
saved
ended 0 suspended

start restored -s "$path" --fail-once -Drestart-strategy.type=fixed-delay -Drestart-strategy.fixed-delay.delay=1ms
expect 0 "Savepoint completed. Path: $dir/default/" flink savepoint "$id"
saved
expect 0 "$id : apitest (RUNNING)" flink list
expect 0 "$id : apitest (RUNNING)" flink list -a
expect 0 "$id : apitest (RUNNING)" flink list -r
FLINK_REST_CLIENT_HEADERS='' expect 1 "the job requires a token" flink list
expect 0 " for job $id completed" flink checkpoint "$id"
expect 0 "disposed" flink savepoint --dispose "$path"
[ ! -e "$path" ] || fail "$path still exists"
expect 1 "Caused by: weir.error: " flink savepoint --dispose "$path"
expect 0 "Savepoint completed. Path: $dir/other/" flink savepoint --type native "$id" "$dir/other"
saved
# The message has characters of two, three and four bytes, and quotes only the ends of the long path.
invalid=$log/é€😀$(printf '%070000d' 0)
expect 1 "$log/é€😀000" flink savepoint "$id" "$invalid"
[[ $output != *"$invalid"* ]] || fail "the error quotes the whole path"
[[ $output == *"Caused by: weir.error: "* ]] || fail "the client did not print the cause: ${output:0:5000}"
expect 0 "the record is invalid" parse_responses
expect 0 "Savepoint completed. Path: $dir/default/" flink stop --drain "$id"
saved
ended 0 finished

start uncommitted --fail-commits
expect 1 "Caused by: weir.uncommitted: " flink stop "$id"
ended 1 "the commit is rejected"

# The last job is controlled without a token.
access=WEIR_HTTP_AUTHENTICATION=none
unset FLINK_REST_CLIENT_HEADERS
start canceled
expect 1 "use stop instead of cancel -s" flink cancel -s "$dir/other" "$id"
expect 0 "Cancelled job $id" flink cancel "$id"
ended 0 cancelled
