#!/usr/bin/env bash
# Checks the systemd unit and the Kubernetes manifests in deploy, without a service manager or a node:
#
#   - systemd-analyze must accept the unit and rate it as well confined;
#   - a real Kubernetes API server must accept the manifests under the restricted Pod
#     Security Standard;
#   - the binary must run, answer the probes and stop with the arguments and the environment
#     of each file. Only addresses, the root of paths and the contents of secrets are replaced;
#   - a version that cannot restore the state must never pass the Deployment's readiness probe.
#
# It needs curl, jq, openssl, systemd-analyze and micromamba, and the ports 19600 to 19649.
# KUBERNETES_DIST is where the Kubernetes programs are kept (default:
# ${XDG_CACHE_HOME:-$HOME/.cache}/weir/kubernetes-VERSION).
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/server.sh
[ $# -eq 0 ] || usage "there are no arguments"
version=1.34.3
dist=${KUBERNETES_DIST:-${XDG_CACHE_HOME:-$HOME/.cache}/weir/kubernetes-$version}
etcd_port=19600 peer_port=19601 api_port=19602 s3_port=19603
work=$(mktemp -d)
job=$work/out/job
token=$(openssl rand -hex 16)
declare -A pids ports

finish() {
  local status=$?
  # shellcheck disable=SC2046 # The output is a list of process ids.
  { kill -9 $(jobs -p) || true; wait; } 2> /dev/null
  scripts/s3/s3.sh stop "$work/s3" 2> /dev/null
  [ "$status" -eq 0 ] || tail -n 15 "$work"/*.log >&2
  rm -rf "$work"
}
trap finish EXIT

await() { # COMMAND...
  local deadline=$((SECONDS + 120))
  until "$@" > /dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || fail "timed out: $*"
    sleep 0.2
  done
}

# start_job runs the binary with the words of FILE, one on each line: the variables, "run" and the
# flags. Absolute paths are moved below ROOT. The metrics use PORT, and the API the next port.
# The variable job names the binary.
start_job() { # NAME FILE ROOT PORT
  local words
  check_free "$4"
  mkdir -p "$3/tmp" "$3/etc/visits"
  [ -e "$3/etc/visits/token" ] || install -m 440 <(echo "$token") "$3/etc/visits/token"
  mapfile -t words < <(sed -E "s#(^|=)/#\1$3/#; s#0\.0\.0\.0:9464#127.0.0.1:$4#; s#127\.0\.0\.1:8081#127.0.0.1:$(($4 + 1))#; s#^run\$#$job\nrun#" "$2")
  env -i "TMPDIR=$3/tmp" "${words[@]}" > "$work/$1.out" 2> "$work/$1.log" &
  pids[$1]=$! ports[$1]=$4
}

probe() { curl -fsS "http://127.0.0.1:${ports[$1]}$2"; } # NAME PATH

has_metric() { grep -q "^$2" <<< "$(probe "$1" /metrics)"; } # NAME PATTERN

api() { curl -sS "${@:2}" "http://127.0.0.1:$((${ports[$1]} + 1))/weir/status"; } # NAME [OPTION...]

# await_leader waits for a checkpoint, and checks the token and the number of the attempt.
await_leader() { # NAME ATTEMPT
  await has_metric "$1" weir_checkpoint_last_timestamp_seconds
  [ "$(api "$1" -o /dev/null -w '%{http_code}')" = 401 ] || fail "$1 answers without the token"
  [ "$(api "$1" -H "Authorization: Bearer $token" | jq .attempt)" = "$2" ] || fail "$1 does not run attempt $2"
}

stop_job() { # NAME
  kill "${pids[$1]}"
  wait "${pids[$1]}" || fail "$1 exited with code $? after SIGTERM"
}

check_unit() {
  local unit=$work/visits.service findings
  sed "s#/usr/local/bin/visits#$job#" deploy/systemd/visits.service > "$unit"
  # An unknown setting is only a warning, so any output counts.
  findings=$(systemd-analyze verify "$unit" 2>&1) && [ -z "$findings" ] || fail "systemd-analyze verify: $findings"
  systemd-analyze security --offline=true --threshold=20 "$unit" | tail -n 1
  { sed -n 's/^Environment=//p' "$unit"; sed -n 's/^ExecStart=[^ ]* //p' "$unit" | tr ' ' '\n'; } |
    sed 's#%S#/var/lib#; s#%C#/var/cache#; s#%d#/etc/visits#' > "$work/unit.words"
  start_job unit "$work/unit.words" "$work/host" 19610
  await_leader unit 1
  stop_job unit
  ! grep -q ^RestartPreventExitStatus "$unit" || fail "the unit must restart the job after a crash, whose exit code is 2"
  echo "systemd: the unit is valid, and its command runs and stops"
}

kubectl() {
  "$dist/bin/kubectl" --kubeconfig /dev/null --cache-dir "$work/kubectl" --server "https://127.0.0.1:$api_port" \
    --certificate-authority "$work/certs/apiserver.crt" --token "$token" "$@"
}

start_api_server() {
  local port etcd=http://127.0.0.1:$etcd_port
  [ -x "$dist/bin/kube-apiserver" ] ||
    micromamba create -y -q -p "$dist" -c conda-forge "kubernetes-server=$version" "kubernetes-client=$version" etcd >&2 ||
    fail "cannot install Kubernetes $version: install micromamba, or set KUBERNETES_DIST"
  for port in $etcd_port $peer_port $api_port; do check_free "$port"; done
  openssl ecparam -name prime256v1 -genkey -noout -out "$work/accounts.key"
  echo "$token,admin,admin,system:masters" > "$work/tokens.csv"
  "$dist/bin/etcd" --data-dir "$work/etcd" --listen-client-urls "$etcd" --advertise-client-urls "$etcd" \
    --listen-peer-urls "http://127.0.0.1:$peer_port" > "$work/etcd.log" 2>&1 &
  pids[etcd]=$!
  "$dist/bin/kube-apiserver" --etcd-servers "$etcd" --bind-address 127.0.0.1 --secure-port "$api_port" \
    --advertise-address 127.0.0.1 --endpoint-reconciler-type none --service-cluster-ip-range 10.0.0.0/24 \
    --cert-dir "$work/certs" --token-auth-file "$work/tokens.csv" --authorization-mode RBAC \
    --service-account-issuer test --service-account-key-file "$work/accounts.key" \
    --service-account-signing-key-file "$work/accounts.key" > "$work/apiserver.log" 2>&1 &
  pids[apiserver]=$!
  await kubectl get --raw /readyz
  await kubectl label namespace default pod-security.kubernetes.io/{enforce,warn}=restricted
  kubectl create serviceaccount default > /dev/null
}

# check_manifest writes the job's container to NAME.json, and its words for start_job to NAME.words.
check_manifest() { # NAME
  local apply=(apply --dry-run=server --validate=strict --warnings-as-errors)
  kubectl "${apply[@]}" -f "deploy/kubernetes/$1.yaml" -o json | jq '.items[0].spec | .jobTemplate.spec // .' > "$work/spec.json"
  # The server matches volume mounts to volumes only in a pod, which a controller would create.
  jq '[.volumeClaimTemplates[]?.metadata.name | {name: ., persistentVolumeClaim: {claimName: .}}] as $claims
    | .template | .apiVersion = "v1" | .kind = "Pod" | .metadata.name = "visits" | .spec.volumes += $claims' "$work/spec.json" |
    kubectl "${apply[@]}" -f - > /dev/null
  jq '.template.spec.containers[0]' "$work/spec.json" > "$work/$1.json"
  jq -r '(.env[] | "\(.name)=\(.value)"), .args[]' "$work/$1.json" > "$work/$1.words"
  jq -e '[.volumeMounts[].mountPath + "/"] as $mounts | [.args[], "=" + .env[].value | capture("=(?<path>/.*)").path + "/"]
    | all(. as $path | $mounts | any(. as $mount | $path | startswith($mount)))' "$work/$1.json" > /dev/null ||
    fail "$1.yaml names a path outside its volumes"
  jq -e '[.volumeMounts[].mountPath + "/"] as $mounts | [.env[] | select(.name | test("(LSM|LOCAL_COPY)_DIR$")).value + "/"]
    | map(. as $path | $mounts | map(select(. as $mount | $path | startswith($mount))) | max) | unique | length == 1' \
    "$work/$1.json" > /dev/null || fail "$1.yaml has the lsm folder and the local copy on different mounts"
  echo "Kubernetes $version accepts $1.yaml"
}

await_probes() { # NAME MANIFEST
  local path
  for path in $(jq -r '.livenessProbe, .readinessProbe | .httpGet.path' "$work/$2.json"); do
    await probe "$1" "$path"
  done
}

run_statefulset() {
  start_job first "$work/statefulset.words" "$work/volume" 19612
  await_probes first statefulset
  stop_job first
  sed 's/--parallelism=.*/--parallelism=3/' "$work/statefulset.words" > "$work/rescaled.words"
  start_job rescaled "$work/rescaled.words" "$work/volume" 19614
  await_leader rescaled 2
  stop_job rescaled
  echo "StatefulSet: the job runs, stops and resumes with another parallelism"
}

# The first run leaves its window open, and the second run closes it.
run_cronjob() {
  local input=$work/cron/var/lib/visits/input second mount
  # A new volume has only the directories that the pod mounts.
  for mount in $(jq -r '.volumeMounts[].mountPath' "$work/cronjob.json"); do
    mkdir -p "$work/cron$mount"
  done
  for second in 01 11; do
    echo "{\"Page\": \"home\", \"At\": \"2026-01-01T00:00:${second}Z\"}" > "$input/$second.jsonl"
    start_job "cron-$second" "$work/cronjob.words" "$work/cron" 19624
    wait "${pids[cron-$second]}" || fail "a scheduled run exited with code $?"
  done
  [ ! -s "$work/cron-01.out" ] && grep -q '00:00:00 home 1' "$work/cron-11.out" || fail "the second scheduled run does not continue the first"
  echo "CronJob: each run exits with code 0, and the next run continues"
}

start_replica() { # NAME PORT
  start_job "$1" "$work/replica.words" "$work/$1" "$2"
  await_probes "$1" deployment
}

completed_checkpoints() { probe "$1" /metrics | awk '/^weir_checkpoints_total.*"completed"/ { print $2 }'; } # NAME

# stall_rollout starts a version whose operator has another id, and probes it from its start until the leader has
# completed two more checkpoints.
stall_rollout() { # LEADER PORT
  local job=$work/out/renamed path goal written deadline
  sed 's/"count"/"total"/' deploy/example/main.go > "$work/renamed.go"
  go build -o "$job" "$work/renamed.go"
  deadline=$((SECONDS + 120))
  path=$(jq -r .readinessProbe.httpGet.path "$work/deployment.json")
  goal=$(($(completed_checkpoints "$1") + 2))
  written=$(wc -l < "$work/$1.out")
  start_job renamed "$work/replica.words" "$work/renamed" "$2"
  until [ "$(completed_checkpoints "$1")" -ge "$goal" ] && [ "$(wc -l < "$work/$1.out")" -gt "$written" ]; do
    ! probe renamed "$path" > /dev/null 2>&1 || fail "the incompatible version is ready"
    [ "$SECONDS" -lt "$deadline" ] || fail "$1 makes no progress beside the incompatible version"
    sleep 0.05
  done
  await probe renamed '/readyz?standby=true&warm=true' # Only the check keeps it from being ready.
  [[ $(curl -sS "http://127.0.0.1:$2$path") == *'state of operator "count"'* ]] || fail "the probe does not give the reason"
  [ "$(grep -c 'would fail if it took over' "$work/renamed.log")" = 1 ] || fail "the refusal is not logged exactly once"
  await_leader "$1" 1
  stop_job renamed
  echo "Deployment: an incompatible version never becomes ready, and the old one keeps committing"
}

run_deployment() {
  local endpoint
  endpoint=$(scripts/s3/s3.sh start "$work/s3" "$s3_port")
  mkdir "$work/s3/data/my-bucket"
  printf '%s\n' AWS_REGION=us-east-1 AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=testsecret "AWS_ENDPOINT_URL=$endpoint" \
    AWS_EC2_METADATA_DISABLED=true | cat - "$work/deployment.words" > "$work/replica.words"
  start_replica old-1 19616
  await_leader old-1 1
  start_replica old-2 19618
  await has_metric old-2 'weir_job_state{.*"standing by".* 1$'
  await has_metric old-2 'weir_standby_lag_bytes{.* 0$'
  stall_rollout old-1 19626
  # A rolling update stops an old pod only when a new pod is ready.
  start_replica new-1 19620
  stop_job old-2
  start_replica new-2 19622
  stop_job old-1
  await find_leader new-1 new-2
  await_leader "$leader" 2
  grep -q "restoring with the local copy" "$work/$leader.log" || fail "$leader has not used its local copy"
  stop_job "$standby"
  stop_job "$leader"
  echo "Deployment: standbys are ready, and one takes over in a rolling update"
}

# find_leader sets leader and standby if one of two replicas runs the job.
find_leader() { # NAME NAME
  if probe "$1" /readyz; then leader=$1 standby=$2; else probe "$2" /readyz && leader=$2 standby=$1; fi
}

go build -o "$job" ./deploy/example
start_api_server
check_manifest statefulset
check_manifest deployment
check_manifest cronjob
{ kill -9 "${pids[apiserver]}" "${pids[etcd]}"; wait "${pids[apiserver]}" "${pids[etcd]}" || true; } 2> /dev/null
rm "$work"/{apiserver,etcd}.log
check_unit
run_statefulset
run_cronjob
run_deployment
