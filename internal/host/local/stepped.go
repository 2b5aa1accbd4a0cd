package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/buildinfo"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

// Stepped is a job that a test drives step by step. All subtasks run on the caller's goroutine, one
// after the other, only while a method is running, and with the caller's clock. The plan,
// operators, state, routing and snapshots are the same as in a Job. There is no coordinator,
// enumerator or committer: the caller assigns splits, and sinks publish as they write.
//
// A Stepped is not safe for concurrent use. After a method has returned an error, only Close may be
// called.
type Stepped struct {
	job    string
	opts   SteppedOptions
	ctx    context.Context
	cancel context.CancelCauseFunc
	pool   *memory.Pool
	// worker and wiring are nil if they could not be built.
	worker *worker.Worker
	wiring *wiring
	// pending is the snapshot in progress.
	pending pendingSnapshot
}

// pendingSnapshot collects the subtasks' answers to a barrier.
type pendingSnapshot struct {
	acks []coord.Ack
	err  error
}

// SteppedOptions are the options of a Stepped.
type SteppedOptions struct {
	// Parallelism and MaxParallelism are as in Options.
	Parallelism, MaxParallelism int
	// Attempt is the number of the attempt, at least 1.
	Attempt int64
	// From is the snapshot to restore, or nil to start from scratch.
	From *StoredSnapshot
	// Blobs is the storage to which snapshots are written.
	Blobs storage.Blobs
	// LSMDir, if not empty, selects the lsm backend, with this local directory and without a cache.
	LSMDir string
	// Now is the wall clock in milliseconds since the epoch.
	Now func() int64
	// Logger receives the log. If it is nil, the log is discarded.
	Logger *slog.Logger
	// Rounds bounds the work of one call of Settle. In a round, each subtask handles up to about
	// 100,000 records or timers. The default is 100.
	Rounds int
}

// StoredSnapshot is the location of a snapshot.
type StoredSnapshot struct {
	Blobs storage.Blobs
	Dir   string
}

// NewStepped builds the subtasks and opens their operators. Close must follow unless there is an
// error.
func NewStepped(g *graph.Graph, o SteppedOptions) (*Stepped, error) {
	if o.Rounds == 0 {
		o.Rounds = 100
	}
	s := &Stepped{job: g.Job, opts: o, pool: memory.NewPool(0)}
	// The monitor only counts. Tests drop records on purpose, and may require an empty log.
	monitor := health.NewMonitor(slog.New(slog.DiscardHandler))
	s.ctx, s.cancel = context.WithCancelCause(health.NewContext(context.Background(), monitor))
	if err := s.open(g); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Stepped) open(g *graph.Graph) error {
	o := Options{Parallelism: s.opts.Parallelism, MaxParallelism: s.opts.MaxParallelism, Logger: s.opts.Logger}
	o.ensureDefaults()
	plan, restored, err := s.plan(o.configure(g), o)
	if err != nil {
		return err
	}
	c := worker.Config{
		Job: s.job, Lineage: s.job, Attempt: s.opts.Attempt, Plan: plan, Stepped: true, Now: s.opts.Now, Pool: s.pool,
		Logger: o.Logger, OperatorLogger: o.Logger,
		Blobs: mem.New(), FirstCheckpoint: 1,
	}
	if s.opts.LSMDir != "" {
		c.LSM = &worker.LSMConfig{Dir: s.opts.LSMDir, Memory: memory.NoBudget}
	}
	if s.worker, err = worker.New(c); err != nil {
		return err
	}
	out := newWiring(plan)
	newQueue := func(_, _ *worker.SubtaskConfig, _ int) queue { return &fifo{} }
	if err := (wirer{worker: s.worker, from: restored, reporter: steppedReporter{s}, newQueue: newQueue}).wire(s.ctx, out.ids, out); err != nil {
		return err
	}
	s.wiring = out
	for _, f := range out.frontiers { // The caller takes the place of the enumerators.
		f.EnumeratorStarted()
	}
	for _, t := range out.tasks {
		if err := t.Open(); err != nil {
			return err
		}
	}
	return nil
}

// plan loads the snapshot to restore, if there is one, and plans the job for it.
func (s *Stepped) plan(g *graph.Graph, o Options) (*graph.Plan, *worker.Restored, error) {
	from := s.opts.From
	if from == nil {
		return master.Plan(g, nil, o.planOptions(), o.Logger)
	}
	m, err := snapshot.Load(s.ctx, from.Blobs, from.Dir)
	if err != nil {
		return nil, nil, err
	}
	plan, restored, err := master.Plan(g, m, o.planOptions(), o.Logger)
	if err != nil {
		return nil, nil, err
	}
	restored.Blobs, restored.Dir = from.Blobs, from.Dir
	return plan, restored, nil
}

// Assign sends splits to a subtask of a source, followed by NoMoreSplits.
func (s *Stepped) Assign(source string, subtask int, splits ...[]byte) {
	t := s.wiring.task(stage.TaskID{Stage: source, Subtask: subtask})
	t.PostEvent(stage.SourceEvent{Splits: splits})
	t.PostEvent(stage.SourceEvent{NoMoreSplits: true})
}

// Settle runs the subtasks until all are idle. It fails if they are still busy after
// SteppedOptions.Rounds rounds.
func (s *Stepped) Settle() error { return s.SettleWithin(s.opts.Rounds) }

// SettleWithin is Settle with another bound in place of SteppedOptions.Rounds.
func (s *Stepped) SettleWithin(rounds int) error {
	for range rounds {
		worked := false
		for _, t := range s.wiring.tasks {
			did, err := t.Work()
			if err != nil {
				return err
			}
			worked = worked || did
		}
		if s.ctx.Err() != nil {
			return context.Cause(s.ctx)
		}
		if !worked {
			return nil
		}
	}
	return s.notIdleError(rounds)
}

// notIdleError returns the error for a job that is still busy after the given number of rounds.
func (s *Stepped) notIdleError(rounds int) error {
	bound := fmt.Sprintf("the job does not become idle: a step is limited to %d rounds, each of up to %d batches of records or %d timers in a subtask",
		rounds, stage.WorkSteps, stage.WorkTimers)
	for _, t := range s.wiring.tasks {
		if firing := t.Firing(); firing != "" {
			return fmt.Errorf("%s, and timers are still due in %s. A timer that sets itself again for a time that has already come fires forever; if the timers do end, take smaller steps", bound, firing)
		}
	}
	return fmt.Errorf("%s; take smaller steps", bound)
}

// Alarm returns the earliest time, in milliseconds since the epoch, at which a processing-time
// timer may be due. ok is false if there is no such timer.
func (s *Stepped) Alarm() (millis int64, ok bool) {
	for _, t := range s.wiring.tasks {
		if at, has := t.NextTimer(); has && (!ok || at < millis) {
			millis, ok = at, true
		}
	}
	return millis, ok
}

// Snapshot sends a barrier through all subtasks, stores the snapshot as checkpoint id, and returns
// its location. The storage must not have a checkpoint with that ID yet.
func (s *Stepped) Snapshot(id int64) (*StoredSnapshot, error) {
	b := &stage.Barrier{ID: id, Kind: snapshot.Checkpoint, Triggered: s.opts.Now()}
	b.Target.Blobs, b.Target.Dir = s.opts.Blobs, snapshot.CheckpointDir(s.job, id)
	s.pending = pendingSnapshot{}
	s.wiring.links(s.wiring.ids).SendBarrier(s.wiring.plan, b)
	if err := errors.Join(s.Settle(), s.pending.err); err != nil {
		return nil, err
	}
	if n := len(s.pending.acks); n != len(s.wiring.tasks) {
		return nil, fmt.Errorf("%d of %d subtasks took part in the snapshot", n, len(s.wiring.tasks))
	}
	m := &snapshot.Metadata{
		Weir: buildinfo.Read().Weir, Release: snapshot.Release, Job: s.job, Lineage: s.job, Attempt: s.opts.Attempt, ID: id,
		Kind: b.Kind, Triggered: b.Triggered, Completed: s.opts.Now(), KeyHash: keygroup.HashName,
	}
	m.Operators, m.Files = coord.Assemble(s.pending.acks)
	if err := snapshot.Store(s.ctx, b.Target.Blobs, b.Target.Dir, m); err != nil {
		return nil, err
	}
	for _, t := range s.wiring.tasks {
		t.PostComplete(id)
	}
	return &StoredSnapshot{Blobs: b.Target.Blobs, Dir: b.Target.Dir}, s.Settle()
}

// steppedReporter implements worker.Reporter for a Stepped, which has no committers,
// enumerators or coordinator to pass reports to.
type steppedReporter struct{ s *Stepped }

func (steppedReporter) Prepared(stage.TaskID, int64, string, *codec.Format, [][]byte) {}
func (steppedReporter) Ended(stage.TaskID)                                            {}
func (steppedReporter) ToEnumerator(string, stage.ReaderMessage)                      {}

func (r steppedReporter) Ack(a coord.Ack) { r.s.pending.acks = append(r.s.pending.acks, a) }

func (r steppedReporter) Decline(_ stage.TaskID, _ int64, err error) {
	r.s.pending.err = errors.Join(r.s.pending.err, err)
}

func (r steppedReporter) Fail(err error) {
	if !worker.FailsAttempt(err) { // Decline follows with the same cause
		r.s.cancel(err)
	}
}

// Subtask is one subtask of an operator.
type Subtask struct {
	Operator stage.Operator
	Context  *stage.Context
}

// Subtasks returns the subtasks of an operator in order, for inspection.
func (s *Stepped) Subtasks(operator string) []Subtask {
	var found []Subtask
	for _, t := range s.wiring.tasks {
		for i, c := range t.Contexts {
			if c.Operator == operator {
				found = append(found, Subtask{t.Operators[i], c})
			}
		}
	}
	return found
}

// Close closes the operators and releases all resources. It returns the operators' errors, and an
// error if state memory was leaked.
func (s *Stepped) Close() error {
	var errs []error
	if s.wiring != nil {
		for _, t := range s.wiring.tasks {
			errs = append(errs, t.Close())
		}
	}
	s.cancel(errDone)
	if s.worker != nil {
		s.worker.Close()
	}
	if n := s.pool.InUse(); n != 0 {
		errs = append(errs, fmt.Errorf("%d bytes of state memory were not given back", n))
	}
	return errors.Join(append(errs, s.pool.Close())...)
}

// fifo is an unbounded queue between two subtasks that run on the same goroutine.
type fifo struct {
	elements []stage.Element
	signal   stage.Signal
}

// Attach implements stage.Input.
func (f *fifo) Attach(s stage.Signal) { f.signal = s }

// BatchLimit implements stage.Channel.
func (f *fifo) BatchLimit() int { return math.MaxInt }

// Rejoined implements stage.Channel.
func (f *fifo) Rejoined() int64 { return 0 }

// BatchCapacity implements stage.Channel.
func (f *fifo) BatchCapacity(full int) int { return full }

// Push implements stage.Channel.
func (f *fifo) Push(e stage.Element) {
	f.elements = append(f.elements, e)
	f.signal.Element()
}

// Poll implements stage.Input.
func (f *fifo) Poll() (stage.Element, bool) {
	if len(f.elements) == 0 {
		return stage.Element{}, false
	}
	e := f.elements[0]
	f.elements[0] = stage.Element{}
	f.elements = f.elements[1:]
	return e, true
}

// A stepped subtask calls neither Opening nor Restored.
func (steppedReporter) Opening(coord.Opening)     {}
func (steppedReporter) Restored() <-chan struct{} { return nil }
