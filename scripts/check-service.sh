#!/usr/bin/env bash
# Checks that a service can add Weir although it uses libraries that Weir's dependencies use too, and that
# docs/start/install.md is right about each conflict and its remedies.
#
#   check-service.sh pinned   builds a service with an old and a current sentry-go, and with the Prometheus client,
#                             Protobuf and gRPC, in the versions below
#   check-service.sh newest   does the same with the newest releases in place of the current versions
#   check-service.sh each     upgrades each dependency of the README's job alone, and compiles the packages that
#                             import it
set -euo pipefail
. "$(dirname "$0")/server.sh"
[[ $# -eq 1 && $1 =~ ^(pinned|newest|each)$ ]] || usage "name one of the checks"
root=$(cd "$(dirname "$0")/.." && pwd)
weir=github.com/weirstream/weir
sentry=github.com/getsentry/sentry-go
guide=$root/docs/start/install.md
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export GOWORK=off

old_sentry=$sentry@v0.27.0
current_sentry=$sentry@v0.50.1
libraries=(github.com/prometheus/client_golang@v1.25.0 google.golang.org/protobuf@v1.36.12 google.golang.org/grpc@v1.86.0)

# quietly runs a command, and prints its output only if it fails.
quietly() { "$@" > "$work/output" 2>&1 || fail "$* failed: $(cat "$work/output")"; } # COMMAND...

# new_module creates a module that takes Weir from the checkout, and leaves the shell there.
new_module() { # NAME
  mkdir "$work/$1"
  cd "$work/$1"
  quietly go mod init "example.com/$1"
  go mod edit -require "$weir@v0.0.0" -replace "$weir=$root"
  cp "$root/go.sum" . # It saves requests to the checksum database.
}

# new_service is new_module for a service that uses the libraries, and a field of sentry.Event.
new_service() { # NAME SENTRY FIELD
  new_module "$1"
  cat > main.go << GO
package main

import (
	"$sentry"
	_ "github.com/prometheus/client_golang/prometheus/promhttp"
	_ "google.golang.org/grpc"
	_ "google.golang.org/protobuf/proto"

	_ "$weir/runner"
)

func main() { _ = sentry.NewEvent().$3 }
GO
  quietly go get "$2" "${libraries[@]}"
  # Unlike go mod tidy, this resolves no import of a dependency's tests, which could select an unpinned version.
  quietly go list -mod=mod -deps .
}

# expect_documented fails unless the guide quotes the first error in a file of compiler output.
expect_documented() { # FILE
  local message
  message=$(sed -nE 's/^[^ ]+\.go:[0-9]+:[0-9]+: //p' "$1" | sed -n 1p)
  [ -n "$message" ] && grep -qF "$message" "$guide"
}

check_old_sentry() {
  new_service old "$old_sentry" Extra # Newer versions lack this field.
  quietly go build -o service .
  echo "a service with $(go list -m "$sentry") compiles"
}

check_current_sentry() { # PACKAGE_TO_BUILD_AFTER_GO_GET
  local remedy
  new_service current "$current_sentry" Message
  ! go build github.com/cockroachdb/errors 2> errors || fail "the conflict with sentry-go is gone: update $guide"
  expect_documented errors || fail "$guide does not quote this error: $(cat errors)"
  quietly go build -tags weir_nolsm -o service .
  ./service
  echo "a service with $(go list -m "$sentry") compiles with the tag weir_nolsm"

  remedy=$(grep -om 1 'go get github.com/cockroachdb/errors@v[0-9.]*' "$guide")
  # shellcheck disable=SC2086 # The variable is a command.
  quietly $remedy
  quietly go build -o /dev/null "$1"
  echo "after $remedy, go build $1 succeeds without the tag"
}

# importers prints the packages of the job that import a package of a module, and are outside that module.
importers() { # MODULE
  go list -mod=mod -e -deps -f '{{with .Module}}{{.Path}}{{else}}std{{end}} {{.ImportPath}} {{join .Imports " "}}' . |
    awk -v module="$1" '
      $1 == module { own[$2]; next } # Each package is listed after its imports.
      { for (i = 3; i <= NF; i++) if ($i in own) { print $2; next } }'
}

check_each_dependency() {
  local modules module before after packages unknown=()
  new_module job
  awk '/^```/ { inside = $0 == "```go" && ++n == 1; next } inside' "$root/README.md" > main.go
  quietly go mod tidy
  mkdir "$work/pinned"
  cp go.mod go.sum "$work/pinned"
  modules=$(go list -deps -f '{{with .Module}}{{.Path}}{{end}}' . | sort -u | grep -vx -e "$weir" -e example.com/job)
  local -x GOTOOLCHAIN=auto # The newest version of a module may need a newer Go.
  for module in $modules; do
    cp "$work"/pinned/* .
    before=$(go list -m -f '{{.Version}}' "$module")
    quietly go get "$module@upgrade"
    after=$(go list -m -f '{{.Version}}' "$module")
    if [ "$after" = "$before" ]; then
      echo "$module $before is the newest version"
      continue
    fi
    mapfile -t packages < <(importers "$module")
    [ ${#packages[@]} -gt 0 ] || fail "no package imports $module $after"
    if go build -mod=mod "${packages[@]}" 2> errors; then
      echo "$module $after: its ${#packages[@]} importers compile"
    elif expect_documented errors; then
      echo "$module $after: the guide describes its conflict"
    else
      echo "$module $after: $(grep -v '^go: downloading' errors | sed -n 1,10p)"
      unknown+=("$module")
    fi
  done
  [ ${#unknown[@]} -eq 0 ] || fail "resolve the conflicts of ${unknown[*]}, or describe them in $guide"
}

case $1 in
  pinned)
    check_old_sentry
    # The whole service would compile Weir's engine once more. Only Pebble imports the changed module.
    check_current_sentry github.com/cockroachdb/pebble/v2
    ;;
  newest)
    current_sentry=$sentry@latest libraries=("${libraries[@]/@*/@latest}")
    export GOTOOLCHAIN=auto
    check_old_sentry
    check_current_sentry .
    ;;
  each) check_each_dependency ;;
esac
