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
cache=${XDG_CACHE_HOME:-$HOME/.cache}/weir
dist=$cache/golangci-lint-$version

if [ ! -x "$dist/bin/golangci-lint" ]; then
  rm -rf "$dist"
  if ! command -v micromamba > /dev/null ||
    ! micromamba create -y -q -p "$dist" -c conda-forge "golangci-lint=$version" >&2; then
    echo "golangci-lint $version is not available through micromamba; compiling it" >&2
    GOBIN=$dist/bin GOFLAGS='' go install "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$version"
  fi
fi

# The linter caches findings by file content but stores them with absolute paths. In a cache
# that two checkouts share, one gets the paths of the other, which no exclusion matches.
checkout=$(cd "$(dirname "$0")/.." && pwd -P | cksum)
export GOLANGCI_LINT_CACHE=${GOLANGCI_LINT_CACHE:-$cache/golangci-lint-results}/$version-${checkout%% *}
exec "$dist/bin/golangci-lint" "$@"
