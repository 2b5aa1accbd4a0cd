#!/usr/bin/env bash
# Builds deploy/Dockerfile with buildah for the job in deploy/example, and runs the image. It fails unless:
#
#   - the image builds from a module that the current go command has created;
#   - after a change of the program, the build compiles only that program, also if it has a CPU profile;
#   - the job runs as the image's user, exits with code 0 after SIGTERM, and resumes with exact results.
#
# The image has no loader and no libraries, so only a static binary runs in it. No image is pulled: a stand-in for the
# image golang holds the toolchain of the current go command. The first build of the job takes several minutes.
#
# It needs root, buildah, a static busybox, jq and pgrep.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/server.sh
[ $# -eq 0 ] || usage "there are no arguments"
root=$PWD
work=$(mktemp -d)
context=$work/context
volume=$work/volume
runner='' # The process id of "buildah run" while the job runs.
export GOWORK=off GOFLAGS=''

# All images and containers stay in $work. Isolation by chroot needs no container runtime.
export BUILDAH_ISOLATION=chroot
buildah=(buildah --root "$work/images" --runroot "$work/run" --storage-driver overlay)

finish() {
  local status=$?
  [ -z "$runner" ] || { kill "$runner" && wait "$runner"; } 2> /dev/null || true
  [ "$status" -eq 0 ] || tail -n 20 "$work"/*.log >&2 || true
  "${buildah[@]}" rm --all > /dev/null || true
  rm -rf "$work"
}
trap finish EXIT

# create_base_image commits the stand-in under the tag of the toolchain's release, such as golang:1.27.
create_base_image() {
  local version container files tool
  version=$(go env GOVERSION)
  [[ $version =~ ^go([0-9]+\.[0-9]+) ]] || fail "$version is not a release of Go"
  local release=${BASH_REMATCH[1]}
  grep -qx "ARG GO=$release" deploy/Dockerfile || fail "deploy/Dockerfile does not use $version: write ARG GO=$release"
  container=$("${buildah[@]}" from scratch)
  files=$("${buildah[@]}" mount "$container")
  mkdir -p "$files"/{bin,etc/ssl/certs,root,usr/local}
  mkdir -m 1777 "$files/tmp"
  cp -RL "$(go env GOROOT)" "$files/usr/local/go"
  cp /etc/ssl/certs/ca-certificates.crt "$files/etc/ssl/certs"
  cp "$(command -v busybox)" "$files/bin"
  for tool in sh cp mkdir xargs; do ln -s busybox "$files/bin/$tool"; done
  chroot "$files" /bin/sh -c : || fail "busybox is not static: install the package busybox-static"
  # With -v, the go command names each package that it compiles. Fewer garbage collections make the compiler faster.
  cat > "$files/bin/go" << 'END'
#!/bin/sh
GOFLAGS="$GOFLAGS -v" GOGC=400 GOMEMLIMIT=3GiB exec /usr/local/go/bin/go "$@"
END
  chmod +x "$files/bin/go"
  # Like the image golang, the stand-in never downloads a newer toolchain.
  "${buildah[@]}" config --env PATH=/bin --env HOME=/root --env GOTOOLCHAIN=local "$container"
  "${buildah[@]}" commit --quiet --rm "$container" "docker.io/library/golang:$release" > /dev/null
}

create_module() (
  mkdir -p "$context/cmd/visits"
  cd "$context"
  cp "$root/deploy/Dockerfile" .
  cp "$root/deploy/example/main.go" cmd/visits
  go mod init example.com/visits 2> /dev/null
  go mod edit -replace "github.com/weirstream/weir=$root"
  go mod tidy 2>&1 | { grep -v -e '^go: downloading' -e '^go: found' || true; }
  go mod vendor
  echo "Image: the module has the line \"$(grep '^go ' go.mod)\""
)

# create_profiled adds a program, and runs it to record its profile. It is small, to save a further long build.
create_profiled() (
  mkdir "$context/cmd/profiled"
  cd "$context/cmd/profiled"
  cat > main.go << 'END'
package main

import (
	"os"
	"runtime/pprof"
	"time"
)

func main() {
	if err := pprof.StartCPUProfile(os.Stdout); err != nil {
		panic(err)
	}
	defer pprof.StopCPUProfile()
	for began := time.Now(); time.Since(began) < time.Second; {
	}
}
END
  go run -pgo=off . > default.pgo
)

# build builds the image of a program, and writes the packages that it has compiled to $work/compiled.
build() { # PROGRAM
  "${buildah[@]}" bud --layers --pull-never --build-arg "PACKAGE=./cmd/$1" -t "$1" "$context" \
    > "$work/steps.log" 2> "$work/build.log" < /dev/null || fail "the build of $1 failed"
  # The messages of buildah have spaces, and the paths of packages have none.
  grep -v ' ' "$work/build.log" > "$work/compiled" || fail "the build of $1 compiled nothing"
}

build_twice() { # PROGRAM
  build "$1"
  echo "Image: the first build of $1 compiles $(wc -l < "$work/compiled") packages"
  printf '\nfunc changed() {}\n' >> "$context/cmd/$1/main.go"
  build "$1"
  [ "$(cat "$work/compiled")" = "example.com/visits/cmd/$1" ] ||
    fail "after a change of $1, the build compiles: $(head -n 20 "$work/compiled")"
  echo "Image: after a change of $1, the build compiles only that program"
}

check_profile() {
  local container files
  container=$("${buildah[@]}" from --pull-never profiled)
  files=$("${buildah[@]}" mount "$container")
  [[ $(go version -m "$files/job") == *-pgo=* ]] || fail "the build does not use default.pgo"
}

# add_input adds a file with a visit for each argument. The job must not see a part of the file.
add_input() { # NAME PAGE@SECOND...
  local visit
  for visit in "${@:2}"; do
    printf '{"Page": "%s", "At": "2026-01-01T00:00:%sZ"}\n' "${visit%@*}" "${visit#*@}"
  done > "$work/$1.jsonl"
  mv "$work/$1.jsonl" "$volume/input"
}

# job_process prints the process id of the job, which is the last of a chain of processes that buildah starts.
job_process() {
  local pid=$runner child
  while child=$(pgrep -P "$pid"); do pid=$child; done
  echo "$pid"
}

# run_job runs the image in a new container until the job has printed as many lines as are expected, and then stops it.
run_job() { # NAME LINE...
  local output=$work/$1.out deadline=$((SECONDS + 120)) status=0 container command
  container=$("${buildah[@]}" from --pull-never visits)
  # Unlike a container engine, "buildah run" ignores the image's command. It does use the image's user.
  mapfile -t command < <("${buildah[@]}" inspect "$container" | jq -r '.OCIv1.config | .Entrypoint[], .Cmd[]')
  : > "$output"
  # No checkpoint is due in this time, so the next run depends on the final snapshot.
  "${buildah[@]}" run --volume "$volume:/data" "$container" -- "${command[@]}" --input=/data/input --http=off \
    --checkpoint-dir=/data/checkpoints --checkpoint-interval=1h --state-backend=lsm --parallelism=2 \
    > "$output" 2> "$work/$1.log" < /dev/null &
  runner=$!
  until [ "$(wc -l < "$output")" -ge $(($# - 1)) ]; do
    kill -0 "$runner" 2> /dev/null || fail "the $1 run ended by itself"
    [ "$SECONDS" -lt "$deadline" ] || fail "the $1 run printed only: $(cat "$output")"
    sleep 0.1
  done
  kill -TERM "$(job_process)" # buildah would answer the signal by killing the job.
  wait "$runner" || status=$?
  runner=''
  [ "$status" -eq 0 ] || fail "the $1 run exited with code $status after SIGTERM"
  # A line begins with the name of the sink and of its subtask.
  diff <(printf '%s\n' "${@:2}" | sort) <(sed 's/^[^>]*> //' "$output" | sort) || fail "the $1 run has wrong results"
}

# The first run stops with three visits in its open window. The second run must count each of them once.
check_job() {
  mkdir -p "$volume/input"
  chown 65532:65532 "$volume"
  add_input first home@01 home@02 cart@03 home@11 home@12 cart@13
  run_job first '00:00:00 home 2' '00:00:00 cart 1'
  [ "$(stat -c %u:%g "$volume/checkpoints")" = 65532:65532 ] || fail "the job does not run as user 65532"
  add_input second home@14 help@15 home@21
  run_job second '00:00:10 home 3' '00:00:10 cart 1' '00:00:10 help 1'
  echo "Image: the job runs, exits with code 0 after SIGTERM, and resumes with exact results"
}

create_base_image
create_module
create_profiled
build_twice profiled
check_profile
build_twice visits
check_job
