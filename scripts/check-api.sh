#!/usr/bin/env bash
# Compares the exported Go API of the working tree with that of the newest release, using apidiff. It fails for a break
# of a name that the release's user docs show and the changelog does not mention. See docs/operate/upgrading.md.
#
# The API of a release is computed once and kept in ${XDG_CACHE_HOME:-$HOME/.cache}/weir.
set -euo pipefail
cd "$(dirname "$0")/.."
release=$(tail -n 1 scripts/releases.txt)
apidiff_version=v0.0.0-20261014143641-f0251eb4aa3e
module=github.com/weirstream/weir
dist=${XDG_CACHE_HOME:-$HOME/.cache}/weir/apidiff-$apidiff_version
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() { echo "check-api: $*" >&2; exit 1; }

# export_release writes the API of the release to $dist/$release.
export_release() {
  local dir=$work/source
  mkdir "$dir"
  git archive "$release" | tar -x -C "$dir"
  # A directory with nothing but tests cannot be imported, so it is not part of the API.
  find "$dir" -name '*_test.go' -delete
  # Neither can a program, and the examples take long to compile.
  grep -rlZx --include='*.go' 'package main' "$dir/examples" | xargs -0 rm
  # apidiff needs only the types of the compiled packages, so optimization is turned off.
  (cd "$dir" && GOWORK=off GOFLAGS="$(go env GOFLAGS) -mod=mod '-gcflags=$module/...=-N -l -dwarf=false'" "$dist/apidiff" -m -w "$work/api" "$module")
  mv "$work/api" "$dist/$release"
}

git cat-file -e "$release^{commit}" 2> /dev/null || fail "this clone lacks the released commit $release: run git fetch --unshallow"
[ -x "$dist/apidiff" ] || GOBIN=$dist GOFLAGS='' go install "golang.org/x/exp/cmd/apidiff@$apidiff_version"
[ -f "$dist/$release" ] || export_release
"$dist/apidiff" -m -w "$work/current" "$module"
# apidiff exits with 0 even if it finds incompatible changes.
"$dist/apidiff" -m -incompatible "$dist/$release" "$work/current" > "$work/changes" 2> "$work/log" || fail "$(cat "$work/log")"

# Programs follow the docs of the release, so deleting a passage together with its name excuses nothing.
mkdir "$work/docs"
git archive "$release" README.md docs examples ':!docs/internals' ':!*_test.go' | tar -x -C "$work/docs"
scripts/unannounced-breaks.sh "$work/docs" CHANGELOG.md < "$work/changes" > "$work/breaks"
if [ -s "$work/breaks" ]; then
  cat "$work/breaks"
  fail "the user docs of ${release:0:8} show these names: keep them, or give the upgrade step under \"Unreleased\" in CHANGELOG.md"
fi
echo "the changelog announces each break of a name that the user docs of ${release:0:8} show"
