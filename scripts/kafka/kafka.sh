#!/usr/bin/env bash
# A real Apache Kafka (KRaft) for tests: one broker, or several on one machine.
#
#   kafka.sh install [kafka3]       fetches Kafka 4, or Kafka 3, with Maven, once
#   kafka.sh start DIR [PORT] [v1|v2|kafka3] [NODES] [secure]
#                                   formats DIR, starts brokers there and prints
#                                   their addresses. v1 and v2 are Kafka 4 with
#                                   that transaction protocol; kafka3 is Kafka 3.
#                                   Broker N listens at PORT + 2(N-1), its
#                                   controller one above; secure: see below
#   kafka.sh stop DIR [N]           stops all brokers that run there, or one
#   kafka.sh kill DIR N             kills broker N with SIGKILL
#   kafka.sh restart DIR N          restarts broker N after it has exited
#   kafka.sh pause DIR N            stops broker N with SIGSTOP, so that it is silent
#   kafka.sh resume DIR N           continues a paused broker
#
# With three brokers or more, topics are replicated three times and two
# replicas must be in sync. Needs Java 17 or newer and Maven. KAFKA_DIST is
# where Kafka is kept (default: ${XDG_CACHE_HOME:-$HOME/.cache}/weir/kafka).
# Kafka 3 is kept in KAFKA_DIST-VERSION; KAFKA3_VERSION selects the version.
#
# With secure, broker N has two more listeners, both with TLS, from
# PORT + 2(NODES+N-1) on: one for logins of user weir, password secret, by PLAIN,
# SCRAM-SHA-256 and SCRAM-SHA-512, and one for clients with a certificate.
# DIR/tls has their authority's certificate (ca.pem) and a client's, with its key
# (client.pem). A login by SCRAM lasts 3 s. ACLs are enforced, except for user weir,
# that certificate and the listener without TLS. Needs openssl.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
dist=${KAFKA_DIST:-${XDG_CACHE_HOME:-$HOME/.cache}/weir/kafka}
maven=(-f pom.xml)

# Kafka 3.7 is the last release that offers only version 3 of EndTxn.
select_kafka3() {
  local version=${KAFKA3_VERSION:-3.7.2}
  dist=$dist-$version
  maven=(-f pom-3.xml "-Dkafka.version=$version")
}

usage() { # [MESSAGE]
  [ -z "${1:-}" ] || printf '%s\n\n' "$1" >&2
  sed -n '2,/^set /{ /^# \{0,1\}/s///p; }' "$0" >&2
  exit 2
}

fail() { echo "$1" >&2; exit 1; } # MESSAGE

is_number() { [[ $1 =~ ^[1-9][0-9]{0,4}$ ]]; } # TEXT

install() {
  [ -f "$dist/complete" ] && return
  mkdir -p "$dist"
  # Maven prints escape codes, and callers of start read the addresses from standard output.
  (cd "$here" && mvn -q -B -ntp "${maven[@]}" dependency:copy-dependencies -DoutputDirectory="$dist/lib" -DincludeScope=runtime) >&2
  touch "$dist/complete"
}

node_dir() { echo "$1/node-$2"; } # DIR N
node_port() { echo $(($1 + 2 * ($2 - 1))); } # PORT N

configure() { # DIR PORT NODES N [secure]
  local node port voters='' replicas=1 insync=1 login='' protocols='' i
  node=$(node_dir "$1" "$4")
  port=$(node_port "$2" "$4")
  for i in $(seq "$3"); do voters+=${voters:+,}$i@127.0.0.1:$(($(node_port "$2" "$i") + 1)); done
  [ "$3" -ge 3 ] && replicas=3 insync=2
  if [ -n "${5:-}" ]; then
    login=$(node_port "$2" $(($3 + $4)))
    login=,LOGIN://127.0.0.1:$login,CERTIFICATE://127.0.0.1:$((login + 1))
    protocols=,LOGIN:SASL_SSL,CERTIFICATE:SSL
  fi
  mkdir -p "$node"
  cat > "$node/log4j2.yaml" <<CONF
Configuration:
  Appenders: {Console: {name: STDOUT, PatternLayout: {pattern: "[%d] %p %m (%c)%n"}}}
  Loggers: {Root: {level: INFO, AppenderRef: [{ref: STDOUT}]}}
CONF
  cat > "$node/log4j.properties" <<CONF # Kafka 3 logs with Log4j 1.
log4j.rootLogger=INFO, stdout
log4j.appender.stdout=org.apache.log4j.ConsoleAppender
log4j.appender.stdout.layout=org.apache.log4j.PatternLayout
log4j.appender.stdout.layout.ConversionPattern=[%d] %p %m (%c)%n
CONF
  echo "$dist" > "$node/dist" # A restart uses the same release.
  cat > "$node/server.properties" <<CONF
process.roles=broker,controller
node.id=$4
controller.quorum.voters=$voters
listeners=PLAINTEXT://127.0.0.1:$port,CONTROLLER://127.0.0.1:$((port + 1))$login
advertised.listeners=PLAINTEXT://127.0.0.1:$port$login
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT$protocols
inter.broker.listener.name=PLAINTEXT
log.dirs=$node/data
default.replication.factor=$replicas
min.insync.replicas=$insync
offsets.topic.num.partitions=4
offsets.topic.replication.factor=$replicas
transaction.state.log.num.partitions=4
# Tests wait for transactions to expire, and the default of 10 s would take most of their time.
transaction.abort.timed.out.transaction.cleanup.interval.ms=500
transaction.state.log.replication.factor=$replicas
transaction.state.log.min.isr=$insync
# Tests wait for compaction, and the default of 15 s would take most of their time.
log.cleaner.backoff.ms=100
group.initial.rebalance.delay.ms=0
broker.session.timeout.ms=4000
broker.heartbeat.interval.ms=1000
auto.create.topics.enable=false
CONF
  [ -z "$login" ] || secure "$1" >> "$node/server.properties"
}

# secure prints the properties of the listeners with TLS.
secure() { # DIR
  local login=listener.name.login module=org.apache.kafka.common.security
  cat <<CONF
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:weir;User:CN=client
ssl.keystore.type=PEM
ssl.keystore.location=$1/tls/broker.pem
ssl.truststore.type=PEM
ssl.truststore.location=$1/tls/ca.pem
listener.name.certificate.ssl.client.auth=required
$login.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
$login.plain.sasl.jaas.config=$module.plain.PlainLoginModule required user_weir="secret";
CONF
  for i in 256 512; do
    echo "$login.scram-sha-$i.sasl.jaas.config=$module.scram.ScramLoginModule required;"
    echo "$login.scram-sha-$i.connections.max.reauth.ms=3000"
  done
}

# certify creates a certificate authority and the broker and client certificates.
certify() { # DIR
  local name new=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
  mkdir -p "$1/tls"
  (
    cd "$1/tls"
    echo subjectAltName=IP:127.0.0.1 > names
    openssl req -x509 "${new[@]}" -days 30 -subj /CN=authority -keyout ca.key -out ca.pem
    for name in broker client; do
      openssl req "${new[@]}" -subj "/CN=$name" -keyout "$name.pem" -out "$name.csr"
      openssl x509 -req -in "$name.csr" -CA ca.pem -CAkey ca.key -CAcreateserial -days 30 -extfile names >> "$name.pem"
    done
  ) 2> "$1/tls/log" || { cat "$1/tls/log" >&2; fail "creating the certificates failed: is openssl installed?"; }
}

format() { # DIR N ID [OPTION...]
  local node
  node=$(node_dir "$1" "$2")
  java -XX:TieredStopAtLevel=1 -cp "$dist/lib/*" kafka.tools.StorageTool format -t "$3" -c "$node/server.properties" "${@:4}" > "$node/format.log" 2>&1 ||
    { cat "$node/format.log" >&2; exit 1; }
}

launch() { # DIR N
  local node
  node=$(node_dir "$1" "$2")
  : > "$node/out.log" # await must not read the previous run's log
  nohup java -Xms128m -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dlog4j2.configurationFile="$node/log4j2.yaml" \
    -Dlog4j.configuration="file:$node/log4j.properties" -cp "$(cat "$node/dist")/lib/*" kafka.Kafka "$node/server.properties" >> "$node/out.log" 2>&1 &
  echo $! > "$node/pid"
}

# pid_of prints the process id of a running broker. The id in the pid file may have been
# reused by another process.
pid_of() { # DIR N
  local node pid command
  node=$(node_dir "$1" "$2")
  [ -f "$node/pid" ] || return 1
  pid=$(cat "$node/pid")
  if [ -d /proc/self ]; then
    command=$(tr '\0' ' ' 2>/dev/null < "/proc/$pid/cmdline") || return 1
  else
    command=$(ps -ww -o args= -p "$pid") || return 1
  fi
  [[ $command == *"kafka.Kafka $node/server.properties"* ]] || return 1
  echo "$pid"
}

await() { # DIR N
  local node
  node=$(node_dir "$1" "$2")
  for _ in $(seq 900); do
    grep -q 'Kafka Server started' "$node/out.log" && return
    kill -0 "$(cat "$node/pid")" 2>/dev/null || fail "broker $2 exited; see $node/out.log"
    sleep 0.1
  done
  fail "broker $2 did not start within 90 s; see $node/out.log"
}

# make_room prepares DIR. It removes the remains of a failed start, which the file
# "starting" marks.
make_room() { # DIR
  local n
  [ -e "$(node_dir "$1" 1)" ] || return 0
  [ -e "$1/starting" ] || fail "$1 already has brokers: use another directory, or remove it"
  for n in $(nodes_in "$1"); do
    ! pid_of "$1" "$n" > /dev/null || fail "broker $n of an incomplete start is running in $1: stop it first"
  done
  rm -rf "$1"/node-*
}

start() { # DIR [PORT] [v1|v2|kafka3] [NODES] [secure]
  local port=${2:-19092} nodes=${4:-1} secure=${5:-} options=() addresses='' ports id n
  is_number "$port" || usage "port $port: it must be a number"
  is_number "$nodes" || usage "$nodes brokers: it must be a number from 1"
  case $secure in
    '') ports=2 ;;
    secure) ports=4 ;;
    *) usage "$secure: it must be secure, or nothing" ;;
  esac
  [ $((port + ports * nodes - 1)) -le 65535 ] || usage "$nodes brokers from port $port on: the last port is 65535"
  case ${3:-v2} in
    v1) options=(--feature transaction.version=0) ;;
    v2) ;;
    kafka3) select_kafka3 ;;
    *) usage "$3: it must be v1, v2 or kafka3" ;;
  esac
  install
  mkdir -p "$1"
  dir=$(full "$1")
  make_room "$dir"
  touch "$dir/starting"
  trap 'stop "$dir"' EXIT # stop all brokers if one fails to start
  id=$(head -c16 /dev/urandom | base64 | tr '+/' 'ab' | cut -c1-22)
  if [ -n "$secure" ]; then
    certify "$dir"
    for n in 256 512; do options+=(--add-scram "SCRAM-SHA-$n=[name=weir,password=secret]"); done
  fi
  for n in $(seq "$nodes"); do
    configure "$dir" "$port" "$nodes" "$n" "$secure"
    format "$dir" "$n" "$id" ${options[@]+"${options[@]}"}
  done
  for n in $(seq "$nodes"); do launch "$dir" "$n"; done
  for n in $(seq "$nodes"); do
    await "$dir" "$n"
    addresses+=${addresses:+,}127.0.0.1:$(node_port "$port" "$n")
  done
  rm "$dir/starting"
  trap - EXIT
  echo "$addresses"
}

full() { (cd "$1" && pwd -P); } # DIR

nodes_in() { # DIR
  local node
  for node in "$1"/node-*; do [ ! -d "$node" ] || echo "${node##*/node-}"; done
}

# broker fails unless DIR has a broker N.
broker() { # DIR N
  [ -d "$(node_dir "$1" "$2")" ] || fail "there is no broker $2 in $1"
}

stop() { # DIR [N]
  local n pid
  for n in ${2:-$(nodes_in "$1")}; do
    if pid=$(pid_of "$1" "$n"); then kill "$pid" 2>/dev/null && kill -CONT "$pid" 2>/dev/null || true; fi
  done
  for n in ${2:-$(nodes_in "$1")}; do gone "$1" "$n" || kill_node "$1" "$n"; done
}

# gone waits up to 20 s for a broker to exit, and then discards its process id.
gone() { # DIR N
  for _ in $(seq 200); do
    pid_of "$1" "$2" > /dev/null || { rm -f "$(node_dir "$1" "$2")/pid"; return 0; }
    sleep 0.1
  done
  return 1
}

kill_node() { # DIR N
  local pid
  pid=$(pid_of "$1" "$2") || fail "broker $2 in $1 is not running"
  kill -9 "$pid" 2>/dev/null || true
  gone "$1" "$2" || fail "broker $2 in $1, process $pid, is still running after SIGKILL"
}

signal_node() { # DIR N SIGNAL
  local pid
  pid=$(pid_of "$1" "$2") || fail "broker $2 in $1 is not running"
  kill "-$3" "$pid"
}

restart() { # DIR N
  local pid
  if pid=$(pid_of "$1" "$2"); then fail "broker $2 in $1 is already running as process $pid: stop it first"; fi
  dir=$1 node=$2
  trap 'stop "$dir" "$node"' EXIT
  launch "$1" "$2"
  await "$1" "$2"
  trap - EXIT
}

arguments() { # COMMAND LEAST MOST ARGUMENTS
  [ "$4" -ge "$2" ] && [ "$4" -le "$3" ] || usage "$1: $4 arguments"
}

command=${1:-}
[ $# -eq 0 ] || shift
case $command in
  install)
    arguments install 0 1 $#
    case ${1:-} in
      '') ;;
      kafka3) select_kafka3 ;;
      *) usage "$1: it must be kafka3, or nothing" ;;
    esac
    install
    ;;
  start)
    arguments start 1 5 $#
    start "$@"
    ;;
  stop)
    arguments stop 1 2 $#
    [ -d "$1" ] || { echo "there is nothing to stop in $1" >&2; exit 0; }
    dir=$(full "$1")
    [ $# -eq 1 ] || broker "$dir" "$2"
    stop "$dir" "${@:2}"
    ;;
  kill | restart | pause | resume)
    arguments "$command" 2 2 $#
    [ -d "$1" ] || fail "there is no directory $1"
    dir=$(full "$1")
    broker "$dir" "$2"
    case $command in
      kill) kill_node "$dir" "$2" ;;
      restart) restart "$dir" "$2" ;;
      pause) signal_node "$dir" "$2" STOP ;;
      resume) signal_node "$dir" "$2" CONT ;;
    esac
    ;;
  '') usage ;;
  *) usage "there is no command $command" ;;
esac
