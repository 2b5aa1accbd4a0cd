#!/usr/bin/env bash
# Builds the jobs of internal/tests/upgrade against the working tree and against the releases of
# scripts/releases.txt since 95935b5f, which is the first with tables.
#
#   build-upgrade-jobs.sh DIR    writes DIR/checkout, DIR/redeployed and DIR/release-COMMIT
set -euo pipefail
mkdir -p "${1:?usage: build-upgrade-jobs.sh DIR}"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")/.."
suite=internal/tests/upgrade
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() { echo "build-upgrade-jobs: $*" >&2; exit 1; }

# With -trimpath, the build cache serves a release in any directory. The build id makes the
# executables differ even if their code is equal, because tables recognize their executable.
build() { go -C "$1" build -trimpath -buildvcs=false -tags disable_grpc_modules,long -ldflags="-w -buildid=$2" -o "$out/$2" "./$suite/jobs"; } # TREE NAME

for release in $(sed -n '/^95935b5f/,$p' scripts/releases.txt); do
  tree=$work/$release
  git cat-file -e "$release^{commit}" 2> /dev/null || fail "this clone lacks the released commit $release: run git fetch --unshallow"
  mkdir "$tree"
  git archive "$release" | tar -x -C "$tree"
  rm -rf "${tree:?}/$suite"
  cp -R "$suite" "$tree/$suite"
  build "$tree" "release-${release:0:8}"
done
build . checkout
build . redeployed
