#!/usr/bin/env bash
# A real Apache Flink cluster for tests: a JobManager and two TaskManagers with four slots
# each, on one machine.
#
#   flink.sh versions                 prints the versions that Weir is tested on, oldest first
#   flink.sh install                  fetches Flink with pip, once
#   flink.sh home                     installs it and prints FLINK_HOME
#   flink.sh start DIR [PORT] [OPTION...]
#                                     starts a session cluster in DIR and prints the address
#                                     of its REST API. It uses PORT, the three ports above
#                                     it and ephemeral ports, all on the loopback interface
#   flink.sh stop DIR                 stops the cluster and keeps its logs
#   flink.sh kill DIR PROCESS         kills a process with SIGKILL
#   flink.sh restart DIR PROCESS      starts a process again, and does not wait for it
#   flink.sh partition DIR [PROCESS]  disconnects a TaskManager from the cluster or, without
#                                     PROCESS, the TaskManagers from each other
#   flink.sh reconnect DIR            ends all partitions
#
# The processes are jobmanager-1, taskmanager-1 and taskmanager-2. DIR/PROCESS holds the
# process id (pid), the log (log) and the standard output (out) of each. The options are:
#
#   ha                high availability. Adds zookeeper, which is part of Flink's
#                     distribution, and jobmanager-2, with its REST API on PORT + 1
#   adaptive          the adaptive scheduler
#   namespaces        each TaskManager in its own network namespace, named in
#                     DIR/PROCESS/namespace. The cluster listens on a private bridge, except
#                     for the REST API. Needs root and iproute2. Partitions need this option
#   slots=N           N slots in each TaskManager
#   retained=N        with ha, Flink keeps its N newest checkpoints (default: 1)
#   application=JAR   an application cluster that runs JAR
#   argument=WORD     a program argument of that JAR; may be given several times
#
# Needs Java 17 or newer, curl, and python3 with pip. FLINK_DIST is where Flink is kept
# (default: ${XDG_CACHE_HOME:-$HOME/.cache}/weir/flink). The JVMs are small and tuned to start
# quickly. FLINK_BENCHMARK=1 gives them more memory, the JVM's default compilers and Flink's
# default heartbeats instead.
# FLINK_VERSION selects a release, such as 1.20.5 (default: the newest tested version).
set -euo pipefail
versions=(1.20.5 2.0.2 2.1.3 2.2.1 2.3.0)
version=${FLINK_VERSION:-${versions[${#versions[@]} - 1]}}
dist=${FLINK_DIST:-${XDG_CACHE_HOME:-$HOME/.cache}/weir/flink}
home=$dist/$version
slots=4
. "$(dirname "$0")/../server.sh"
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || usage "FLINK_VERSION=$version is not a release, such as ${versions[0]}"

# Flink's distribution is not on Maven Central. The two Python packages together contain it.
install() {
  [ -d "$home" ] && return
  mkdir -p "$dist"
  local build
  build=$(mktemp -d "$dist/build-XXXXXX")
  python3 -m pip install -q --no-deps --no-compile --disable-pip-version-check --target "$build" \
    "apache-flink-libraries==$version" "apache-flink==$version" >&2 ||
    { rm -rf "$build"; fail "installing Flink $version failed: are python3 and pip installed?"; }
  [ -d "$home" ] || mv "$build/pyflink" "$home"
  rm -rf "$build"
}

pattern() { echo "*$1/$2/*"; } # DIR PROCESS

pid_of() { running "$1/$2/pid" "$(pattern "$1" "$2")"; } # DIR PROCESS

processes_in() { # DIR
  local process
  for process in "$1"/zookeeper "$1"/jobmanager-* "$1"/taskmanager-*; do [ ! -d "$process" ] || echo "${process##*/}"; done
}

# configure prints the settings of a process. It reads the variables of start.
configure() { # PROCESS
  local n=${1##*-} heap=256m network=64m heartbeat='500 ms' silence='15 s'
  [ -z "${FLINK_BENCHMARK:-}" ] || heap=2g network=512m heartbeat='10 s' silence='50 s'
  cat <<CONF
env.java.opts.all: $(opens)
io.tmp.dirs: $dir/$1/tmp
web.tmpdir: $dir/$1/tmp
rest.address: 127.0.0.1
rest.bind-address: 127.0.0.1
rest.port: $((port + n - 1))
jobmanager.rpc.address: $address
jobmanager.bind-host: $address
jobmanager.rpc.port: $((port + 2))
jobmanager.memory.heap.size: 384m
pekko.startup-timeout: 120 s
pekko.ask.timeout: 60 s
heartbeat.interval: $heartbeat
heartbeat.timeout: $silence
cluster.registration.max-timeout: 500 ms
cluster.registration.error-delay: 500 ms
cluster.registration.refused-registration-delay: 500 ms
metrics.fetcher.update-interval: 1 s
web.refresh-interval: 200 ms
web.checkpoints.history: 10000
taskmanager.load-balance.mode: SLOTS
CONF
  if [[ $1 == taskmanager-* ]]; then
    local host=127.0.0.1
    [ -z "$namespaces" ] || host=${address%.*}.$((n + 1))
    # Weir's workers take a slot's share of the managed memory as their budget.
    cat <<CONF
taskmanager.host: $host
taskmanager.bind-host: $host
taskmanager.numberOfTaskSlots: $slots
taskmanager.cpu.cores: $slots
taskmanager.memory.framework.heap.size: 128m
taskmanager.memory.framework.off-heap.size: 128m
taskmanager.memory.task.heap.size: $heap
taskmanager.memory.task.off-heap.size: 64m
taskmanager.memory.network.min: $network
taskmanager.memory.network.max: $network
taskmanager.memory.managed.size: ${slots}g
taskmanager.memory.jvm-metaspace.size: 256m
taskmanager.memory.jvm-overhead.min: 192m
taskmanager.memory.jvm-overhead.max: 192m
CONF
  fi
  [ -z "$ha" ] || cat <<CONF
high-availability.type: zookeeper
high-availability.storageDir: file://$dir/zookeeper/flink
high-availability.zookeeper.quorum: $address:$((port + 3))
high-availability.zookeeper.client.session-timeout: 10 s
high-availability.zookeeper.client.retry-wait: 500 ms
high-availability.zookeeper.client.max-retry-attempts: 20
execution.checkpointing.num-retained: $retained
CONF
  [ -z "$adaptive" ] || cat <<CONF
jobmanager.scheduler: adaptive
jobmanager.adaptive-scheduler.executing.cooldown-after-rescaling: 1 s
jobmanager.adaptive-scheduler.executing.resource-stabilization-timeout: 1 s
jobmanager.adaptive-scheduler.submission.resource-stabilization-timeout: 1 s
CONF
}

# opens prints the options that Flink needs on Java 17.
opens() { sed -n 's/^ *all: //p' "$home/conf/config.yaml"; }

# prepare creates the directory of a process, with the command that starts it. The command
# runs Java itself, because Flink's scripts start several JVMs to read the settings.
prepare() { # PROCESS
  local own=$dir/$1 jvm=(-Xmx384m) main
  mkdir -p "$own/tmp"
  cat > "$own/log4j-console.properties" <<CONF
rootLogger.level = INFO
rootLogger.appenderRef.console.ref = console
appender.console.name = console
appender.console.type = CONSOLE
appender.console.target = SYSTEM_ERR
appender.console.layout.type = PatternLayout
appender.console.layout.pattern = %d{HH:mm:ss,SSS} %-5p %c{1} - %m%n
CONF
  case $1 in
    zookeeper)
      printf '%s\n' "clientPortAddress=$address" "clientPort=$((port + 3))" "dataDir=$own/data" \
        tickTime=1000 admin.enableServer=false > "$own/zoo.cfg"
      main=(org.apache.flink.runtime.zookeeper.FlinkZooKeeperQuorumPeer --zkConfigFile "$own/zoo.cfg" --peerId 1)
      ;;
    jobmanager-*)
      configure "$1" > "$own/config.yaml"
      main=(org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint --configDir "$own")
      ;;
    taskmanager-*)
      configure "$1" > "$own/config.yaml"
      jvm+=(-XX:MaxDirectMemorySize=256m)
      [ -z "${FLINK_BENCHMARK:-}" ] || jvm=(-Xms2176m -Xmx2176m -XX:MaxDirectMemorySize=704m)
      main=(org.apache.flink.runtime.taskexecutor.TaskManagerRunner --configDir "$own")
      ;;
  esac
  [ -n "${FLINK_BENCHMARK:-}" ] || jvm+=(-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote)
  jvm+=(-Dpekko.remote.classic.startup-timeout=120s) # A busy machine exceeds the default of 10 s.
  # shellcheck disable=SC2207 # a list of words
  local command=(java "${jvm[@]}" $(opens) "-Djava.io.tmpdir=$own/tmp" "-Dlog.file=$own/log"
    "-Dlog4j.configurationFile=file:$own/log4j-console.properties" -cp "$home/lib/*" "${main[@]}")
  if [[ $1 == jobmanager-* && -n $application ]]; then
    command=(env "FLINK_CONF_DIR=$own" "FLINK_LOG_DIR=$own" "FLINK_PID_DIR=$own" "JVM_ARGS=-Djava.io.tmpdir=$own/tmp"
      "$home/bin/standalone-job.sh" start-foreground --jars "file://$application" -D "user.artifacts.base-dir=$own/tmp"
      -- ${arguments[@]+"${arguments[@]}"})
  fi
  if [[ $1 == taskmanager-* && -n $namespaces ]]; then
    isolate "$1"
    command=(ip netns exec "$(cat "$own/namespace")" "${command[@]}")
  fi
  printf '%q ' exec nohup "${command[@]}" > "$own/command"
}

# add_bridge creates the bridge that connects the namespaces, and sets address. The addresses are
# in the range that RFC 2544 reserves for tests.
add_bridge() {
  address=198.18.$((port % 256)).1
  [ -z "$(ip route show root "${address%.*}.0/24")" ] || fail "the network ${address%.*}.0/24 is in use: choose another port"
  ip link add "weir$port" type bridge || fail "creating a bridge failed: the option namespaces needs root and iproute2"
  echo "weir$port" > "$dir/bridge"
  ip address add "$address/24" dev "weir$port"
  ip link set "weir$port" up
}

# isolate creates a TaskManager's namespace. Its link to the bridge has the same name.
isolate() { # PROCESS
  local n=${1##*-} name
  name=weir$port-$n
  ip netns add "$name"
  echo "$name" > "$dir/$1/namespace"
  ip link add "$name" type veth peer name eth0 netns "$name"
  ip link set "$name" master "weir$port" up
  ip -n "$name" address add "${address%.*}.$((n + 1))/24" dev eth0
  ip -n "$name" link set eth0 up
  ip -n "$name" link set lo up
}

launch() { # DIR PROCESS
  bash "$1/$2/command" < /dev/null >> "$1/$2/out" 2>> "$1/$2/log" &
  echo $! > "$1/$2/pid"
}

# await waits until both TaskManagers have registered their slots.
await() { # DIR PORT
  local process
  for _ in $(seq 900); do
    [[ $(curl -s -m 10 "http://127.0.0.1:$2/overview") != *"\"slots-total\":$((2 * slots)),"* ]] || return 0
    for process in $(processes_in "$1"); do
      kill -0 "$(cat "$1/$process/pid")" 2>/dev/null || fail "$process exited; see $1/$process/log"
    done
    sleep 0.2
  done
  fail "the cluster did not start within 180 s; see the logs in $1"
}

start() { # DIR [PORT] [OPTION...]
  local port=${2:-18081} address=127.0.0.1 ha='' adaptive='' namespaces='' application='' option process
  local processes=(jobmanager-1 taskmanager-1 taskmanager-2) arguments=() retained=1
  check_port "$port"
  [ "$port" -le 65532 ] || usage "four ports from $port on: the last port is 65535"
  for option in "${@:3}"; do
    case $option in
      ha) ha=1 processes+=(zookeeper jobmanager-2) ;;
      adaptive) adaptive=1 ;;
      namespaces) namespaces=1 ;;
      argument=*) arguments+=("${option#*=}") ;;
      slots=[1-9] | slots=[1-9][0-9]) slots=${option#*=} ;;
      retained=[1-9] | retained=[1-9][0-9] | retained=[1-9][0-9][0-9]) retained=${option#*=} ;;
      application=*)
        [ -f "${option#*=}" ] || fail "there is no file ${option#*=}"
        application=$(full "$(dirname "${option#*=}")")/$(basename "${option#*=}")
        ;;
      *) usage "there is no option $option" ;;
    esac
  done
  install
  mkdir -p "$1"
  dir=$(full "$1")
  for process in $(processes_in "$dir"); do
    ! pid_of "$dir" "$process" > /dev/null || fail "$process is already running in $dir: stop the cluster first"
  done
  for option in 0 1 2 3; do check_free $((port + option)); done
  stop "$dir" # A cluster that was killed leaves its namespaces.
  for process in $(processes_in "$dir"); do rm -rf "${dir:?}/$process"; done
  trap 'stop "$dir"' EXIT # stop all processes if one fails to start
  [ -z "$namespaces" ] || add_bridge
  for process in "${processes[@]}"; do prepare "$process"; done
  for process in "${processes[@]}"; do launch "$dir" "$process"; done
  await "$dir" "$port"
  trap - EXIT
  echo "http://127.0.0.1:$port"
}

stop() { # DIR
  local process pid
  # The cluster keeps no data, so nothing is gained by an orderly shutdown.
  for process in $(processes_in "$1"); do
    if pid=$(pid_of "$1" "$process"); then kill -9 "$pid" 2>/dev/null || true; fi
  done
  for process in $(processes_in "$1"); do
    await_end "$1/$process/pid" "$(pattern "$1" "$process")" 20
    [ -f "$1/$process/namespace" ] || continue
    ip link delete "$(cat "$1/$process/namespace")" || true
    ip netns delete "$(cat "$1/$process/namespace")" || true
    rm "$1/$process/namespace"
  done
  if [ -f "$1/bridge" ]; then
    ip link delete "$(cat "$1/bridge")" || true
    rm "$1/bridge"
  fi
}

# control runs a command that applies to one process.
control() { # COMMAND DIR PROCESS
  local pid
  [ -f "$2/$3/command" ] || fail "there is no process $3 in $2"
  case $1 in
    kill)
      pid=$(pid_of "$2" "$3") || fail "$3 in $2 is not running"
      kill -9 "$pid"
      await_end "$2/$3/pid" "$(pattern "$2" "$3")" 20
      ;;
    restart)
      if pid=$(pid_of "$2" "$3"); then fail "$3 in $2 is already running as process $pid: kill it first"; fi
      launch "$2" "$3"
      ;;
    partition) ip link set "$(cat "$2/$3/namespace")" nomaster ;;
  esac
}

# set_links attaches the links of all namespaces to the bridge. Isolated links reach the
# JobManager, but not each other.
set_links() { # DIR on|off
  local link
  for link in $(cat "$1"/*/namespace); do
    ip link set "$link" master "$(cat "$1/bridge")"
    ip link set "$link" type bridge_slave isolated "$2"
  done
}

command=${1:-}
[ $# -eq 0 ] || shift
case $command in
  versions)
    [ $# -eq 0 ] || usage "$command takes no arguments"
    printf '%s\n' "${versions[@]}"
    ;;
  install | home)
    [ $# -eq 0 ] || usage "$command takes no arguments"
    install
    [ "$command" = install ] || echo "$home"
    ;;
  start)
    [ $# -ge 1 ] || usage "start: $# arguments"
    start "$@"
    ;;
  stop)
    [ $# -eq 1 ] || usage "stop: $# arguments"
    [ -d "$1" ] || { echo "there is nothing to stop in $1" >&2; exit 0; }
    stop "$(full "$1")"
    ;;
  kill | restart)
    [ $# -eq 2 ] || usage "$command: $# arguments"
    [ -d "$1" ] || fail "there is no directory $1"
    control "$command" "$(full "$1")" "$2"
    ;;
  partition | reconnect)
    [ $# -eq 1 ] || [ "$command $#" = 'partition 2' ] || usage "$command: $# arguments"
    [ -f "$1/bridge" ] || fail "$1 has no cluster that was started with the option namespaces"
    case "$command $#" in
      'partition 2') control partition "$(full "$1")" "$2" ;;
      'partition 1') set_links "$1" on ;;
      *) set_links "$1" off ;;
    esac
    ;;
  '') usage ;;
  *) usage "there is no command $command" ;;
esac
