#!/usr/bin/env bash
# Runs the project's version of golangci-lint with the given arguments, and installs
# that version first if necessary:
#
#   scripts/golangci-lint.sh run
#
# With micromamba on PATH the binary comes from conda-forge in seconds. Otherwise it
# is compiled, which takes minutes. It is kept in ${XDG_CACHE_HOME:-$HOME/.cache}/weir.
set -euo pipefail
version=2.12.2
dist=${XDG_CACHE_HOME:-$HOME/.cache}/weir/golangci-lint-$version

if [ ! -x "$dist/bin/golangci-lint" ]; then
  rm -rf "$dist"
  if ! command -v micromamba > /dev/null ||
    ! micromamba create -y -q -p "$dist" -c conda-forge "golangci-lint=$version" >&2; then
    echo "golangci-lint $version is not available through micromamba; compiling it" >&2
    GOBIN=$dist/bin GOFLAGS='' go install "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$version"
  fi
fi
exec "$dist/bin/golangci-lint" "$@"
