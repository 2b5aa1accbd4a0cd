#!/usr/bin/env bash
# Installs the HEAD commit of Weir in each way of docs/start/install.md, outside the checkout,
# and runs the job of docs/start/first-job.md: from a clone with a replace directive, from a
# git mirror, and from the folder that scripts/module-proxy.sh writes.
#
# Dependencies come from the local module cache, so that their compiled packages are
# reused. Weir itself is removed from that cache before and after each installation.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
. "$root/scripts/local-origin.sh"
work=$(mktemp -d)
cache=$(go env GOMODCACHE)
dependencies=file://$cache/cache/download

fail() { echo "check-install: $*" >&2; exit 1; }
show() { echo "\$ $*"; "$@"; }

remove_weir_from_cache() {
  local path
  for path in "$cache/$module"@* "$cache/cache/download/$module" $(grep -lsx ".*:https://$module" "$cache"/cache/vcs/*.info); do
    [ -e "$path" ] || continue
    chmod -R u+w "$path"
    rm -rf "$path" "${path%.info}"
  done
}
trap 'remove_weir_from_cache; rm -rf "$work"' EXIT

# block prints the Nth block of a language in docs/start/first-job.md.
block() { # LANGUAGE N
  awk -v fence="\`\`\`$1" -v want="$2" '/^```/ { inside = $0 == fence && ++n == want; next } inside' "$root/docs/start/first-job.md"
}

tidy() { show go mod tidy 2>&1 | { grep -v -e '^go: downloading' -e '^go: found' || true; }; }

write_job() {
  block go 1 > main.go
  block go 2 > main_test.go
  tidy
}

# new_job fetches Weir into a new module with the first job, and leaves the shell there.
new_job() { # DIR
  mkdir "$1"
  cd "$1"
  show go mod init example.com/visits
  show go get "$module@main"
  write_job
}

expect_version() { # PROGRAM VERSION
  local printed
  printed=$(show "$1" version)
  echo "$printed"
  grep -qF "weir $2 go" <<< "$printed" || fail "$1 does not report the version $2"
}

expect_storages() { # WEIR
  [[ $("$1" version) == *"storages: azblob file gs hdfs s3" ]] || fail "$1 lacks a storage"
}

# run_job stops the job after its first window and inspects the final snapshot.
run_job() { # WEIR VERSION
  local pid snapshots
  ./visits run --checkpoint-dir checkpoints --checkpoint-interval 1h --http off > out 2> log &
  pid=$!
  for _ in $(seq 600); do
    ! grep -q '00:00:00 page-0 34$' out && kill -0 "$pid" 2> /dev/null || break
    sleep 0.1
  done
  kill "$pid" 2> /dev/null || true
  wait "$pid" || fail "the job failed: $(cat log)"
  grep '00:00:00 page-0 34$' out || fail "the job did not print its first window: $(cat out log)"
  snapshots=(checkpoints/visits/*/_metadata)
  "$1" inspect "${snapshots[0]}" > inspected
  grep -F "Written by Weir $2," inspected || fail "the snapshot does not record $2: $(cat inspected)"
}

# install_from_clone runs the first commands of docs/start/first-job.md as they are written.
install_from_clone() {
  local dir=$work/clone
  remove_weir_from_cache
  git clone --quiet --config advice.detachedHead=false "$root" "$dir/weir"
  cd "$dir/weir"
  GOBIN=$dir/large show go install ./cmd/weir/storages/weir
  expect_storages "$dir/large/weir"

  export GOBIN=$dir/small
  local -x GOFLAGS="${GOFLAGS:-} -buildvcs=auto" # The version comes from git, which a machine may have turned off.
  block sh 1
  eval "$(block sh 1)"
  expect_version "$GOBIN/weir" "$version"
  write_job
  show go test .
  show go build -ldflags=-w .
  expect_version ./visits '(devel)'
  run_job "$GOBIN/weir" '(devel)'

  # The build of deploy/Dockerfile has only the module's own directory.
  show go mod vendor
  rm -rf "$dir/weir"
  GOPROXY=off GOMODCACHE=$dir/empty CGO_ENABLED=0 go build -n . > /dev/null 2> plan || fail "the vendored module needs more files: $(tail plan)"
  echo "the vendored module needs neither the clone nor a download"
}

install_and_run() { # NAME
  local storage
  remove_weir_from_cache
  new_job "$work/$1"
  show go test .
  show go build -ldflags=-w .
  expect_version ./visits "$version"

  GOBIN=$PWD/small show go install "$module/cmd/weir@main"
  expect_version small/weir "$version"
  GOBIN=$PWD/large show go install "$module/cmd/weir/storages/weir@main"
  expect_version large/weir "$version"
  expect_storages large/weir
  run_job small/weir "$version"

  # Each storage is the first and only requirement of an empty module.
  for storage in s3 gcs azure hdfs; do
    mkdir "$work/$1-$storage"
    cd "$work/$1-$storage"
    go mod init "example.com/$storage" 2> /dev/null
    show go get "$module/storage/$storage@main" 2>&1 | { grep -v -e '^go: added' -e '^go: downloading' || true; }
    printf 'package job\n\nimport "%s"\n\nvar Storage = %s.Storage()\n' "$module/storage/$storage" "$storage" > job.go
    go build .
  done
  ! grep -qs '^replace' "$work/$1"*/go.mod || fail "a go.mod has a replace directive"
}

# download_dependencies fills the module cache, because the installations use no other proxy.
download_dependencies() (
  go -C "$root" mod download
  # A job's go mod tidy also fetches what the tests of its dependencies import. Weir's go.mod does not list all
  # those modules, so a job can select other versions than Weir does.
  mkdir "$work/dependencies"
  cd "$work/dependencies"
  go mod init example.com/visits 2> /dev/null
  go mod edit -replace "$module=$root"
  GOWORK=off write_job
)

# check_footprint downloads the first job's modules into an empty cache.
check_footprint() {
  local downloaded
  export GOMODCACHE=$work/empty GOFLAGS=-modcacherw
  echo "--- with an empty module cache"
  new_job "$work/footprint"
  downloaded=$(cd "$GOMODCACHE/cache/download" && find . -name '*.zip')
  if grep -E 'aws|azure|cloud\.google|gocloud|google\.golang\.org/(api|grpc)|hdfs' <<< "$downloaded"; then
    fail "a job without storages downloads the modules above"
  fi
  echo "the first job downloads $(wc -l <<< "$downloaded") modules, $(du -sm "$GOMODCACHE/cache/download" | cut -f1) MB"
}

git -C "$root" diff --quiet HEAD || echo "check-install: uncommitted changes are not checked" >&2
# The download verifies the dependencies, so the installations need no checksum database.
download_dependencies
version=$("$root/scripts/module-proxy.sh" "$work/folder")
export GOSUMDB=off GOWORK=off

echo "--- from a clone"
(
  export GOPROXY=$dependencies
  install_from_clone
)

echo "--- from a git mirror"
(
  use_local_origin "$root" HEAD "$work/origin"
  export GOPROXY=$dependencies
  install_and_run git
)

echo "--- from a module proxy folder"
export GOPROXY=file://$work/folder,$dependencies GONOPROXY=none
(install_and_run proxy)
cmp "$work"/{git,proxy}/go.sum || fail "the two installations have different checksums"
(check_footprint)
