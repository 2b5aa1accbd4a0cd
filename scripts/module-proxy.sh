#!/usr/bin/env bash
# Writes a commit of Weir into a module proxy folder and prints its version:
#
#   scripts/module-proxy.sh DIR [REVISION]
#
# REVISION is HEAD by default; uncommitted changes are not included. The folder serves
# the commit as @main, as @latest and under its version, and keeps versions that it
# already contains. Dependencies come from the next proxy in the list:
#
#   GOPROXY=file://DIR,$(go env GOPROXY) GONOSUMDB=github.com/weirstream/weir \
#     go get github.com/weirstream/weir@main
set -euo pipefail
if [ $# -lt 1 ] || [ $# -gt 2 ] || [[ $1 == -* ]]; then
  sed -n '2,/^set /{ /^# \{0,1\}/s///p; }' "$0" >&2
  exit 2
fi
root=$(cd "$(dirname "$0")/.." && pwd)
. "$root/scripts/local-origin.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The go command builds the archive, so the checksum is the same as for a direct download.
use_local_origin "$root" "${2:-HEAD}" "$work/origin"
version=$(
  cd "$work"
  export GOMODCACHE=$work/cache GOFLAGS=-modcacherw GOWORK=off
  go mod download "$module@main"
  go list -m -f '{{.Version}}' "$module@main"
)

versions=$1/$module/@v
mkdir -p "$versions"
cp "$work/cache/cache/download/$module/@v/$version".{info,mod,zip} "$versions"
cp "$versions/$version.info" "$versions/main.info"
cp "$versions/$version.info" "$1/$module/@latest"
grep -qsxF "$version" "$versions/list" || echo "$version" >> "$versions/list"
echo "$version"
