package runner

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/control/dryrun"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/stream"
)

// settings holds the sources of options other than the job's build function.
type settings struct {
	configFile string
	environ    []string
	schemes    []storage.Scheme
	// calls and flags override what the code sets.
	calls, flags []config.Entry
	// ownFlags is declare.Job.Flags.
	ownFlags string
	// http is the default of http.address, "" for no server.
	http string
	// onFlink is true if the job is for a cluster, and atSubmit if this process only plans the job.
	onFlink, atSubmit bool
	// shippedFile and shippedEnviron are the options from the file and the environment at submit.
	shippedFile, shippedEnviron []config.Entry
	// clusterEnviron holds the variables that all jobs of a cluster share.
	clusterEnviron []string
}

// job is a job that is built and configured, but does not run yet.
type job struct {
	graph  *graph.Graph
	plan   *graph.Plan
	values *config.Set
	kafka  *jobcontext.Kafka
	// configErr is the reason why the job cannot run with these values, or nil. The graph command
	// still shows such a job.
	configErr error
	// batch is true if the job runs in batch mode.
	batch bool
	// dryRunDir is empty unless the job is a dry run.
	dryRunDir dryrun.Dir
}

// usageError is an invalid command line or configuration.
type usageError struct{ err error }

func (e usageError) Error() string { return e.err.Error() }
func (e usageError) Unwrap() error { return e.err }

// buildError is an error in the job's definition.
type buildError struct{ err error }

func (e buildError) Error() string { return e.err.Error() }
func (e buildError) Unwrap() error { return e.err }

// describe calls the job's build function. It converts a panic into an error, because a panic must
// not crash a service that embeds the job.
func describe(j *stream.Job, build func(*stream.Job)) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("building the job: panic: %v\n%s", p, debug.Stack())
		}
	}()
	build(j)
	return nil
}

// prepare builds the job and resolves its options. The error is a usageError or a buildError, and
// lists all problems of its kind.
func prepare(name string, build func(*stream.Job), s settings) (*job, error) {
	described := stream.NewJob(name)
	declared, _ := declare.Open(described)
	declared.Flags = s.ownFlags
	if err := describe(described, build); err != nil {
		return nil, buildError{err}
	}
	g, err := described.Build()
	if err != nil {
		return nil, buildError{err}
	}
	values := config.New(nodeIDs(g)...)
	errs := []error{values.Apply(config.File, s.shippedFile)}
	if s.configFile != "" {
		errs = append(errs, values.ReadFile(s.configFile))
	}
	errs = append(errs, values.Environ(s.environ), values.Apply(config.Environment, s.shippedEnviron))
	errs = append(errs,
		values.Apply(config.Code, codeEntries(described.Options())),
		values.Apply(config.Code, s.calls),
		values.Apply(config.Flag, s.flags),
		values.ClusterEnviron(s.clusterEnviron, sinkIDs(g), mayUseKafka(debug.ReadBuildInfo())))
	values.Resolve()
	parallelism := runtime.GOMAXPROCS(0)
	if s.onFlink {
		parallelism = 1 // It only validates the plan: the cluster chooses the default.
	}
	errs = append(errs, values.SetDefault(config.Parallelism, itoa(parallelism)))
	if s.atSubmit && passwordIsOnCluster(values) {
		errs = append(errs, values.SetDefault(config.KafkaPassword, "set on the cluster"))
	}
	if s.http != "" {
		errs = append(errs, values.SetDefault(config.HTTPAddress, s.http))
	}
	kafka, err := values.Kafka()
	err = errors.Join(err, values.CheckPostgres(), checkBackend(values))
	if err := errors.Join(append(errs, err)...); err != nil {
		return nil, usageError{err}
	}
	kafka.Fetches = jobcontext.NewFetchBudget(config.Get[int64](values, config.KafkaSourceMemory), memory.Limit())
	j := &job{graph: g, values: values, kafka: kafka}
	j.batch, err = local.IsBatch(g, stream.RuntimeMode(j.text(config.RuntimeMode)))
	if err := j.implyInterval(); err != nil {
		return nil, usageError{err}
	}
	j.configErr = errors.Join(err, j.check(s.onFlink))
	if !s.onFlink && j.serves(config.HTTPAddress) {
		j.configErr = errors.Join(j.configErr, values.CheckHTTP())
	}
	if err := j.configureBadRecords(s.schemes); err != nil {
		return nil, usageError{err}
	}
	if err := j.configureDryRun(s.onFlink); err != nil {
		return nil, usageError{err}
	}
	if err := j.configureScheduledRun(s.onFlink); err != nil {
		return nil, usageError{err}
	}
	// A stop is the regular end of any other job.
	hasEnd := g.ScheduledRun || isBounded(g)
	g.FailsIfInterrupted = hasEnd && config.Get[bool](values, config.FailIfInterrupted)
	g.SetDecimalForm(j.text(jobcontext.DecimalFormKey))
	g.CommitPace = j.text(config.CommitPace)
	g.DiscardLabel = j.text(snapshot.DiscardEventTimeKey)
	g.StateRequired = config.Get[bool](values, config.StateRequired) && !j.isDryRun()
	g.LocalCopyDir = j.text(config.LocalCopyDir)
	g.Reprocess.StartAt, g.Reprocess.PublishFrom = values.Millis(config.StartAt), values.Millis(config.PublishFrom)
	j.plan, err = g.Plan(config.Get[int](values, config.Parallelism), config.Get[int](values, config.MaxParallelism))
	if err != nil {
		return nil, usageError{err}
	}
	return j, nil
}

// checkBackend returns an error if the options select a state backend that the program lacks.
func checkBackend(values *config.Set) error {
	v := values.Value(config.StateBackend)
	if err := ondisk.Check("use heap"); err != nil && v.Text == config.LSM {
		return fmt.Errorf("%s: %s is lsm, but %w", v.Origin, v.Key, err)
	}
	return nil
}

// check returns an error for options that conflict with each other or with the job.
func (j *job) check(onFlink bool) error {
	c := j.checkpoints()
	errs := []error{c.Validate(), j.restarts().Validate(), j.checkSinks(onFlink)}
	if !j.batch {
		errs = append(errs, j.graph.ValidateStreaming())
	}
	return errors.Join(errs...)
}

// warnings returns messages about settings that are valid but probably mistakes.
func (j *job) warnings() []string {
	out := append(slices.Clone(j.values.Warnings()), j.graph.Warnings()...)
	const little = 1 << 20
	if n := config.Get[int64](j.values, config.LSMMemory); n > 0 && n < little {
		out = append(out, fmt.Sprintf("%s is %d bytes: nearly all state will be read from disk and written back each time", config.LSMMemory, n))
	}
	set, raised := j.duration(config.CheckpointInterval), j.checkpoints().Interval
	if j.choosesInterval() && set > 0 && raised > set {
		out = append(out, fmt.Sprintf("%s is raised from %v to %v, the value of %s", config.CheckpointInterval, set, raised, config.CheckpointMinPause))
	}
	if dir := j.text(config.CheckpointDir); j.graph.LocalCopyDir != "" && (dir == "" || dir == config.MemoryDir) {
		out = append(out, fmt.Sprintf("%s has no effect without a directory or URL in %s",
			config.LocalCopyDir, config.CheckpointDir))
	}
	return append(out, replayWarnings(j.graph)...)
}

func (j *job) duration(key string) time.Duration { return config.Get[time.Duration](j.values, key) }
func (j *job) integer(key string) int            { return config.Get[int](j.values, key) }
func (j *job) text(key string) string            { return config.Get[string](j.values, key) }
func (j *job) number(key string) float64         { return config.Get[float64](j.values, key) }

// checkpoints returns the effective checkpoint options, with defaults filled in.
func (j *job) checkpoints() checkpoint.Options {
	c := checkpoint.Options{
		Interval:          j.duration(config.CheckpointInterval),
		Mode:              checkpoint.ExactlyOnce,
		Timeout:           j.duration(config.CheckpointTimeout),
		MinPause:          j.duration(config.CheckpointMinPause),
		MaxConcurrent:     j.integer(config.CheckpointConcurrent),
		TolerableFailures: j.integer(config.CheckpointTolerable),
		Retained:          j.integer(config.CheckpointRetained),
		Retention:         checkpoint.RetainAlways,
		Dir:               j.text(config.CheckpointDir),
		SavepointDir:      j.text(config.SavepointDir),
	}
	c.Incremental = config.Get[bool](j.values, config.CheckpointIncremental)
	c.EraseWithin = j.duration(config.EraseWithin)
	c.WorldReadable = config.Get[bool](j.values, config.WorldReadable)
	if j.text(config.CheckpointMode) == config.AtLeastOnce {
		c.Mode = checkpoint.AtLeastOnce
	}
	switch j.text(config.CheckpointRetention) {
	case config.DeleteOnCancel:
		c.Retention = checkpoint.DeleteOnCancel
	case config.DeleteAlways:
		c.Retention = checkpoint.DeleteAtEnd
	}
	if j.isDryRun() {
		c.Interval = 0
		c.MinPause = 0
		c.Dir = ""
		c.SavepointDir = ""
	}
	if j.batch {
		local.Chunk(&c)
	}
	c.EnsureDefaults()
	return c
}

// delay returns a restart delay of at least one millisecond, because the strategies replace zero
// with their default.
func (j *job) delay(key string) time.Duration { return max(j.duration(key), time.Millisecond) }

// restarts returns the effective restart strategy.
func (j *job) restarts() checkpoint.Restart {
	var r checkpoint.Restart = checkpoint.None{}
	switch j.text(config.RestartType) {
	case config.RestartFixed:
		if attempts := j.integer(config.FixedAttempts); attempts != 0 {
			r = checkpoint.FixedDelay{Attempts: attempts, Delay: j.delay(config.FixedDelay)}
		}
	case config.RestartFailureRate:
		r = checkpoint.FailureRate{Max: j.integer(config.RateMax), Interval: j.duration(config.RateInterval), Delay: j.delay(config.RateDelay)}
	case config.RestartExponential:
		e := checkpoint.ExponentialDelay{
			Initial: j.delay(config.BackoffInitial), Max: j.duration(config.BackoffMax),
			Multiplier: j.number(config.BackoffMultiplier), Jitter: j.number(config.BackoffJitter),
			ResetAfter: j.duration(config.BackoffReset), Attempts: j.integer(config.BackoffAttempts),
		}
		if e.Jitter == 0 {
			e.Jitter = -1 // its zero value means the default
		}
		r = e
	}
	return checkpoint.DefaultRestart(r, true)
}

// engineOptions converts the effective options for the engine.
func (j *job) engineOptions() local.Options {
	return local.Options{
		Parallelism:           j.integer(config.Parallelism),
		MaxParallelism:        j.integer(config.MaxParallelism),
		Checkpoint:            j.checkpoints(),
		Restart:               j.restarts(),
		Failover:              local.Failover(j.text(config.Failover)),
		RestorePath:           j.text(config.RestorePath),
		Claim:                 j.text(config.ClaimMode) == config.Claim,
		AllowNonRestoredState: config.Get[bool](j.values, config.AllowNonRestored),
		BufferTimeout:         j.duration(config.BufferTimeout),
		WatermarkInterval:     j.duration(config.WatermarkInterval),
		RuntimeMode:           stream.RuntimeMode(j.text(config.RuntimeMode)),
		StateBackend:          local.Backend(j.text(config.StateBackend)),
		HeapMemory:            config.Get[int64](j.values, config.HeapMemory),
		LSMMemory:             config.Get[int64](j.values, config.LSMMemory),
		LSMDir:                j.text(config.LSMDir),
		CheckWire:             config.Get[bool](j.values, config.CheckWire),
		StopTimeout:           cmp.Or(j.duration(config.StopTimeout), -1), // The engine replaces 0 with its default.
	}
}

// codeEntries returns the options that the job's build function set. Zero values count as unset.
func codeEntries(o stream.JobOptions) []config.Entry {
	var es entries
	es.integer(config.Parallelism, o.Parallelism)
	es.integer(config.MaxParallelism, o.MaxParallelism)
	es.duration(config.BufferTimeout, o.BufferTimeout)
	es.duration(config.WatermarkInterval, o.WatermarkInterval)
	es.text(config.RuntimeMode, string(o.RuntimeMode))
	es.text(config.StateBackend, string(o.StateBackend))
	c := o.Checkpoint
	es.duration(config.CheckpointInterval, c.Interval)
	es.text(config.CheckpointMode, string(c.Mode))
	es.duration(config.CheckpointTimeout, c.Timeout)
	es.duration(config.CheckpointMinPause, c.MinPause)
	es.integer(config.CheckpointConcurrent, c.MaxConcurrent)
	es.integer(config.CheckpointTolerable, c.TolerableFailures)
	es.integer(config.CheckpointRetained, c.Retained)
	es.text(config.CheckpointRetention, string(c.Retention))
	es.duration(config.EraseWithin, c.EraseWithin)
	es.text(config.CheckpointDir, c.Dir)
	es.text(config.SavepointDir, c.SavepointDir)
	if c.Incremental {
		es.text(config.CheckpointIncremental, "true")
	}
	if c.WorldReadable {
		es.text(config.WorldReadable, "true")
	}
	if o.Restart != nil {
		es.restart(checkpoint.DefaultRestart(o.Restart, true))
	}
	return es
}

// entries collects settings that are not the zero value.
type entries []config.Entry

func (es *entries) text(key, text string) {
	if text != "" {
		*es = append(*es, config.Entry{Key: key, Text: text})
	}
}

func (es *entries) integer(key string, n int) {
	if n != 0 {
		es.text(key, itoa(n))
	}
}

func (es *entries) duration(key string, d time.Duration) {
	if d != 0 {
		es.text(key, d.String())
	}
}

func (es *entries) attempts(key string, n int) {
	if n == checkpoint.Unlimited {
		es.text(key, "infinite")
		return
	}
	es.text(key, itoa(n))
}

// restart sets every parameter of the strategy, so that none is inherited from a lower layer.
func (es *entries) restart(r checkpoint.Restart) {
	decimal := func(key string, f float64) { es.text(key, strconv.FormatFloat(f, 'g', -1, 64)) }
	switch r := r.(type) {
	case checkpoint.None:
		es.text(config.RestartType, config.RestartNone)
	case checkpoint.FixedDelay:
		es.text(config.RestartType, config.RestartFixed)
		es.attempts(config.FixedAttempts, r.Attempts)
		es.duration(config.FixedDelay, r.Delay)
	case checkpoint.FailureRate:
		es.text(config.RestartType, config.RestartFailureRate)
		es.integer(config.RateMax, r.Max)
		es.duration(config.RateInterval, r.Interval)
		es.duration(config.RateDelay, r.Delay)
	case checkpoint.ExponentialDelay:
		es.text(config.RestartType, config.RestartExponential)
		es.duration(config.BackoffInitial, r.Initial)
		es.duration(config.BackoffMax, r.Max)
		decimal(config.BackoffMultiplier, r.Multiplier)
		decimal(config.BackoffJitter, r.Jitter)
		es.duration(config.BackoffReset, r.ResetAfter)
		es.attempts(config.BackoffAttempts, r.Attempts)
	}
}

func itoa(n int) string { return strconv.Itoa(n) }
