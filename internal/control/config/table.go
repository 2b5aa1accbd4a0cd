package config

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/settings"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// The keys of the options.
const (
	Parallelism       = "parallelism.default"
	MaxParallelism    = "pipeline.max-parallelism"
	WatermarkInterval = "pipeline.auto-watermark-interval"
	CheckWire         = "pipeline.check-wire"
	ShareVertices     = "pipeline.share-vertices"
	RuntimeMode       = "execution.runtime-mode"
	BufferTimeout     = "execution.buffer-timeout.interval"

	CheckpointInterval    = "execution.checkpointing.interval"
	CheckpointDir         = "execution.checkpointing.dir"
	SavepointDir          = "execution.checkpointing.savepoint-dir"
	LocalCopyDir          = "execution.checkpointing.local-copy-dir"
	CheckpointStorage     = "execution.checkpointing.storage"
	CheckpointMode        = "execution.checkpointing.mode"
	CheckpointTimeout     = "execution.checkpointing.timeout"
	CheckpointIncremental = "execution.checkpointing.incremental"
	WorldReadable         = "execution.checkpointing.world-readable"
	StopTimeout           = "execution.stop.timeout"
	CheckpointMinPause    = "execution.checkpointing.min-pause"
	CommitPace            = "execution.checkpointing.commit-pace"
	CheckpointConcurrent  = "execution.checkpointing.max-concurrent-checkpoints"
	CheckpointTolerable   = "execution.checkpointing.tolerable-failed-checkpoints"
	CheckpointRetained    = "execution.checkpointing.num-retained"
	CheckpointRetention   = "execution.checkpointing.externalized-checkpoint-retention"
	RestorePath           = "execution.state-recovery.path"
	ClaimMode             = "execution.state-recovery.claim-mode"
	StateRequired         = recovery.StateRequiredKey
	AllowNonRestored      = "execution.state-recovery.ignore-unclaimed-state"

	StateBackend = "state.backend.type"
	HeapMemory   = "state.backend.heap.memory"
	LSMMemory    = "state.backend.lsm.memory"
	LSMDir       = "state.backend.lsm.dir"
	EraseWithin  = "state.erase-within"

	Failover          = "jobmanager.execution.failover-strategy"
	RestartType       = "restart-strategy.type"
	FixedAttempts     = "restart-strategy.fixed-delay.attempts"
	FixedDelay        = "restart-strategy.fixed-delay.delay"
	RateMax           = "restart-strategy.failure-rate.max-failures-per-interval"
	RateInterval      = "restart-strategy.failure-rate.failure-rate-interval"
	RateDelay         = "restart-strategy.failure-rate.delay"
	BackoffInitial    = "restart-strategy.exponential-delay.initial-backoff"
	BackoffMax        = "restart-strategy.exponential-delay.max-backoff"
	BackoffMultiplier = "restart-strategy.exponential-delay.backoff-multiplier"
	BackoffJitter     = "restart-strategy.exponential-delay.jitter-factor"
	BackoffReset      = "restart-strategy.exponential-delay.reset-backoff-threshold"
	BackoffAttempts   = "restart-strategy.exponential-delay.attempts-before-reset-backoff"

	HTTPAddress        = "http.address"
	HTTPAuthentication = "http.authentication"
	HTTPToken          = "http.token"
	HTTPTokenFile      = "http.token-file"
	HTTPCertificate    = "http.tls.certificate"
	HTTPKey            = "http.tls.key"
	HTTPSavepointDirs  = "http.savepoint-dirs"
	MetricsAddress     = "metrics.address"

	LogLevel  = "log.level"
	LogFormat = "log.format"
)

// The values of options that offer a choice.
const (
	ExactlyOnce = "EXACTLY_ONCE"
	AtLeastOnce = "AT_LEAST_ONCE"

	RetainAlways   = "RETAIN_ON_CANCELLATION"
	DeleteOnCancel = "DELETE_ON_CANCELLATION"
	DeleteAlways   = "NO_EXTERNALIZED_CHECKPOINTS"

	Heap = "heap"
	LSM  = "lsm"
	// Flink's backend names. memory maps to heap with snapshots in memory, filesystem and hashmap
	// map to heap, and rocksdb maps to lsm.
	backendMemory     = "memory"
	backendFilesystem = "filesystem"
	backendHashMap    = "hashmap"
	backendRocksDB    = "rocksdb"

	storageJobManager = "jobmanager"
	storageFilesystem = "filesystem"

	Streaming = "STREAMING"
	Batch     = "BATCH"
	Automatic = "AUTOMATIC"

	NoClaim = "NO_CLAIM"
	Claim   = "CLAIM"

	FailoverRegion = "region"
	FailoverFull   = "full"

	RestartNone        = "none"
	RestartFixed       = "fixed-delay"
	RestartFailureRate = "failure-rate"
	RestartExponential = "exponential-delay"

	// MemoryDir is the checkpoint directory that keeps snapshots in memory.
	MemoryDir = "memory:"

	// HTTPOff is the value of http.address and metrics.address that disables the server.
	HTTPOff = "off"

	// AuthenticationToken and AuthenticationNone are the values of http.authentication.
	AuthenticationToken = "token"
	AuthenticationNone  = "none"
)

// options lists all options in the order of the documentation.
var options = append([]*Option{
	{Key: Parallelism, Kind: integer(1, 1<<15), DefaultText: "number of CPUs", Flag: "parallelism", Short: "p", Arg: "N",
		Help: "Number of subtasks for each operator that does not set its own parallelism."},
	{Key: MaxParallelism, Kind: integer(1, 1<<15), DefaultText: "128, more above 85 subtasks", Specials: []Special{{Text: "-1"}},
		Help: "Number of key groups, which is the upper limit of the parallelism. After the job's first snapshot, only weir regroup can change it. -1 selects the default."},
	{Key: ShareVertices, Kind: choice(ShareAuto, ShareAlways, ShareNever), Default: ShareAuto,
		Help: "Whether the stages of one depth and parallelism share a vertex on Flink. With auto, they do in a job of more than 64 stages."},
	{Key: WatermarkInterval, Kind: duration(1e6), Default: inMillis(settings.DefaultWatermarkInterval),
		Specials: []Special{{Text: "0", Note: "periodic watermarks cannot be turned off, so the default interval applies"}},
		Help:     "How often a busy subtask emits watermarks."},
	{Key: RuntimeMode, Kind: choice(Streaming, Batch, Automatic), Default: Streaming, Flag: "runtime-mode", Arg: "MODE",
		Help: "STREAMING, BATCH or AUTOMATIC. BATCH needs bounded sources: event time does not advance until they end, and results are emitted once, at the end. AUTOMATIC selects BATCH if all sources are bounded."},
	{Key: CheckWire, Kind: boolean(), Default: "false", Flag: "check-wire", FlagYields: true,
		Help: "Encode and decode all records between stages and all events of sources, to find out in one process whether they could travel between processes, as on Flink. The job is slower."},
	{Key: BufferTimeout, Kind: duration(1e6), Default: inMillis(settings.DefaultBufferTimeout),
		Old:      []string{"execution.buffer-timeout"},
		Specials: []Special{{Text: "0", Means: "1 ms"}, {Text: "-1", Note: "a batch never waits without a limit, so the default timeout applies"}},
		Help:     "Maximum time that a record waits for its batch to fill. 0 means 1 ms."},

	{Key: CheckpointInterval, Kind: duration(1e6), DefaultText: "10 s with a directory", Flag: "checkpoint-interval", Arg: "DURATION",
		Specials: []Special{{Text: "0"}, {Text: "-1"}},
		Help:     "Time from the start of one checkpoint to the start of the next. 0 and -1 turn periodic checkpoints off, and let an unbounded job write to other systems without a directory."},
	{Key: CheckpointDir, Kind: text(), DefaultText: "none", Flag: "checkpoint-dir", Arg: "DIR", Old: []string{"state.checkpoints.dir"},
		Help: "Directory for checkpoints, which turns them on. It is required with an interval, and for an unbounded job that writes to another system. It may be a URL such as s3://bucket/weir if the job includes that storage. \"memory:\" keeps checkpoints in memory, for tests."},
	{Key: CheckpointStorage, Kind: choice(storageFilesystem, storageJobManager), Default: storageFilesystem, Old: []string{"state.checkpoint-storage"},
		Help: "Checkpoint storage, by its Flink name. jobmanager keeps snapshots in memory if no directory is set."},
	{Key: SavepointDir, Kind: text(), DefaultText: "none", Old: []string{"state.savepoints.dir"},
		Help: "Default directory or URL for savepoints."},
	{Key: CheckpointMode, Kind: choice(ExactlyOnce, AtLeastOnce), Default: ExactlyOnce,
		Help: "EXACTLY_ONCE aligns barriers. AT_LEAST_ONCE does not, so records after a barrier may be counted twice after a failure."},
	{Key: CheckpointTimeout, Kind: duration(1e6), Default: "10 min",
		Help: "A checkpoint that takes longer than this is aborted and counts as failed."},
	{Key: CheckpointMinPause, Kind: duration(0), Default: "0 ms",
		Help: "Minimum time from the completion of one checkpoint to the start of the next. A value above 0 requires max-concurrent-checkpoints to be 1."},
	{Key: CommitPace, Kind: choice(coord.PaceAuto, coord.PaceNever),
		Default: coord.PaceAuto,
		Help:    "Whether periodic checkpoints, and those that a source asks for, wait for a sink whose commits take longer than the interval. Set never if your own sink commits many checkpoints as fast as one."},
	{Key: CheckpointConcurrent, Kind: integer(1, math.MaxInt32), Default: "1",
		Help: "Maximum number of checkpoints in progress at the same time. Savepoints may exceed it."},
	{Key: CheckpointTolerable, Kind: tolerable(), Default: "0",
		Help: "Number of consecutive checkpoints that may fail with storage errors or timeouts before the job fails."},
	{Key: CheckpointIncremental, Kind: boolean(), Default: "true", Old: []string{"state.backend.incremental"},
		Help: "Write only the changes since the previous checkpoint, unless most keys have changed. This costs up to 8 bytes of memory per key. With false, each checkpoint of the heap backend writes all state into its own folder. The lsm backend ignores false."},
	{Key: LocalCopyDir, Kind: localDir(), DefaultText: "no local copy",
		Help: "Local directory for a copy of the newest checkpoint. A restart on this machine reads only what the copy " +
			"lacks, and a standby keeps its copy up to date. Jobs and processes may share the directory."},
	{Key: WorldReadable, Kind: boolean(), Default: "false",
		Help: "Give all users access to new files of checkpoints and savepoints, as far as the umask allows. By default only owner and group have access."},
	{Key: StopTimeout, Kind: duration(0), Default: "25 s",
		Help: "A stop that makes no progress for this long is aborted, and the job fails with its last checkpoint kept. 0 waits without a limit."},
	{Key: CheckpointRetained, Kind: integer(1, math.MaxInt32), Default: "3", Old: []string{"state.checkpoints.num-retained"},
		Help: "Number of completed checkpoints to retain, unless they are older than half of state.erase-within."},
	{Key: CheckpointRetention, Kind: choice(RetainAlways, DeleteOnCancel, DeleteAlways, "retain="+RetainAlways, "delete-on-cancel="+DeleteOnCancel, "delete="+DeleteAlways), Default: RetainAlways,
		Help: "What happens to checkpoints when the job ends: they are always retained, deleted if the job is cancelled, or deleted."},
	{Key: RestorePath, Kind: text(), DefaultText: "the job's newest snapshot, if there is one", Flag: "restore", Short: "s", Arg: "PATH", Old: []string{"execution.savepoint.path"},
		Help: "Restore from this checkpoint or savepoint (its directory or its _metadata file). It applies once: rerunning the same command resumes from the job's newest snapshot."},
	{Key: ClaimMode, Kind: choice(NoClaim, Claim), Default: NoClaim, Flag: "claim-mode", Arg: "MODE", Old: []string{"execution.savepoint-restore-mode"},
		Help: "Who owns the restored snapshot. With no-claim you keep it, and the job's checkpoints soon stop depending on its files. With claim the job owns it and deletes it like its own checkpoints, so no other job may restore from it."},
	{Key: AllowNonRestored, Kind: boolean(), Default: "false", Flag: "allow-non-restored-state", Short: "n", Old: []string{"execution.savepoint.ignore-unclaimed-state"},
		Help: "Drop restored state that matches no operator of the job, or no state name of its operator, instead of refusing to start."},
	{Key: StateRequired, Kind: boolean(), Default: "false",
		Help: "Refuse to start if there is no snapshot to resume from, as when a volume is missing, unless --fresh is given."},
	{Key: snapshot.DiscardEventTimeKey, Kind: text(), DefaultText: "event time is restored",
		Help: "Discard all restored watermarks, as after a correction of timestamps. The value is any label, such as today's date. It applies once: snapshots record the label, and only another label discards again. Windows that have fired can fire again."},
	{Key: StartAt, Kind: instant(), DefaultText: "the start position of each source", Flag: "start-at", FlagYields: true, Arg: "TIME",
		Help: "When the job starts with empty state, begin its Kafka and JetStream sources at this event time, such as 2026-03-01T09:00:00Z. Sources with watermark.NoEventTime keep their own start. The job remembers the time."},
	{Key: PublishFrom, Kind: instant(), DefaultText: "all results; with a start time, from the first complete window", Flag: "publish-from", FlagYields: true, Arg: "TIME",
		Help: "Hold back from the sinks all results before this event time, which includes the windows that end at it. A stop reports the time for the job that takes over. The job remembers the time."},
	{Key: DryRunDir, Kind: text(), DefaultText: "no dry run", Flag: "dry-run", FlagYields: true, Arg: "DIR",
		Help: "Rehearse beside the running job: restore a copy of its snapshot, read the real sources, and write the records of each sink as JSON lines to this new local directory."},
	{Key: DryRunAsyncCalls, Kind: boolean(), Default: "false", Flag: "allow-async-calls", FlagYields: true,
		Help: "Let a dry run make the calls of AsyncMap and KeyedAsyncMap, as it may if they only look something up. Otherwise a dry run of a job with such operators is refused."},
	{Key: UntilCaughtUp, Kind: boolean(), Default: "false", Flag: "until-caught-up", FlagYields: true,
		Help: "Read what has arrived until this start, commit the output, take a final snapshot and exit with code 0. Open windows stay open, and the same command continues from there. It needs a checkpoint directory."},
	{Key: FailIfInterrupted, Kind: boolean(), Default: "true",
		Help: "Exit with code 1 if a bounded job or a run with --until-caught-up is stopped or canceled before it has processed its input, so that a scheduler repeats it. A stop still takes its final snapshot."},
	{Key: OvertakeQuiet, Kind: boolean(), Default: "false",
		Help: "With --until-caught-up, let an input with records move event time on without an idle input that has none " +
			"in this run, even behind KeepFirstTime or AssignEventTime. Each run then publishes its windows, but older " +
			"results that the idle input gives later are late."},

	{Key: StateBackend, Kind: backend(), Default: Heap,
		Flag: "state-backend", Arg: "NAME", Old: []string{"state.backend"},
		Help: "Where keyed state is stored. heap (Flink's hashmap) keeps it in memory. lsm (in place of Flink's rocksdb) spills state that does not fit in memory to local disk."},
	{Key: HeapMemory, Kind: size(), DefaultText: "75% of the memory available to the process",
		Help: "Memory limit for keyed state with the heap backend, across all subtasks. Above it, the job fails with an error that names the largest states, before the operating system kills the process. On macOS and Windows there is no limit by default."},
	{Key: LSMMemory, Kind: size(), DefaultText: "40% of the memory available to the process",
		Help: "Memory budget of the lsm backend, across all subtasks. The process needs twice this amount plus 128 mb, and more with hundreds of keyed subtasks or with very large values. On macOS and Windows the default is 1 gb."},
	{Key: LSMDir, Kind: text(), DefaultText: "the temporary directory", Old: []string{"state.backend.rocksdb.localdir"},
		Help: "Local directory of the lsm backend. Jobs may share it: each creates a private folder there. Files left by a killed process are removed at the next start."},
	{Key: EraseWithin, Kind: duration(time.Second), Default: "168 h",
		Help: "Time within which a cleared, overwritten or expired value leaves the checkpoints, the local copy and the files of lsm. The default is seven days. A job rewrites its shared files gradually, four to seven times within this time, and retains no earlier checkpoint that is older than half of it."},

	{Key: RestartType, Kind: choice(RestartNone, "off=none", "disable=none", RestartFixed, "fixeddelay="+RestartFixed, RestartFailureRate, "failurerate="+RestartFailureRate,
		RestartExponential, "exponentialdelay="+RestartExponential),
		DefaultText: "exponential-delay if a checkpoint interval is set, else none", Old: []string{"restart-strategy"},
		Help: "Restart strategy to apply when the job fails."},
	{Key: Failover, Kind: choice(FailoverRegion, FailoverFull), Default: FailoverRegion,
		Help: "Which subtasks restart after a failure. region restarts the subtasks that exchange records with the failed subtask, or the whole job if they include an exactly-once sink. full always restarts the whole job."},
	{Key: FixedAttempts, Kind: attempts(0), Default: "1", Help: "Number of restarts before the job fails permanently."},
	{Key: FixedDelay, Kind: duration(0), Default: "1 s", Help: "Delay before each restart."},
	{Key: RateMax, Kind: integer(1, math.MaxInt32), Default: "1", Help: "Maximum number of failures per interval after which the job still restarts."},
	{Key: RateInterval, Kind: duration(1e6), Default: "1 min", Help: "The interval in which failures are counted."},
	{Key: RateDelay, Kind: duration(0), Default: "1 s", Help: "Delay before each restart."},
	{Key: BackoffInitial, Kind: duration(0), Default: "1 s", Help: "Delay before the first restart."},
	{Key: BackoffMax, Kind: duration(1e6), Default: "1 min", Help: "Maximum delay before a restart."},
	{Key: BackoffMultiplier, Kind: decimal(1, math.Inf(1)), Default: "1.5", Help: "Factor by which the delay grows from one restart to the next."},
	{Key: BackoffJitter, Kind: decimal(0, 1), Default: "0.1", Help: "Maximum random fraction added to or subtracted from the delay, so that jobs do not restart at the same time."},
	{Key: BackoffReset, Kind: duration(1e6), Default: "10 min", Help: "The delay returns to its initial value after the job runs this long without a failure."},
	{Key: BackoffAttempts, Kind: attempts(1), Default: "infinite", Help: "Number of restarts before the job fails permanently. The count is reset together with the delay."},

	{Key: HTTPAddress, Kind: text(), DefaultText: "8081, or a free port if that is taken", Flag: "http", Arg: "ADDR",
		Help: "Serve the dashboard, the REST API, /healthz, /readyz and /metrics at HOST:PORT. A port alone (\":8081\" or \"8081\") listens only on the loopback interface, and port 0 selects a free port. " +
			"\"off\" disables the server, so the weir command cannot reach the job. runner.Run starts no server unless this option is set."},
	{Key: HTTPAuthentication, Kind: choice(AuthenticationToken, AuthenticationNone), Default: AuthenticationToken,
		Help: "\"none\" turns the token off, for a client that cannot send it. Every user of the machine can then read the job's data and stop the job. It is allowed only on the loopback interface."},
	{Key: HTTPToken, Kind: bearerToken(), DefaultText: "a generated token", Protects: true,
		Help: "Token that requests must send as \"Authorization: Bearer TOKEN\", except those for /metrics, /healthz, /readyz and the dashboard's static files. A configured token is never logged or shown. The weir command finds a generated token by itself."},
	{Key: HTTPTokenFile, Kind: text(), DefaultText: "none", Protects: true,
		Help: "File with the token, instead of http.token. A new token in the file applies from the next request."},
	{Key: HTTPCertificate, Kind: text(), DefaultText: "no TLS", Protects: true,
		Help: "PEM file with the server's certificate chain. With it, http.address serves only HTTPS. A renewed certificate applies from the next connection."},
	{Key: HTTPKey, Kind: text(), DefaultText: "the certificate's file",
		Help: "PEM file with the unencrypted private key of the server's certificate."},
	{Key: HTTPSavepointDirs, Kind: locations(), DefaultText: "no limit", Protects: true,
		Help: "Directories and URLs below which requests may write and delete savepoints. The default directory for savepoints is always allowed."},
	{Key: MetricsAddress, Kind: text(), DefaultText: "none", Flag: "metrics", FlagYields: true, Arg: "ADDR",
		Help: "Also serve /metrics, /healthz and /readyz, and nothing else, at HOST:PORT, without a token or TLS. A port alone listens only on the loopback interface. It works with --http off."},
	{Key: LogLevel, Kind: choice("debug", "info", "warn", "warning=warn", "error"), Default: "info", Flag: "log-level", Arg: "LEVEL",
		Help: "Minimum log level: debug, info, warn or error."},
	{Key: LogFormat, Kind: choice("text", "json"), Default: "text", Flag: "log-format", Arg: "FORMAT",
		Help: "Format of the log on standard error: text or json."},
}, slices.Concat(badRecordOptions, kafkaOptions, postgresOptions)...)

// tolerable is the kind of a failure count. "infinite" and -1 mean no limit.
func tolerable() Kind {
	k := integer(-1, math.MaxInt32)
	return Kind{Name: k.Name, Allowed: "an integer, at least 0, or infinite", parse: func(text string) (any, error) {
		if text == "infinite" {
			return -1, nil
		}
		return k.parse(text)
	}}
}

// backend is the kind of a state backend name. It also accepts Flink's short names, and the names
// of Flink's backend classes and their factories, with or without a package.
func backend() Kind {
	k := choice(Heap, LSM,
		"hashmap="+backendHashMap, "HashMapStateBackend="+backendHashMap,
		"filesystem="+backendFilesystem, "FsStateBackend="+backendFilesystem,
		"memory="+backendMemory, "jobmanager="+backendMemory, "MemoryStateBackend="+backendMemory,
		"rocksdb="+backendRocksDB, "RocksDBStateBackend="+backendRocksDB, "EmbeddedRocksDBStateBackend="+backendRocksDB,
		"forst="+backendRocksDB, "ForStStateBackend="+backendRocksDB)
	byName := k.parse
	k.parse = func(text string) (any, error) {
		name := text[strings.LastIndexByte(text, '.')+1:]
		return byName(strings.TrimSuffix(name, "Factory"))
	}
	return k
}

// Options returns all options in the order of the documentation. The caller must not modify them.
func Options() []*Option { return options }

// inMillis formats a default of the engine as the value of an option.
func inMillis(d time.Duration) string { return fmt.Sprintf("%d ms", d.Milliseconds()) }
