#!/usr/bin/env bash
# Operates a running job with the weir command: list, checkpoint, savepoint,
# stop, resume, start elsewhere, drain, cancel, dispose.
#
#   operate.sh DIR    DIR has the programs of ./cmd/weir and ./examples/logfiles
set -euo pipefail
bin=$(cd "${1:?usage: operate.sh DIR}" && pwd)
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$work"' EXIT
mkdir -m 700 "$work/run"
export XDG_RUNTIME_DIR=$work/run TMPDIR=$work
weir() { "$bin/weir" "$@"; }
fail() { echo "operate: $*" >&2; exit 1; }

# job [FLAG...] starts the job, which keeps watching for files, and waits until it is running.
job() {
  "$bin/logfiles" run --watch 1s --checkpoint-interval 1h --log-level warn "$@" >>"$work/out" &
  for _ in $(seq 600); do
    if [[ "$(weir list 2>/dev/null)" == *" RUNNING "* ]]; then return; fi
    sleep 0.1
  done
  fail "the job did not start"
}

job --checkpoint-dir "$work/here"
weir list
weir checkpoint logfiles >/dev/null
saved=$(weir savepoint logfiles "$work/saved")
[ -e "$saved/_metadata" ] && [ -e "$saved/_committed" ] || fail "no savepoint at $saved"
if weir stop logfiles 2>"$work/messages"; then fail "stopped without a directory"; fi
grep -q 'no savepoint directory' "$work/messages" || fail "$(cat "$work/messages")"
stopped=$(weir stop logfiles --savepoint "$work/saved")
wait "$!" || fail "the stopped job ended with $?"

# The same command resumes from the savepoint. So does a job in another directory,
# with another parallelism and backend.
job --checkpoint-dir "$work/here"
url=$(weir list --output json | grep -o 'http://[^"]*')
[ "$(curl -sS -o /dev/null -w '%{http_code}' "$url/jobs/overview")" = 401 ] || fail "the job answers without its token"
token=$(< "$XDG_RUNTIME_DIR/weir/logfiles.token")
[ "$(weir dashboard logfiles)" = "$url/#token=$token" ] || fail "the dashboard's link lacks the token"
[[ "$(curl -fsS -H "Authorization: Bearer $token" "$url/jobs/overview")" == *'"name":"logfiles"'* ]] || fail "no response over HTTP"
weir cancel logfiles
wait "$!" || fail "the cancelled job ended with $?"
mv "$stopped" "$work/moved"
job --checkpoint-dir "$work/elsewhere" -s "$work/moved" -p 8 --state-backend lsm
weir stop logfiles --drain --savepoint "$work/saved" >/dev/null
wait "$!" || fail "the drained job ended with $?"
"$bin/logfiles" run --watch 1s --checkpoint-interval 1h --checkpoint-dir "$work/elsewhere" >"$work/messages" 2>&1
grep -q 'already finished' "$work/messages" || fail "the drained job ran again: $(cat "$work/messages")"
weir savepoint --dispose "$saved"
[ ! -e "$saved" ] || fail "$saved is still there"
[ -z "$(weir list 2>/dev/null)" ] || fail "a job is still running"
echo "operate: done"
