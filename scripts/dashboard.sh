#!/usr/bin/env bash
# Builds and checks the dashboard in internal/server/dashboard. It needs Node.js 20 or later and npm.
#
#   dashboard.sh build          format the source and build the checked-in files in dist
#   dashboard.sh check          run the type checker and the linter, and compare dist with a fresh build
#   dashboard.sh test [REGEXP]  run the browser tests, or those whose names match; needs Chromium
#
# CHROMIUM is the path of the browser; the default is the program chromium. If SCREENSHOTS is set, the
# tests save a light and a dark picture of each view in that directory.
set -euo pipefail

fail() {
  echo "dashboard.sh: $*" >&2
  exit 1
}

[ -z "${SCREENSHOTS:-}" ] || { mkdir -p "$SCREENSHOTS" && SCREENSHOTS=$(cd "$SCREENSHOTS" && pwd); }
cd "$(dirname "$0")/../internal/server/dashboard/web"
PATH=$PWD/node_modules/.bin:$PATH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# install runs npm ci unless node_modules was installed from the current lock file.
install() {
  command -v npm > /dev/null || fail "npm is missing: install Node.js 20 or later and npm"
  cat package.json package-lock.json | cmp -s - node_modules/.installed && return
  npm ci --loglevel error
  cat package.json package-lock.json > node_modules/.installed
}

generate_types() { openapi-typescript ../../../control/rest/openapi.yaml --default-non-nullable=false --output src/openapi.d.ts > /dev/null; }

case ${1:-} in
  build)
    install
    generate_types
    biome check --write --linter-enabled=false
    node build.mjs ../dist
    ;;
  check)
    if grep -q '"resolved"' package-lock.json; then
      fail "package-lock.json has registry addresses: run npm install in internal/server/dashboard/web to remove them"
    fi
    install
    generate_types
    tsc
    biome ci --error-on-warnings
    node build.mjs "$work/dist"
    diff -rq "$work/dist" ../dist || fail "internal/server/dashboard/dist differs from its source: run scripts/dashboard.sh build"
    ;;
  test)
    CHROMIUM=${CHROMIUM:-$(command -v chromium)} || fail "chromium is missing: install it, or set CHROMIUM to its path"
    install
    go build -tags long -ldflags=-w -o "$work/testjob" ../../../testutil/testjob
    # Node.js 20 cannot run TypeScript.
    esbuild test/dashboard.test.ts --bundle --platform=node --format=esm --packages=external --log-level=warning \
      --outfile=.test/dashboard.test.mjs
    CHROMIUM=$CHROMIUM WORK=$work node --test-reporter=spec --test-name-pattern="${2:-.}" .test/dashboard.test.mjs
    ;;
  *) fail "usage: dashboard.sh build|check|test [REGEXP]" ;;
esac
