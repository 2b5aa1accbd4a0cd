#!/usr/bin/env bash
# Runs every fuzz test briefly, one test per processor at a time:
#
#   scripts/fuzz.sh [FUZZTIME]
#
# FUZZTIME is a number of inputs (default 20000x) or a duration such as 10s. With a duration,
# Go before 1.27 sometimes fails with "context deadline exceeded" (golang/go#75804).
set -euo pipefail
cd "$(dirname "$0")/.."
export fuzztime=${1:-20000x}
bin=$(mktemp -d)
export bin
trap 'rm -rf "$bin"' EXIT

packages() {
  for pkg in $(go list ./...); do
    dir=.${pkg#github.com/weirstream/weir}
    if grep -qs '^func Fuzz' "$dir"/*_test.go; then echo "$dir"; fi
  done
}

# fuzz runs a package's fuzz tests from one binary, because linking takes longer than a
# test. A failing input is saved in the package's testdata.
fuzz() { # DIR
  local test=$bin/${1//\//_} name said
  go test -tags disable_grpc_modules,long -c -fuzz . -o "$test" "$1" > /dev/null || exit 255 # ends xargs
  cd "$1"
  for name in $(grep -ho '^func Fuzz[A-Za-z0-9_]*' ./*_test.go | sed 's/^func //'); do
    echo "$1 $name"
    said=$("$test" -test.run '^$' -test.fuzz "^$name\$" -test.fuzztime "$fuzztime" -test.parallel 1 -test.fuzzcachedir "$test.cache" 2>&1) ||
      { echo "$said"; exit 255; }
  done
  rm -f "$test"
}
export -f fuzz

packages | xargs -L 1 -P "$(getconf _NPROCESSORS_ONLN)" bash -c 'fuzz "$@"' fuzz
