#!/usr/bin/env bash
# Runs the commands of deploy/Dockerfile for the job in deploy/example, without a container engine, and writes the
# binary to DIR/job. It builds the job twice, with a change in between, and fails unless:
#
#   - the binary is static;
#   - the second build can reuse the layer that compiles the dependencies, and compiles only the job.
#
# The second rule must also hold for a program with a CPU profile. That program is small, to save a further long build.
#
# As in a container engine, a layer is reused if the instructions up to it and their inputs are unchanged. The first
# build has an empty build cache, so it takes several minutes.
#
#   check-dockerfile.sh DIR
set -euo pipefail
. "$(dirname "$0")/server.sh"
[ $# -eq 1 ] || usage "name the directory for the binary"
root=$(cd "$(dirname "$0")/.." && pwd)
mkdir -p "$1"
out=$(cd "$1" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
context=$work/context
export GOWORK=off GOFLAGS=''

create_module() (
  mkdir -p "$context/cmd/visits"
  cd "$context"
  cp "$root/deploy/example/main.go" cmd/visits
  go mod init example.com/visits 2> /dev/null
  go mod edit -replace "github.com/weirstream/weir=$root"
  go mod tidy 2>&1 | { grep -v -e '^go: downloading' -e '^go: found' || true; }
  go mod vendor
  # The path of the clone does not exist in a container.
  sed -i "s#=> $root\$#=> /missing#" go.mod vendor/modules.txt
)

# instructions prints the instructions of a stage, after those of the stage base.
instructions() { # STAGE
  awk -v want="$1" '/^FROM/ { inside = $4 == "base" || $4 == want; next } inside && /^[A-Z]/' "$root/deploy/Dockerfile"
}

# run_stage runs a stage in $work/STAGE, whose directories src, out and cache stand for /src, /out and the build cache.
# It appends the packages that each command compiles to $work/compiled.
run_stage() ( # STAGE
  local stage=$work/$1 key='' verb rest words layer
  rm -rf "$stage"
  mkdir -p "$stage"/{src,out,cache}
  export GOCACHE=$stage/cache GOPROXY=off
  while read -r verb rest; do
    cd "$stage/src"
    key+="$verb $rest"
    read -ra words <<< "$rest"
    case $verb in
      WORKDIR) [ "$rest" = /src ] || fail "the working directory is not /src" ;;
      ARG) [ "${rest%%=*}" = PACKAGE ] || export "${rest?}" ;;
      ENV) eval "export $rest" ;;
      COPY)
        copy "$stage/src" "${words[@]}"
        key+=$(find . -type f -print0 | sort -z | xargs -0 sha256sum | sha256sum)
        ;;
      RUN)
        layer=$work/layer-$(sha256sum <<< "$key" | cut -c1-16)
        if [ -d "$layer" ]; then
          cp -a "$layer/." "$stage"
          continue
        fi
        rest=${rest//\/src\//$stage/src/}
        GOFLAGS="$GOFLAGS -v" sh -c "${rest//\/out\//$stage/out/}" 2>> "$work/compiled" < /dev/null ||
          fail "RUN $rest: $(tail -n 20 "$work/compiled")"
        cp -a "$stage" "$layer"
        ;;
      *) fail "this check cannot run the instruction $verb" ;;
    esac
  done < <(instructions "$1")
)

copy() ( # WORKDIR [--from=STAGE] SOURCE... DESTINATION
  local to=$1/${*: -1} from=$context
  shift
  if [[ $1 == --from=* ]]; then
    from=$work/${1#--from=}
    shift
  fi
  mkdir -p "$to"
  for source in "${@:1:$#-1}"; do
    [ ! -d "$from/$source" ] || source+=/. # COPY takes the content of a directory.
    cp -a "$from/$source" "$to"
  done
)

build() {
  : > "$work/compiled"
  run_stage list
  run_stage build
}

build_twice() { # PROGRAM
  local -x PACKAGE=./cmd/$1
  build
  echo "Dockerfile: the first build of $1 compiles $(wc -l < "$work/compiled") packages"
  printf '\nfunc changed() {}\n' >> "$context/cmd/$1/main.go"
  build
  [ "$(cat "$work/compiled")" = "example.com/visits/cmd/$1" ] ||
    fail "after a change of $1, the build compiles: $(head -n 20 "$work/compiled")"
  echo "Dockerfile: after a change of $1, the build compiles only that program"
}

# create_profiled adds a program, and runs it to record its profile.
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

create_module
create_profiled
build_twice profiled
[[ $(go version -m "$work/build/out/job") == *-pgo=* ]] || fail "the build does not use default.pgo"
build_twice visits
cp "$work/build/out/job" "$out/job"
[[ $(LC_ALL=C ldd "$out/job" 2>&1 || true) == *"not a dynamic executable"* ]] || fail "the Dockerfile's binary is not static"
echo "Dockerfile: the binary is static"
