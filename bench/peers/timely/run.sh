#!/usr/bin/env bash
# run.sh keyed|tumbling RECORDS KEYS WORKERS: the workload of ../../README.md on timely dataflow (Rust). Needs cargo.
set -euo pipefail
build=${TMPDIR:-/tmp}/timely-anchor; mkdir -p "$build"
cp -ru --no-preserve=mode "$(dirname "$0")"/{Cargo.toml,src} "$build"
(cd "$build" && cargo build -q --release >&2)
exec "$build/target/release/anchor" "$@"
