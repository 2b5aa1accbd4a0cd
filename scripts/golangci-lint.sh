#!/usr/bin/env bash
# Runs the project's version of golangci-lint with the given arguments, and installs
# that version first if necessary:
#
#   scripts/golangci-lint.sh run
#   scripts/golangci-lint.sh prepare PACKAGES...   gives a new checkout what is known about the dependencies of the packages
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
results=${GOLANGCI_LINT_CACHE:-$cache/golangci-lint-results}/$version
export GOLANGCI_LINT_CACHE=$results-${checkout%% *}
[ "${1:-}" = prepare ] || exec "$dist/bin/golangci-lint" "$@"

# The analysis of the dependencies takes minutes and leaves no findings, so checkouts can share it. Its subject is a file
# that imports them all.
[ ! -d "$GOLANGCI_LINT_CACHE" ] || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
{
  echo 'package dependencies'
  go list -f '{{join .Imports "\n"}}{{"\n"}}{{join .TestImports "\n"}}{{"\n"}}{{join .XTestImports "\n"}}' "${@:2}" |
    sort -u | grep -v -e '^$' -e '^github.com/weirstream/weir' | sed 's/.*/import _ "&"/'
} > "$work/dependencies.go"
GOLANGCI_LINT_CACHE=$results-dependencies "$dist/bin/golangci-lint" run --config "$(dirname "$0")/../.golangci.yml" \
  --issues-exit-code 0 "$work/dependencies.go" > /dev/null
cp -R "$results-dependencies" "$GOLANGCI_LINT_CACHE"
