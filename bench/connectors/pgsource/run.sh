#!/usr/bin/env bash
# Runs the benchmark of the PostgreSQL source on a new server at PORT (default 19860). The arguments
# are those of the program.
set -euo pipefail
cd "$(dirname "$0")/../../.."
work=$(mktemp -d)
chmod 755 "$work"
trap 'scripts/postgres/postgres.sh remove "$work/postgres"; rm -rf "$work"' EXIT
go -C bench build -o "$work/pgsource" ./connectors/pgsource
url=$(scripts/postgres/postgres.sh start "$work/postgres" "${PORT:-19860}")
PATH=${POSTGRES_BIN:+$POSTGRES_BIN:}$PATH "$work/pgsource" -postgres "$url" "$@"
