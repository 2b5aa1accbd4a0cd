#!/usr/bin/env bash
# A real NATS server with JetStream, for tests and for trying examples/jetstream.
#
#   nats.sh install             builds the server, once, and prints its path
#   nats.sh start DIR [PORT]    starts it on DIR and prints its address
#   nats.sh stop DIR            stops it and keeps the data
#   nats.sh restart DIR         restarts it on the same port
#
# NATS_VERSION selects another release, such as 2.12.15.
# NATS_DIST is where the server is kept (default:
# ${XDG_CACHE_HOME:-$HOME/.cache}/weir/nats).
set -euo pipefail
version=v${NATS_VERSION:-2.15.3}
dist=${NATS_DIST:-${XDG_CACHE_HOME:-$HOME/.cache}/weir/nats}
server=$dist/nats-server-$version
default_port=4222
. "$(dirname "$0")/../server.sh"

install() {
  if [ ! -x "$server" ]; then
    mkdir -p "$dist"
    local build
    build=$(mktemp -d "$dist/build-XXXXXX")
    # The compiler's settings are the defaults, so the build reuses the cached standard library.
    GOBIN=$build GOFLAGS='' GOGC=400 go install -ldflags='-s -w' "github.com/nats-io/nats-server/v2@$version"
    mv "$build/nats-server" "$server"
    rmdir "$build"
  fi
  [ "$command" != install ] || echo "$server"
}

pattern() { echo "*nats-server*$1/data*"; } # DIR

url() { echo "nats://127.0.0.1:$1"; } # PORT

answers() { (exec 3<> "/dev/tcp/127.0.0.1/$1") 2>/dev/null; } # PORT

serve() { exec nohup "$server" --jetstream --addr 127.0.0.1 --port "$2" --store_dir "$1/data"; } # DIR PORT

single "$@"
