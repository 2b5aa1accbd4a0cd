#!/usr/bin/env bash
# Compares the exported Go API of the working tree with that of released commits, using apidiff, and fails on an
# incompatible change. See docs/operate/upgrading.md.
#
#   scripts/check-api.sh [COMMIT...]    default: each commit in scripts/releases.txt
#
# The API of a release is computed once and kept in ${XDG_CACHE_HOME:-$HOME/.cache}/weir.
set -euo pipefail
cd "$(dirname "$0")/.."
releases=("$@")
[ $# -gt 0 ] || mapfile -t releases < scripts/releases.txt
# Released signatures mention these internal packages, which have moved since. Users cannot import
# them, but apidiff compares their paths, so each release gets the same moves. Each is FROM:TO, below internal.
moved=(
  graph:engine/graph stage:engine/stage windowkind:eventtime/windowkind entry:state/entry keygroup:state/keygroup snapshot:state/snapshot
  {cep,operator/cep}:operator/patterns/matcher
)
apidiff_version=v0.0.0-20261014143641-f0251eb4aa3e
module=github.com/weirstream/weir
dist=${XDG_CACHE_HOME:-$HOME/.cache}/weir/apidiff-$apidiff_version
layout=$(cksum <<< "${moved[*]}" | cut -d " " -f 1)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() { echo "check-api: $*" >&2; exit 1; }

# export_release writes the API of a commit to $dist/COMMIT-$layout.
export_release() { # COMMIT
  local dir=$work/$1 move from to
  git cat-file -e "$1^{commit}" 2> /dev/null || fail "this clone lacks the released commit $1: run git fetch --unshallow"
  mkdir "$dir"
  git archive "$1" | tar -x -C "$dir"
  # A directory with nothing but tests cannot be imported, so it is not part of the API.
  find "$dir" -name '*_test.go' -delete
  # Neither can a program, and the examples take long to compile.
  grep -rlZx --include='*.go' 'package main' "$dir/examples" | xargs -0 rm
  for move in "${moved[@]}"; do
    from=${move%:*} to=${move#*:}
    [ -d "$dir/internal/$from" ] || continue
    mkdir -p "$dir/internal/${to%/*}"
    mv "$dir/internal/$from" "$dir/internal/$to"
    find "$dir" -name '*.go' -exec sed -i -E "s#(\"$module/internal/)$from([/\"])#\1$to\2#" {} +
  done
  # A release with one module per storage has one module that requires all the others.
  [ ! -f "$dir/cmd/weir/storages/weir/go.mod" ] || dir=$dir/cmd/weir/storages/weir
  # apidiff needs only the types of the compiled packages, so optimization is turned off.
  (cd "$dir" && GOWORK=off GOFLAGS="$(go env GOFLAGS) -mod=mod '-gcflags=$module/...=-N -l -dwarf=false'" "$dist/apidiff" -m -w "$work/api" "$module")
  mv "$work/api" "$dist/$1-$layout"
}

[ -x "$dist/apidiff" ] || GOBIN=$dist GOFLAGS='' go install "golang.org/x/exp/cmd/apidiff@$apidiff_version"
"$dist/apidiff" -m -w "$work/current" "$module"
for release in "${releases[@]}"; do
  [ -f "$dist/$release-$layout" ] || export_release "$release"
  # apidiff exits with 0 even if it finds incompatible changes.
  "$dist/apidiff" -m -incompatible "$dist/$release-$layout" "$work/current" > "$work/changes" 2> "$work/log" || fail "$(cat "$work/log")"
  if [ -s "$work/changes" ]; then
    cat "$work/changes"
    fail "these changes break programs written against ${release:0:7}: keep the released declaration, deprecate it and add a new one"
  fi
  echo "the exported API is compatible with ${release:0:7}"
done
