#!/usr/bin/env bash
# Runs the benchmarks of views on a new PostgreSQL server at PORT (default 19860).
#
#   run.sh [CHECKOUT]
#
# With the path of another checkout of Weir, it first runs the served job of bench/tables in PAIRS (default 3) alternating
# pairs on that checkout and on this one. CHANGES is the number of changes of that job, and ROWS the size of the large view.
set -euo pipefail
other=${1:+$(cd "$1" && pwd)}
cd "$(dirname "$0")/../../.."
work=$(mktemp -d)
chmod 755 "$work"
trap '[ ! -d "$work/postgres" ] || scripts/postgres/postgres.sh remove "$work/postgres"; rm -rf "$work"' EXIT
go -C bench build -o "$work" ./tables ./runtime/views
changes=${CHANGES:-10000000}
if [ -n "$other" ]; then
  cp bench/go.mod bench/go.sum "$work"
  go -C bench mod edit -replace "github.com/weirstream/weir=$other" "$work/go.mod"
  go -C bench build -modfile "$work/go.mod" -o "$work/tables-other" ./tables
  for _ in $(seq "${PAIRS:-3}"); do
    echo "other: $("$work/tables-other" -served -changes "$changes")"
    echo "this:  $("$work/tables" -served -changes "$changes")"
  done
fi
url=$(scripts/postgres/postgres.sh start "$work/postgres" "${PORT:-19860}")
"$work/tables" -reads 2000 -changes "$changes" -postgres "$url"
for backend in heap lsm; do
  "$work/views" -postgres "$url" -backend "$backend" -rows "${ROWS:-1000000}"
done
