#!/usr/bin/env bash
# A RabbitMQ server for tests, from Debian's package rabbitmq-server.
#
#   rabbitmq.sh install             installs the package if it is missing
#   rabbitmq.sh start DIR [PORT]    starts it on DIR and prints its URL
#   rabbitmq.sh stop DIR            stops it and keeps the data
#   rabbitmq.sh restart DIR         restarts it on the same port
#
# It listens on the loopback address. Erlang takes the two ports after PORT.
set -euo pipefail
server=/usr/lib/rabbitmq/bin/rabbitmq-server
default_port=19950
. "$(dirname "$0")/../server.sh"

install() {
  [ ! -x "$server" ] || return 0
  apt-get update -qq && apt-get install -y -qq rabbitmq-server >&2 || fail "install the package rabbitmq-server"
}

pattern() { echo "*$1/data*"; } # DIR

url() { echo "amqp://127.0.0.1:$1"; } # PORT

answers() { (exec 3<> "/dev/tcp/127.0.0.1/$1") 2> /dev/null; } # PORT

serve() { # DIR PORT
  export HOME=$1/data RABBITMQ_MNESIA_BASE=$1/data RABBITMQ_LOG_BASE=$1 RABBITMQ_ENABLED_PLUGINS_FILE=$1/plugins
  export RABBITMQ_NODENAME=weir@localhost RABBITMQ_NODE_IP_ADDRESS=127.0.0.1 RABBITMQ_NODE_PORT=$2 RABBITMQ_DIST_PORT=$(($2 + 1))
  export ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT=$(($2 + 2)) RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='-kernel inet_dist_use_interface {127,0,0,1}'
  epmd -daemon -relaxed_command_check
  # With this variable the server replaces its shell script, so that signals reach it.
  RABBITMQ_ALLOW_INPUT=true exec nohup "$server" -noinput
}

single "$@"
[ "$1" != stop ] || [ ! -f "$2/port" ] || epmd -port $(($(cat "$2/port") + 2)) -kill &> /dev/null || true
