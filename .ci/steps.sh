# The steps of .ci/run, which sources this file. The step NAME is the function step_NAME.
# Each step installs what it needs and does not depend on another step. Temporary files
# go into $work.

# The module of the tests that need libraries which Weir does not use.
thirdparty=internal/tests/thirdparty

# Checks gofmt and go mod tidy.
step_format() {
  local unformatted
  unformatted=$(git ls-files -z '*.go' | xargs -0 gofmt -l)
  [ -z "$unformatted" ] || fail "run gofmt -w on: $unformatted"
  go mod tidy -diff
  go -C bench mod tidy -diff
  go -C "$thirdparty" mod tidy -diff
}

# Compiles all packages of the main module and their tests. The steps lint, api and test need the same compiled
# packages. Concurrent go commands share only finished work, so without this step they compile many packages two or
# three times, which costs about six minutes of CPU time.
step_build() { go list -buildvcs=false -export -test ./... > /dev/null; }

# Runs golangci-lint on all code and tests. The linters include the type checker and the analyzers of go vet.
step_lint() {
  local lint=$PWD/scripts/golangci-lint.sh
  # With empty caches this step compiles and analyzes every dependency. Fewer garbage
  # collections make that faster.
  local -x GOGC=400 GOMEMLIMIT=4GiB
  # Separate runs would each analyze the dependencies that the modules share, for two more minutes each.
  local -x GOWORK=$work/lint.work
  go work init "$PWD" "$PWD/bench" "$PWD/$thirdparty"
  "$lint" prepare ./... ./bench/... "./$thirdparty/..."
  "$lint" run ./... ./bench/... "./$thirdparty/..."
  "$lint" run --build-tags killpoints ./internal/base/killpoint/... # Only this package has files with the tag.
  "$lint" run --build-tags invariants ./internal/base/invariants ./internal/gotype/erased ./internal/state/memory
  # Go ignores the build constraints of files that are named. With --build-tags weir_nolsm, the linter would
  # analyze all their dependencies again.
  "$lint" run internal/state/ondisk/{ondisk,omitted}.go
  "$lint" run internal/tests/nolsm/*.go
}

# Finds unused code. The prebuilt linter cannot check some packages for unused code; see .golangci.yml.
step_unused() {
  GOBIN=$work/bin GOFLAGS='' go install -ldflags=-w github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
  GOLANGCI_LINT_CACHE=$work/lint "$work/bin/golangci-lint" run --allow-parallel-runners --no-config --enable-only unused ./connector/... ./internal/operator
}

# Fails for a break of a Go name that the user docs of the newest release show and the changelog does not mention.
# Exporting the API of a release takes minutes.
step_api() { scripts/check-api.sh; }

# With the tool that has all storages, these tests take over ten minutes of CPU time, so only test-all runs them.
# The first group searches exhaustively.
slow_tests='^Test(Explorer|ExplorerFindsViolationWithout|EveryFlippedBitIsFound|DamagedLocalFiles)$'
# This group measures costs and memory.
slow_tests+='|^Test(CostIsLinearInOneKey|FunctionsPerUnit|BudgetHolds|BudgetHoldsWithManySubtasks)$'
slow_tests+='|^Test(LargeKeyInMemoryIsStreamed|BacklogOfACompressedTopicFitsInTheContainer)$'
slow_tests+='|^Test(CostFollowsSize|MillionFilesTakeLessThan100MB|ShorterRepetitions(WithLimits)?TakeLinearWork)$'
# The test of age keeps all features on heap. On lsm it keeps the short runs of each kind of state.
slow_tests+='|^TestCostDoesNotFollowAge$/./^lsm_in_one_run$'
slow_tests+='|^TestCostDoesNotFollowAge$/(windows|sessions|(window|temporal|latest)_join|pattern_with|retries|tables|view)/^lsm'
# This group repeats a test of the default tier with more kinds of state, budgets or seeds.
slow_tests+='|^TestHeapIncremental$/^(struct|string)#01$|^TestPatternsAgainstModel$/^seed_[0-9]{3}$'
slow_tests+='|^TestCheckpointsStayBoundedThrough30Runs$/^(list|map|raw|join|window)'
slow_tests+='|^TestS18SameProgramOnEveryBackend$/^(tiny|small|ample|ample_and_incremental|tiny_and_parked|less_at_last)$'
slow_tests+='|^TestS18SameProgramOnEveryBackend$/^small_(and_incremental|at_last)$|^TestLargeMapsMatchModel$/^lsm_cached$'
slow_tests+='|^Test(Chaos|ResultsSurviveFailureAndRescaling|RandomChangesOfFunctionsEndLikeAFreshJob)$/seed_1$'
slow_tests+='|^TestForgottenKeyIsLikeANewKey$/./^seed_[12]$|^TestExactlyOnceUnderFaults$/^packed_heap$'
slow_tests+='|^TestShortRunsErase$/^restarts$'
# The steps kafka and sinks run these campaigns on real servers.
slow_tests+='|^Test(KillsAtRandomMoments|StopsAndResumes)$'

# Runs the tests with the tag long, also in the module thirdparty, without the slowest tests. Searches the logs of the
# examples' tests for warnings.
step_test() {
  # Tests wait for a part of their time, so one more package than processors keeps the machine busy.
  # On a slow machine, the test of age comes close to Go's limit of ten minutes.
  summarized go test -json -p $(($(getconf _NPROCESSORS_ONLN) + 1)) -timeout 20m -skip "$slow_tests" ./...
  check_warnings_of_examples
  go -C "$thirdparty" test -count=1 ./{api,plain,rabbit,redis,sketch}test
}

# summarized runs go test -json, and prints a line for each package, the output of the tests that have failed, and the
# slowest tests. It leaves all events in $work/tests.json.
summarized() { # COMMAND...
  local version=v1.13.0
  local dist=${XDG_CACHE_HOME:-$HOME/.cache}/weir/gotestsum-$version
  need jq jq # The callers read the events, and would otherwise miss it only after all tests.
  [ -x "$dist/gotestsum" ] || GOBIN=$dist GOFLAGS='' go install "gotest.tools/gotestsum@$version"
  "$dist/gotestsum" --format standard-quiet --hide-summary skipped --jsonfile "$work/tests.json" --raw-command -- "$@"
  echo "The slowest tests:"
  "$dist/gotestsum" tool slowest --jsonfile "$work/tests.json" --num 20
}

# Fails if the test of an example has logged a warning that it does not provoke. Readers copy these tests, so the check is
# not part of them. The quickstart, which readers cannot copy, checks its own log.
check_warnings_of_examples() {
  local file name log=$work/example.log
  local -A provoked=(
    [enrich]='calls failed and were retried|the parallelism has changed'
    [kafkaexactlyonce]='poison record'
    [logfiles]='web-12.log.gz'
    [webhooks]='503 Service Unavailable'
  )
  jq -c 'select(.Package // "" | contains("/weir/examples/"))' "$work/tests.json" > "$work/examples.json"
  for file in examples/*/main_test.go; do
    name=$(basename "$(dirname "$file")")
    [ "$name" != quickstart ] || continue
    jq -j --arg suffix "/$name" 'select(.Package | endswith($suffix)) | .Output // empty' "$work/examples.json" > "$log"
    grep -q '^--- PASS' "$log" || fail "the output of the tests of examples/$name is missing"
    if grep -E '\bWARN\b|^ *warning: ' "$log" | grep -vE "${provoked[$name]:-^$}"; then
      fail "the tests of examples/$name have logged these warnings"
    fi
  done
}

# Adds the slowest tests to the step test, and the jobs and the tool on imitations of cloud storages.
step_test_all() {
  summarized go test -json -timeout 40m ./...
  check_warnings_of_examples
  go -C "$thirdparty" test -count=1 ./... # The test cache misses changes to the tool that these tests build.
}

# Runs go test without build tags, on all packages but the clients of the storages. The clients of the storages take
# minutes to compile, and few changes affect them.
step_test_quick() {
  local packages
  local -x GOFLAGS=$user_goflags
  packages=$(go list ./... | grep -v -e /weir/storage/ -e /cmd/weir/storages/ -e /deploy/example -e /internal/tests/killmatrix)
  # shellcheck disable=SC2086 # The variable is a list of words.
  go test -ldflags=-w $packages
}

# Runs go test ./... without build tags. This is the test command of the README. It fails if a test without the tag long
# needs a file with the tag.
step_test_plain() { GOFLAGS=$user_goflags go test ./...; }

# Runs the step test-all with the newest release of Go, and a few checks with the newest release candidate. The go
# command downloads the toolchain from the module proxy.
step_newest_go() {
  local toolchain
  toolchain=$(newest_toolchain)
  local -x GOTOOLCHAIN=$toolchain
  go version
  step_test_all
  check_release_candidate
}

# The newest version of Go is a release candidate in the weeks before a release. Pebble's dependency swiss excludes
# the versions that it does not know, and each of the two tags avoids that.
check_release_candidate() {
  local versions tag
  versions=$(go list -m -versions go)
  local -x GOTOOLCHAIN=go${versions##* }
  go version
  # These tests decide whether the build constraint of erased/borrow.go may admit this version.
  go test -tags untested_go_version ./{agg,codec,state} ./internal/gotype/erased
  for tag in weir_nolsm untested_go_version; do
    go run -tags "$tag" ./examples/quickstart
  done
}

newest_toolchain() { go list -m -f 'go{{.Version}}' go@latest; }

# Tests the connectors and Protobuf in a copy of the checkout after go get -u. A user's module may select newer
# dependencies than go.mod names. The copy includes uncommitted changes. The newest dependencies may need the newest Go.
step_newest_deps() {
  local copy=$work/newest-deps file toolchain
  toolchain=$(newest_toolchain)
  local -x GOTOOLCHAIN=$toolchain
  mkdir -p "$copy"
  git ls-files -z --cached --others --exclude-standard |
    while IFS= read -r -d '' file; do [ ! -e "$file" ] || printf '%s\0' "$file"; done |
    tar -c --null -T - | tar -x -C "$copy"
  go -C "$copy" get -u ./...
  go -C "$copy" mod tidy # The tests need checksums that go get does not add.
  go -C "$copy" test ./connector/... ./codec/protobuf
  go -C "$copy" test -run '^TestOpensWhatEitherAvroVersionStored$' ./codec
}

# Checks the refusals of a job, the tool, streamtest and savepoint with the tag weir_nolsm. The tests also build a job
# and the tool. They miss changes to those programs if their result is cached.
step_nolsm() { go test -count=1 -tags weir_nolsm ./internal/tests/nolsm; }

# Builds a user's module with pinned versions of an old and a current sentry-go, the Prometheus client, Protobuf and
# gRPC. It checks the error and both remedies of docs/start/install.md.
step_service() { scripts/check-service.sh pinned; }

# Runs the step service with the newest releases of its libraries.
step_newest_service() { scripts/check-service.sh newest; }

# Upgrades each dependency of the README's job alone, and compiles the packages that import it. It accepts only an error
# that docs/start/install.md quotes. The step newest-deps misses a conflict that only the upgrade of another module
# resolves.
step_each_dep() { scripts/check-service.sh each; }

# Runs the tests of codecs, connectors and tables, and the model tests of state and operators, with the tag invariants.
# The tag checks the type of every erased.Ref and every access to state memory; see internal/gotype/erased and
# internal/state/memory.
step_invariants() {
  go test -tags disable_grpc_modules,long,invariants -timeout 20m \
    ./{agg,codec,stream,table} ./connector/{filesink,kafka,postgres,splitreader} ./internal/{engine/stage,gotype/erased,operator/async,tests/operators,tests/tables}
  go test -tags disable_grpc_modules,long,invariants -run 'Invariants|Model|Equals?TheStore|TestPartials|TestTimeline|UnderSnapshots|PendingSnapshot' \
    ./state ./internal/state/{heap,lsm,memory,sequence} ./internal/operator/{windows/...,timeline}
}

# Installs the tool and the first job from the last commit: from a clone, a git mirror and a proxy folder.
step_install() { GOFLAGS=$user_goflags scripts/check-install.sh; }

# Runs the engine's concurrent packages, a job for each family of operators and two jobs on the test host with the race
# detector and the tag invariants. The race detector and the tag invariants each need another build of the engine, which
# takes longer than these tests, so they share one. The selected tests of the operators run whole jobs; their other
# tests would add minutes.
step_race_short() {
  local tags=disable_grpc_modules,invariants
  go test -race -tags "$tags,long" -skip ^TestExplorer ./internal/engine/{coord,localcopy,master,stage,worker} \
    ./internal/{gotype/erased,host/exchange,host/lease,state/download}
  go test -race -tags "$tags" -run 'Crash|RunningJob' ./internal/tests/operators
  go test -race -tags "$tags,long" -run '^Test(SavepointStopAndResume|DrainFiresAllWindows)$' ./internal/host/remote
}

# These packages hold the concurrency of the engine and the connectors. The other packages,
# and the tests that are slow under the race detector, are in race-all.
concurrent_packages=(
  ./connector/{collect,funcsink,funcsource,ratelimit,splitreader,twophase,writeahead}
  ./internal/engine/{coord,localcopy,master,recovery,stage,worker} ./internal/host/{exchange,lease}
  ./internal/{server,server/sampling,state/download,state/memory,storage,operator/async}
  ./runner/...
)
backend_packages=(./internal/state/{heap,lsm})

# The tests of the remote host usually wait, so eight run at once. With the race detector they compute, and eight jobs
# that share a processor with other packages miss their deadline of two minutes.
race_remote_host() { go test -race -timeout 20m -parallel 2 ./internal/host/remote; }

# Runs the race detector on the engine's concurrent packages, recovery, both hosts, the server and the connector kits.
step_race() {
  go test -race -timeout 20m -skip '^(TestExplorer|TestArenaModel)' "${concurrent_packages[@]}"
  race_remote_host
  go test -race -run 'Fed|Feed|Source' ./streamtest # Its other tests use a single goroutine.
  go test -race -run Async ./internal/tests/operators
  # Most tests of the backends use a single goroutine.
  go test -race -run 'UnderSnapshots|WithPendingSnapshot|FetchTogether|InUse|Abandoned|FailedFlush|InTheBackground' "${backend_packages[@]}"
}

# Runs the race detector on all of the engine and its connectors.
step_race_all() {
  local packages
  packages=$(go list -race ./... | grep -v -e '/weir/docs$' -e /examples/quickstart -e /internal/tests/killmatrix -e /internal/tests/layout -e /internal/state/lsm \
    -e '/weir/storage/' -e /cmd/weir/storages/ -e '/internal/host/remote$')
  # shellcheck disable=SC2086 # The variable is a list of words.
  go test -race -timeout 40m $packages # The tests of state by time alone take over ten minutes of CPU time.
  race_remote_host
  go -C "$thirdparty" test -race ./apitest ./sketchtest
  # The backend suite is mostly single-threaded, so only the variants with the most
  # background work run under the race detector.
  go test -race -timeout 40m -skip '^TestS18/^((tiny|small|ample)|(tiny|ample)_and_incremental)$' ./internal/state/lsm
}

# Runs the connector's acceptance tests, the tool's tests, the quickstart and a short kill matrix on a real broker.
step_kafka() {
  install_kafka
  build_short_kill_matrix
  # The step test checks the connector on an in-process broker, and kafka-all runs its other tests on real ones.
  with_broker v2 18192 short_kafka_suite '.*Acceptance' # No other step uses this port.
}

# Runs the Kafka tests and the whole kill matrix on real brokers with both transaction protocols, and the tests again
# without direct fetches.
step_kafka_all() {
  prepare_kafka
  WEIR_KAFKA_BY_CLIENT=1 go test -count=1 ./connector/kafka
  concurrently 'with_broker v2 19192 long_kafka_suite' 'with_broker v1 19292 long_kafka_suite'
}

# Runs the step kafka, with all tests of the connector, on a real Kafka 3.7.
step_kafka_3() {
  concurrently 'install_kafka kafka3' build_short_kill_matrix
  with_broker kafka3 19492 short_kafka_suite
}

# Kills the leaders of three real brokers, also with an unclean election, and lets one broker go silent.
step_kafka_cluster() {
  local dir=$work/kafka-three brokers
  prepare_kafka
  brokers=$(scripts/kafka/kafka.sh start "$dir" 19392 v2 3)
  real_tests ./connector/kafka '^TestReal(Leaderless|LeaderChanges|SilentBroker)' "WEIR_KAFKA=${brokers%%,*}" "WEIR_KAFKA_CLUSTER=$dir"
  kill_matrix Leaders -test.skip JetStream -leaders 3 -cluster "$dir" -servers "$brokers"
  kill_matrix Leaders -test.skip JetStream -leaders 3 -cluster "$dir" -servers "$brokers" -sink kafka-write-ahead
  scripts/kafka/kafka.sh stop "$dir"
}

# Runs the whole kill matrix on an in-process broker, with state in memory and on disk.
step_kill_matrix() {
  build_kill_matrix
  concurrently kill_with_state_in_memory kill_with_state_on_disk
}

# Lets an earlier release process half of the input of each job in internal/tests/upgrade, and two builds of the
# checkout the rest. The output must equal that of an uninterrupted run. It also kills the newest release between a
# checkpoint and its commit to Kafka, and resumes with the checkout.
step_upgrade() {
  scripts/build-upgrade-jobs.sh "$work/upgrade"
  scripts/postgres/postgres.sh start "$work/postgres" 19850 > /dev/null
  real_tests ./internal/tests/upgrade ^TestReal "WEIR_POSTGRES=$work/postgres" "WEIR_UPGRADE_JOBS=$work/upgrade"
  stop_servers
  mkdir "$work/release"
  git archive "$(tail -n 1 scripts/releases.txt)" | tar -x -C "$work/release"
  go -C "$work/release" test -c -tags killpoints -o "$work/released-killmatrix" ./internal/tests/killmatrix
  build_kill_matrix
  kill_matrix ReleaseIsKilled -release "$work/released-killmatrix"
  kill_matrix ReleaseIsKilled -release "$work/released-killmatrix" -sink kafka-write-ahead
}

# Compares a thousand random jobs with their models, through idle sources, failures, stops and rescales, and 30 on the
# test host. The step test runs 20 and 1.
step_random_jobs() { go test -count=1 -timeout 60m ./internal/tests/randomjobs -seeds 1000 -cluster-seeds 30; }

# Checks the resident memory of lsm jobs through a kill, restores and a savepoint, for each shape of state and for 3 GiB
# in the map of one key. It also runs every seed of state by time, and every feature in the test of age.
step_large_state() {
  go test -count=1 -timeout 30m ./internal/tests/operators -all
  go test -count=1 -timeout 20m ./internal/tests/age -all
  go test -count=1 -v -timeout 20m ./internal/tests/largestate -run BudgetHolds -all
  go test -count=1 -v -timeout 30m ./internal/tests/largestate -run BudgetHolds -state 3072 -budget 256
}

# Runs the test of scale with a counter in each block of Weir, so that it also finds scans that allocate nothing. A scan
# by slices.Contains or slices.Index runs no statement of Weir, so that package is counted too.
step_scale() {
  go test -count=1 -timeout 20m -covermode=count -coverpkg=github.com/weirstream/weir/...,slices ./internal/tests/scale
}

# Runs the PostgreSQL tests on a real server, and a short kill matrix for PostgreSQL, local files and S3.
step_sinks() {
  install_sinks
  build_short_kill_matrix
  start_sinks 18850 18550 # No other step uses these ports.
  real_tests ./connector/postgres ^TestReal "WEIR_POSTGRES=$work/postgres" "GOFLAGS=$GOFLAGS -skip=^TestRealSlow -parallel=6"
  real_tests ./examples/metering ^TestReal "WEIR_POSTGRES=$work/postgres"
  real_tests ./internal/tests/starts ^TestRealPostgres "WEIR_POSTGRES=$work/postgres" "GOFLAGS=$GOFLAGS -parallel=4"
  real_tests ./internal/tests/reports ^TestRealPostgres "WEIR_POSTGRES=$work/postgres"
  # The campaigns mostly wait, so three run at once.
  concurrently 'sink_matrix RandomMoments|Stops postgres-'{write-ahead,two-phase,upsert}
  concurrently 'sink_matrix RandomMoments|Stops files'{,-s3}
  stop_servers
}

# Runs the PostgreSQL tests, also those of tables, a standby on S3, and the whole kill matrix for PostgreSQL, local
# files, S3 and write-ahead Kafka.
step_sinks_all() {
  local mode
  prepare_sinks
  prepare_kafka
  real_tests ./connector/postgres ^TestReal "WEIR_POSTGRES=$work/postgres" "GOFLAGS=$GOFLAGS -race -skip=^TestRealSlow"
  real_tests ./examples/metering ^TestReal "WEIR_POSTGRES=$work/postgres"
  WEIR_POSTGRES=$work/postgres go test -count=1 -timeout 30m -parallel=2 ./internal/tests/tables -seeds 20 -members 1000000
  go test -count=1 -parallel=2 ./internal/tests/operators -run TablesAtEveryCheckpoint -seeds 20
  concurrently 'sink_matrix Random|EveryPoint|Stops|Paused|LostLedger postgres-'{write-ahead,two-phase,upsert}
  for mode in write-ahead two-phase upsert; do
    sink_matrix ServerCrashes "postgres-$mode"
  done
  concurrently 'sink_matrix Random|EveryPoint|Stops|Paused|LostLedger files'{,-s3}
  sink_matrix StandbyOnS3 files-s3
  concurrently 'with_broker v2 19192 write_ahead_kafka_suite' 'with_broker v1 19292 write_ahead_kafka_suite'
  stop_servers
}

# Tests silent failovers, and runs the kill matrix through PgBouncer and through the promotion of a lagging replica.
step_postgres_services() {
  prepare_sinks
  real_tests ./connector/postgres ^TestRealSlow "WEIR_POSTGRES=$work/postgres" "GOFLAGS=$GOFLAGS -skip=^TestRealSlowSource -parallel=8"
  concurrently 'sink_matrix Random|EveryPoint|Stops|Pause postgres-'{write-ahead,multi,two-phase,upsert}' -pooled'
  concurrently 'sink_matrix ReplicaIsPromoted postgres-'{write-ahead,multi}
  stop_servers
}

# Tests the PostgreSQL source through kills under pgbench, restarts, failovers and silent connections. With POSTGRES_BIN
# of version 17 or later, the failover uses a synchronized slot. A database is copied under random updates, maintenance
# and kills, also on PostgreSQL 14, 18 and 19. The newest version also runs the short tests of the sinks.
step_postgres_source() {
  need java default-jre-headless mvn maven unzip unzip xz xz-utils
  scripts/postgres/postgres.sh start "$work/postgres" 19850 > /dev/null
  real_tests ./connector/postgres ^TestRealSlowSource "WEIR_POSTGRES=$work/postgres" "GOFLAGS=$GOFLAGS -parallel=4"
  real_tests ./connector/postgres/internal/logical ^TestRealSlowSource "WEIR_POSTGRES=$work/postgres"
  real_tests ./cmd/weir/internal/command ^TestRealSlots "WEIR_POSTGRES=$work/postgres"
  real_tests ./internal/tests/age ^TestRealPostgres "WEIR_POSTGRES=$work/postgres"
  stop_servers
  postgres_on_version 14 '^TestRealSource|^TestRealSlowSourceCopies'
  postgres_on_version 18 '^TestRealSource|^TestRealSlowSourceCopies'
  postgres_on_version 19 ^TestReal -skip=^TestRealSlow
  postgres_on_version 19 '^TestRealSlowSource(Copies|ServerRestarts)'
}

# postgres_on_version runs tests of the connector on a server of another version.
postgres_on_version() ( # MAJOR TESTS [GO_FLAG]
  dist=$(mktemp -d /tmp/weir-postgresql.XXXXXX) # The server's user must reach it.
  chmod 755 "$dist"
  trap 'scripts/postgres/postgres.sh remove "$work/postgres"; rm -rf "$dist"' EXIT
  POSTGRES_BIN=$(scripts/postgres/postgres.sh fetch "$dist" "$1")
  export POSTGRES_BIN
  scripts/postgres/postgres.sh start "$work/postgres" 19850 > /dev/null
  scripts/postgres/postgres.sh pool "$work/postgres" 19851 > /dev/null
  real_tests ./connector/postgres "$2" "WEIR_POSTGRES=$work/postgres" "GOFLAGS=$GOFLAGS -parallel=4 ${3:-}"
)

# Lets the Kafka sources of tables read the events of Debezium's embedded engine on a real PostgreSQL server.
step_debezium() {
  need javac default-jdk-headless mvn maven
  scripts/debezium/debezium.sh install
  scripts/postgres/postgres.sh start "$work/postgres" 19850 > /dev/null
  real_tests ./internal/tests/tables ^TestRealDebezium "WEIR_POSTGRES=$work/postgres" WEIR_DEBEZIUM=1
  stop_servers
}

# Runs the examples, and the weir tool against a running job.
step_examples() {
  local bin=$work/bin status=0 wrong
  need curl curl
  # One command builds the programs concurrently. Each link takes seconds, so it omits those that this step does not run.
  go build -o "$bin/" ./cmd/weir ./examples/{archive,bootstrap,buffering,cardtesting,enrich,kafkaexactlyonce,keyedhistory} \
    ./examples/{logfiles,orderpayments,orderprices,ownmeters,ownsink,ownsource,quickstart,sessions}
  "$bin/keyedhistory" run
  "$bin/buffering" run --checkpoint-dir "$work/buffering"
  "$bin/ownmeters" run --checkpoint-dir "$work/ownmeters"
  "$bin/orderprices" run --checkpoint-dir "$work/orderprices"
  for wrong in buffering:--events=-1 orderprices:--orders=-1 ownmeters:--{readings=-1,meters=0}; do
    [[ $("$bin/${wrong%:*}" run "${wrong#*:}" 2>&1 || true) == --* ]] || fail "$wrong: the error does not name the flag"
  done
  "$bin/logfiles" run
  "$bin/sessions" run --input examples/sessions/testdata/clicks.jsonl
  "$bin/orderpayments" run
  "$bin/cardtesting" run
  "$bin/enrich" run
  "$bin/bootstrap" seed examples/bootstrap/testdata/balances.csv "$work/accounts"
  "$bin/bootstrap" run -s "$work/accounts" --checkpoint-dir "$work/bootstrap"
  "$bin/bootstrap" repair "$work/accounts" "$work/repaired"
  "$bin/weir" verify "$work/accounts" "$work/repaired"
  "$bin/weir" inspect "$work/repaired" --state ledger/balance --key bob
  "$bin/weir" check ./examples/bootstrap -s "$work/repaired"
  "$bin/weir" diff "$work/accounts" "$work/repaired" || status=$?
  [ "$status" -eq 1 ] || fail "weir diff exited with $status, although the snapshots differ"
  "$bin/kafkaexactlyonce" graph
  "$bin/archive" run --records 1000 --out "$work/archive"
  [ "$(sort -u "$work"/archive/*.jsonl | wc -l)" -eq 1000 ] || fail "the archive does not hold 1000 different records"
  "$bin/ownsource" run --checkpoint-dir "$work/ownsource" --crash-at 12 >"$work/lines" && fail "ownsource did not crash"
  "$bin/ownsource" run --checkpoint-dir "$work/ownsource" >>"$work/lines"
  [ "$(cut -d' ' -f2 "$work/lines" | sort -u | wc -l)" -eq 20 ] || fail "ownsource did not print 20 different lines"
  "$bin/ownsink" run --out "$work/ownsink" --crash-at 600 && fail "ownsink did not crash"
  "$bin/ownsink" run --out "$work/ownsink"
  [ "$(sort -n "$work"/ownsink/*.txt)" = "$(seq 1000)" ] || fail "ownsink did not write each number once"
  "$bin/quickstart" --records 300000 --seed 7
  scripts/operate.sh "$bin"
}

# Runs the tests of the module bench.
step_bench() { go -C bench test ./...; }

# Gives each fuzz test 3,000 inputs.
step_fuzz() { scripts/fuzz.sh 3000x; }

# Vets the code for three other platforms, and checks static binaries and the lsm backend without cgo. The lint step
# vets the host's platform. Only it runs unsafeptr and copylocks, because go vet ignores nolint comments.
step_platforms() {
  local platform program
  for platform in linux/arm64 darwin/arm64 windows/amd64; do
    echo "go vet for $platform"
    # Vet needs only the types of the compiled packages, so optimization is turned off.
    GOOS=${platform%/*} GOARCH=${platform#*/} go vet -unsafeptr=false -copylocks=false -gcflags='all=-N -l -dwarf=false' ./...
    GOOS=${platform%/*} GOARCH=${platform#*/} go -C "$thirdparty" vet -gcflags='all=-N -l -dwarf=false' ./...
  done
  for program in ./cmd/weir ./examples/quickstart; do
    CGO_ENABLED=0 go build -o "$work/static" "$program"
    [[ $(LC_ALL=C ldd "$work/static" 2>&1 || true) == *"not a dynamic executable"* ]] || fail "$program is not static with CGO_ENABLED=0"
    echo "$program is static"
  done
  # The last program is the quickstart. Pebble uses other code without cgo, too.
  "$work/static" --records 100000
  CGO_ENABLED=0 go test -skip '^TestS18' ./internal/state/lsm
  go test -tags purego ./internal/{state/keygroup,operator} # The code that other platforms use instead of assembly.
}

# The core computes, encodes and stores a job's results.
core_packages=(
  ./{agg,codec,pattern,state,stream,table,watermark,window} ./internal/{encoding,eventtime,gotype,operator,state}/...
  ./internal/engine/stage ./internal/tests/operators
)

# Runs the quickstart and the core's tests for linux/arm64 under qemu-user. On arm64, Go fuses products with sums, and
# Weir uses no assembly. An emulator on amd64 cannot show weak memory ordering. It is also slow, so the long tests are
# omitted.
step_arm64() {
  local emulator=$PWD/scripts/qemu-arm64.sh
  need qemu-aarch64 qemu-user
  local -x GOARCH=arm64 CGO_ENABLED=0 GOFLAGS="$user_goflags -vet=off -ldflags=-w"
  go run -exec "$emulator" ./examples/quickstart --records 100000
  go test -exec "$emulator" -timeout 30m "${core_packages[@]}"
}

# Runs the JetStream tests and example on real NATS servers. The tests start their own servers, and mostly wait.
step_jetstream() {
  local -x WEIR_NATS
  WEIR_NATS=$(scripts/nats/nats.sh install)
  real_tests ./connector/jetstream ^TestReal "GOFLAGS=$GOFLAGS -parallel=8"
  real_tests ./examples/jetstream ^TestReal
  real_tests ./internal/tests/starts ^TestRealJetStream "GOFLAGS=$GOFLAGS -parallel=4"
  real_tests ./internal/tests/reports ^TestRealJetStream
}

# Runs the JetStream tests with the race detector, on a slow link and on NATS 2.12. It then runs the whole kill matrix
# from JetStream to JetStream, and kills the leaders of three real servers.
step_jetstream_all() {
  local -x WEIR_NATS
  WEIR_NATS=$(scripts/nats/nats.sh install)
  real_tests ./connector/jetstream '^Test(Real|Slow)' "GOFLAGS=$GOFLAGS -race -parallel=4"
  real_tests ./internal/tests/age ^TestRealJetStream
  local oldest # The oldest series that the connector accepts.
  oldest=$(NATS_VERSION=2.12.15 scripts/nats/nats.sh install)
  # These tests need a partial batch in a full account, where 2.12 leaves a gap instead.
  local partial='GapAfterARestartOfAFullServer|PurgeOfAFullAccount|CountOfAPartialBatchExpires'
  real_tests ./connector/jetstream '^Test(Real|Slow|Oldest)' "WEIR_NATS=$oldest" "GOFLAGS=$GOFLAGS -parallel=8 -skip=$partial"
  real_tests ./examples/jetstream ^TestReal "WEIR_NATS=$oldest"
  real_tests ./examples/jetstream ^TestReal
  build_kill_matrix
  kill_matrix 'Random|EveryPoint|Stops|Paused' -sink jetstream
  kill_matrix JetStreamLeaders -sink jetstream-cluster -leaders 8
}

# Tests the manual's source for RabbitMQ on classic and quorum queues, through failures of the job and of the server.
step_rabbitmq() {
  scripts/rabbitmq/rabbitmq.sh start "$work/rabbitmq"
  real_tests "$thirdparty/rabbittest" ^TestReal "WEIR_RABBITMQ=$work/rabbitmq"
  scripts/rabbitmq/rabbitmq.sh stop "$work/rabbitmq"
}

# Tests the manual's source for Redis Streams through failures of the job and of the server.
step_redis() {
  need redis-server redis-server
  real_tests "$thirdparty/redistest" ^TestReal WEIR_REDIS=1
}

# Tests S3, Azure, HDFS and the schema registry on real servers.
step_storages() {
  local s3=WEIR_S3=$work/s3 azurite=WEIR_AZURITE=$work/azurite hdfs=WEIR_HDFS=$work/hdfs
  need java default-jre-headless mvn maven npm npm curl curl
  concurrently scripts/{hdfs/hdfs,registry/registry,azurite/azurite,s3/s3}.sh' install'
  rm -rf "$work/s3" # Another step may have left its data.
  scripts/hdfs/hdfs.sh start "$work/hdfs" 19600
  scripts/s3/s3.sh start "$work/s3" 19550
  scripts/azurite/azurite.sh start "$work/azurite" 19650
  scripts/registry/registry.sh start "$work/registry" 19750
  concurrently "real_tests ./storage/s3 ^TestReal $s3" "real_tests ./storage/azure ^TestReal $azurite" \
    "real_tests ./storage/hdfs ^TestReal $hdfs" "real_tests ./connector/kafka/registry ^TestReal WEIR_REGISTRY=$work/registry"
  # The tests above stop and restart their servers, so these tests run after them.
  real_tests "$thirdparty/storages" ^TestReal "$s3" "$azurite" "$hdfs"
  need python3 python3-venv
  scripts/python.sh install
  real_tests ./connector/kafka/registry/protoschema ^TestReal "WEIR_REGISTRY=$work/registry" "WEIR_PYTHON=$PWD/scripts/python.sh"
  stop_servers
}

# Exchanges data with pyarrow, pandas, DuckDB, fastavro and Confluent's Python serializers. The files and records of
# other writers must give the values that their own libraries read back.
step_interop() {
  local packages=(./connector/file/... ./connector/filesink ./connector/kafka/registry/...)
  need python3 python3-venv
  scripts/python.sh install
  run_without_skips "$work/interop.log" env WEIR_PYTHON="$PWD/scripts/python.sh" go test -count=1 -v -run ^TestInterop "${packages[@]}"
  grep -e '^--- PASS' "$work/interop.log" || fail "no test compared Weir with another library"
}

# Lets Spark read the output of the file sink.
step_spark() {
  need python3 python3-venv java default-jdk-headless
  scripts/python.sh --spark install
  real_tests ./connector/file/parquet ^TestRealSpark "WEIR_PYTHON=$PWD/scripts/python.sh"
}

# Checks the Java shim with its linter and tests, and its checked-in jar. It then runs the quickstart on a real cluster,
# and Flink's client against a job.
step_flink() {
  prepare_flink
  scripts/flink/shim.sh check
  flink_quickstart
  scripts/flink/client.sh "$work/client"
}

# Runs the type checker and the linter on the dashboard, and compares its checked-in files with a new build.
step_dashboard_source() {
  need node nodejs npm npm
  scripts/dashboard.sh check
}

# Adds the tests in Chromium against real jobs to the step dashboard-source.
step_dashboard() {
  step_dashboard_source
  need chromium chromium
  scripts/dashboard.sh test
}

# Runs the test cases of the alert rules, and tries the rules and the Grafana dashboard's queries on a real Prometheus.
step_prometheus() {
  need prometheus prometheus promtool prometheus
  real_tests ./deploy ^TestReal WEIR_PROMETHEUS=1
}

# Checks the systemd unit, the Kubernetes manifests on a real API server, and a rolling update, also to an incompatible
# version.
step_deploy() {
  need curl curl jq jq openssl openssl systemd-analyze systemd
  scripts/check-deploy.sh
}

# Builds deploy/Dockerfile with buildah, for a module that the newest release of Go has created. It runs the job in the
# image, stops it with SIGTERM, and resumes it.
step_image() {
  local toolchain
  need buildah buildah busybox busybox-static jq jq pgrep procps
  toolchain=$(newest_toolchain)
  GOTOOLCHAIN=$toolchain scripts/check-image.sh
}

# Runs the examples and five shuffles at a parallelism of 128 on the test host, and then the tests on real Flink
# clusters, one of them with a real Kafka broker.
step_flink_all() {
  local log=$work/flink-all.log
  local -x WEIR_NATS
  WEIR_NATS=$(scripts/nats/nats.sh install)
  prepare_flink
  need ip iproute2
  prepare_sinks
  go test -count=1 -timeout 20m ./internal/host/remote -run 'UnderFaults|TestExamples' -seeds 25 -examples -patience 9m
  go test -count=1 -timeout 20m ./internal/host/remote -run TestScale -scale 128 -watermark-interval 5s -patience 9m
  (cd internal/tests/killmatrix && WEIR_FLINK=1 run_without_skips "$log" "$work/killmatrix" -test.v -test.timeout 90m -test.run Flink \
    -test.skip 'FlinkUpgrade|FlinkShop' -s3 "$work/s3" -postgres "$work/postgres")
  grep -e '^--- PASS' -e 'kill matrix on' "$log"
  stop_servers
  prepare_kafka
  with_broker v2 19192 flink_kafka_suite
}

# Compiles the shim against Flink 1.20, and runs the quickstart on 1.20, 2.0, 2.1 and 2.2. The step "flink" covers the
# newest version.
step_flink_versions() {
  local version
  prepare_flink
  scripts/flink/shim.sh oldest
  for version in $(scripts/flink/flink.sh versions | sed '$d'); do
    echo "Flink $version"
    FLINK_VERSION=$version flink_quickstart
  done
}

# Tests kills, high availability and application mode on Flink 1.20, and moves a job from there to 2.3 and to one
# process.
step_flink_oldest() {
  local oldest
  oldest=$(scripts/flink/flink.sh versions | sed -n 1p)
  prepare_flink
  FLINK_VERSION=$oldest scripts/flink/flink.sh install
  build_kill_matrix
  FLINK_VERSION=$oldest WEIR_FLINK=1 kill_matrix 'Flink(Kills|JobManagerKills|ApplicationMode|Upgrade|Health|Autoscaling)$' -flink-kills 10 -jobmanager-kills 2
}

# Compares a job of a hundred stages on Flink 1.20 and 2.3 with the embedded job, through a kill and a rescale.
step_flink_shop() {
  local version
  prepare_flink
  build_kill_matrix
  go -C bench build -o "$work/shop" ./shop
  for version in $(scripts/flink/flink.sh versions | sed -n '1p;$p'); do
    echo "Flink $version"
    (cd internal/tests/killmatrix && FLINK_VERSION=$version WEIR_FLINK=1 run_without_skips "$work/shop.log" "$work/killmatrix" \
      -test.v -test.timeout 30m -test.run FlinkShop -shop "$work/shop")
    grep '^--- PASS' "$work/shop.log"
  done
}

# Compares sessions, the inner interval join, patterns and the Nexmark queries with Apache Flink.
step_flink_parity() {
  need java default-jdk-headless javac default-jdk-headless mvn maven
  WEIR_FLINK_PARITY=1 go -C bench test -count=1 -timeout 20m ./peers/parity
  HEAP=-Xmx1g go -C bench run ./nexmark -compare -events 300000 # The rates of so few events mean nothing.
}

# Suites that the steps share.

install_kafka() { # [kafka3]
  need java default-jre-headless mvn maven openssl openssl
  scripts/kafka/kafka.sh install "$@"
}

prepare_kafka() { concurrently install_kafka build_kill_matrix; }

prepare_flink() {
  need java default-jdk-headless javac default-jdk-headless pip python3-pip curl curl
  scripts/flink/flink.sh install
}

install_sinks() {
  need curl curl pgbouncer pgbouncer
  concurrently 'scripts/postgres/postgres.sh install' 'scripts/s3/s3.sh install'
}

# start_sinks starts PostgreSQL, PgBouncer on the next port, and an S3 server.
start_sinks() { # POSTGRES_PORT S3_PORT
  rm -rf "$work/s3" # Another step may have left its data.
  scripts/postgres/postgres.sh start "$work/postgres" "$1" > /dev/null
  scripts/postgres/postgres.sh pool "$work/postgres" $(($1 + 1)) > /dev/null
  scripts/s3/s3.sh start "$work/s3" "$2"
}

prepare_sinks() {
  concurrently install_sinks build_kill_matrix
  start_sinks 19850 19550
}

sink_matrix() { kill_matrix "$1" -sink "$2" -postgres "$work/postgres" -s3 "$work/s3" "${@:3}"; } # TESTS SINK [FLAG...]

write_ahead_kafka_suite() {
  kill_matrix 'Random|EveryPoint|Stops|Paused|^TestOutages|LostLedger' -sink kafka-write-ahead -servers "$WEIR_KAFKA"
}

flink_quickstart() {
  local address
  address=$(scripts/flink/flink.sh start "$work/flink" 19900)
  go run ./examples/quickstart --flink "$address" --records 100000 --json
  scripts/flink/flink.sh stop "$work/flink"
}

flink_kafka_suite() { WEIR_FLINK=1 kill_matrix 'FlinkKills|FlinkOutages' -flink-kills 10 -servers "$WEIR_KAFKA"; }

# with_broker runs a function with WEIR_KAFKA set to a new broker.
with_broker() { # v1|v2|kafka3 PORT FUNCTION [ARGUMENT...]
  local dir=$work/kafka-$3-$1 address
  address=$(scripts/kafka/kafka.sh start "$dir" "$2" "$1" 1 secure)
  echo "Kafka ($1) at $address"
  WEIR_KAFKA=$address WEIR_KAFKA_TLS=$dir/tls "${@:3}"
  scripts/kafka/kafka.sh stop "$dir"
}

kafka_tests() { # [CONNECTOR_TESTS]
  real_tests ./connector/kafka "^Test${1:-.*}\$/^real\$"
  real_tests ./cmd/weir/internal/command '^Test.*$/^real$' "GOFLAGS=$GOFLAGS -skip=^TestRealSlots" # That test needs PostgreSQL.
  real_tests ./internal/tests/starts '^Test(Rebuilt|DryRunBeside)/^real$'
  real_tests ./internal/tests/starts '^TestKafka/^real$/^(missing_directory|fresh|other_writers)$'
  real_tests ./internal/tests/tables '^Test(KafkaTableEquals|ReloadDeletes)/^real$'
  real_tests ./examples/kafkaexactlyonce ^TestReal
  go run ./examples/quickstart --records 200000 --bootstrap-servers "$WEIR_KAFKA"
}

short_kafka_suite() { # [CONNECTOR_TESTS]
  kafka_tests "$@"
  concurrently "kill_matrix RandomMoments|Stops -servers $WEIR_KAFKA" \
    "kill_matrix RandomMoments|Stops -sink kafka-write-ahead -servers $WEIR_KAFKA"
}

long_kafka_suite() {
  kafka_tests
  real_tests ./connector/kafka '^Test.*$/^real$' WEIR_KAFKA_BY_CLIENT=1
  whole_kill_matrix -servers "$WEIR_KAFKA" -cluster "${WEIR_KAFKA_TLS%/tls}"
}

kill_with_state_in_memory() {
  whole_kill_matrix
  kill_matrix ConfirmedSend -seeds 5 -kills 30
  kill_matrix 'LocalCopy|AfterLatest|LostLedger'
  go test -count=1 -race ./internal/tests/killmatrix -run Random
}

kill_with_state_on_disk() {
  WEIR_TEST_STATE_BACKEND=lsm go test -count=1 ./internal/host/local
  kill_matrix 'RandomMoments|EveryPoint|ConfirmedSend|LocalFiles|LocalCopy' -lsm
}

# whole_kill_matrix kills the job at 50 random moments and at every kill point.
whole_kill_matrix() { # [FLAG...]
  kill_matrix Random -seeds 5 "$@"
  kill_matrix 'EveryPoint|Stops|Paused|^TestOutages|AtLeastOnce|EventTime|SetAside' "$@"
  kill_matrix 'Random|Stops' -sink kafka-two-phase "$@"
}

build_kill_matrix() { go test -c -tags killpoints -o "$work/killmatrix" ./internal/tests/killmatrix; }

# Kills at random moments need no kill points, whose tag would compile the engine and the connectors again.
build_short_kill_matrix() { go test -c -o "$work/killmatrix" ./internal/tests/killmatrix; }

# kill_matrix uses an in-process broker unless the flags name brokers.
kill_matrix() { # TESTS [FLAG...]
  local log
  log=$(mktemp "$work/log.XXXXXX")
  (cd internal/tests/killmatrix && run_without_skips "$log" "$work/killmatrix" -test.v -test.timeout 40m -test.run "$@")
  grep 'kill matrix on' "$log" || fail "the kill matrix killed nothing"
}

# real_tests runs the tests of a package that need a server.
real_tests() { # DIRECTORY TESTS [VARIABLE=VALUE...]
  local log passed
  log=$(mktemp "$work/log.XXXXXX")
  run_without_skips "$log" env "${@:3}" go -C "$1" test -count=1 -timeout 25m -v -run "$2" .
  # A parent test passes even if none of its subtests uses the server, so it is not counted.
  passed=$(grep -cE -- '--- PASS: (Test[A-Za-z0-9]*/real|TestReal)' "$log") || fail "no test of $1 used the server"
  echo "$1: $passed tests passed on a real server"
}

# Helpers.

fail() { echo "$*" >&2; exit 1; }

# need installs the Debian package of each missing command.
need() { # [COMMAND PACKAGE]...
  local missing=()
  while [ $# -gt 0 ]; do
    command -v "$1" > /dev/null || missing+=("$2")
    shift 2
  done
  [ ${#missing[@]} -gt 0 ] || return 0
  apt-get update -qq && apt-get install -y -qq "${missing[@]}" > /dev/null || fail "install these packages: ${missing[*]}"
}

# run_without_skips runs verbose tests and fails if one fails or is skipped.
run_without_skips() { # LOG COMMAND...
  local kept
  if ! "${@:2}" > "$1" 2>&1; then
    grep -B 20 -e '--- FAIL' "$1" | tail -150 || true
    tail -60 "$1"
    kept=$(mktemp "${TMPDIR:-/tmp}/weir-failed.XXXXXX") # A rare failure may not come again, and $work is deleted.
    cp "$1" "$kept"
    fail "failed, with the whole output in $kept: ${*:2}"
  fi
  ! grep -B 2 -e '--- SKIP' "$1" || fail "a test was skipped although its server is running: ${*:2}"
}

# concurrently runs commands at once and prints the output of each as one block. Each
# argument is a command that is split into words at spaces.
concurrently() { # COMMAND...
  local commands=("$@") logs pids=() failed='' i words
  logs=$(mktemp -d "$work/logs.XXXXXX")
  for i in "${!commands[@]}"; do
    read -ra words <<< "${commands[i]}"
    ("${words[@]}") > "$logs/$i" 2>&1 &
    pids+=($!)
  done
  for i in "${!commands[@]}"; do
    wait "${pids[i]}" || failed+=$'\n'"  ${commands[i]}"
    cat "$logs/$i"
  done
  [ -z "$failed" ] || fail "failed:$failed"
}

stop_servers() {
  local dir
  for dir in "$work"/{kafka-*,flink,s3,azurite,hdfs,registry,rabbitmq}; do
    [ -d "$dir" ] || continue
    local name=${dir##*/}
    "scripts/${name%%-*}/${name%%-*}.sh" stop "$dir" || true
  done
  [ ! -d "$work/postgres" ] || scripts/postgres/postgres.sh remove "$work/postgres" || true
}
