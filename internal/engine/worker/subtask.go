package worker

import (
	"context"
	"fmt"
	"math"
	"sync"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/alignment"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// SubtaskConfig describes one subtask and connects it to its host.
type SubtaskConfig struct {
	ID stage.TaskID
	// From is the snapshot to restore, or nil to start from scratch.
	From     *Restored
	Reporter Reporter
	// Inputs, Second, Room, Waker, Intake and Utilization are as in stage.TaskConfig.
	Inputs      []stage.Input
	Second      []bool
	Room        stage.Room
	Waker       *stage.Waker
	Intake      *stage.Intake
	Utilization *stage.Utilization
	// Producers has the other end of each input.
	Producers []inputtime.Producer
	// Outputs are the edges that leave the stage.
	Outputs []Output
	// Metrics has an entry for each operator of the stage, by operator ID.
	Metrics map[string]*stage.Metrics
	// Frontier is the event time that the subtasks of the stage's source share. It is
	// nil if the stage has no source.
	Frontier frontier.Shared
	// Peers is nil if all subtasks run in this process.
	Peers *Peers
	// Replaces is true if the subtask replaces one that has failed within the attempt.
	Replaces bool
	// Epochs is nil unless the subtask's region serves a table.
	Epochs *liveread.Epochs
	// Member is nil unless the subtask leads to a served table.
	Member *liveread.Member
}

// Peers connects a subtask with the subtasks of other processes.
type Peers struct {
	// Alignment is as in stage.Context.
	Alignment alignment.Joiner
	// Gate and Upstream are as in stage.TaskConfig.
	Gate     *stage.Gate
	Upstream []stage.GateControl
}

// Output is a subtask's writer for an edge to another stage.
type Output struct {
	Edge   graph.CrossEdge
	Writer stage.Writer
}

// Subtask is a task together with the code that writes its snapshots. The host drives
// it with the methods of stage.Task. It must post notifications to the Subtask, not to
// the embedded Task.
type Subtask struct {
	*stage.Task

	ctx      context.Context
	worker   *Worker
	stage    *graph.Stage
	reporter Reporter
	files    *taskFiles
	opening  opening
	// decimals is the zero value unless the stage begins with a source of upserts.
	decimals jobcontext.Decimals
	// legacyKeys is jobcontext.ForReader.LegacyKeys.
	legacyKeys bool
	// recordNames is nil unless the stage begins with a source.
	recordNames *jobcontext.RecordNames
	// writers are the goroutines that write snapshots.
	writers sync.WaitGroup
}

// NewSubtask creates the operators of a subtask and connects them. It opens no operator
// and reads no files. The end of ctx interrupts the restore, the operators and the
// writing of snapshots. An ID may be used again once its previous subtask has ended.
func (w *Worker) NewSubtask(ctx context.Context, c SubtaskConfig) (*Subtask, error) {
	s := &Subtask{ctx: ctx, worker: w, stage: w.stages[c.ID.Stage], reporter: c.Reporter, files: w.filesOf(c.ID, c.From)}
	var reads *stage.ReadConfig
	if c.Peers == nil {
		reads = &stage.ReadConfig{Checkpoints: w.cfg.Checkpoint.Enabled(), Waiting: w.gates.waiting}
		c.Peers = &Peers{Alignment: &w.alignment, Gate: w.gates.own[c.ID], Upstream: w.gates.upstream[c.ID]}
		if s.stage.Head().Load == graph.LoadSecondFirst { // No subtask of a region runs before all are built.
			for _, g := range c.Peers.Upstream {
				g.Close()
			}
		}
	}
	task := stage.TaskConfig{
		ID: c.ID, Inputs: c.Inputs, Second: c.Second, Waker: c.Waker, Intake: c.Intake, Host: taskHost{s}, Utilization: c.Utilization,
		Settings: w.cfg.Plan.Settings, Batch: w.cfg.Batch, Now: w.cfg.Now,
		Gate: c.Peers.Gate, Upstream: c.Peers.Upstream, Head: s.stage.Head(), Reads: reads, Epoch: w.epochConfig(s.stage, &c),
		OnCaughtUp: w.cfg.OnCaughtUp, Room: c.Room,
		PrecedesTTL: s.stage.PrecedesTTL, SendsReadUntil: s.stage.SendsReadUntil,
	}
	task.Topology = w.timeRoutes.topology(s.stage, c.Producers)
	task.Origin = w.timeRoutes.origins[s.stage]
	task.Splits = w.splitRoutes(s.stage, &c)
	if !w.cfg.Stepped { // A harness pauses no source, and its test sets the watermarks.
		task.PausedInputs = pausedInputs(s.stage, c.Producers)
		task.Restored = c.From != nil
	}
	ops, contexts := map[*graph.Node]stage.Operator{}, map[*graph.Node]*stage.Context{}
	for _, n := range s.stage.Nodes {
		op := n.Body.(stage.Factory).NewOperator()
		opCtx := s.operatorContext(n, &c)
		if src, ok := op.(stage.Source); ok {
			offerTracking(opCtx, task.Epoch.Feed)
			src.Join(opCtx)
		}
		ops[n], contexts[n] = op, opCtx
		task.Operators, task.Contexts = append(task.Operators, op), append(task.Contexts, opCtx)
	}
	connect := func(to *graph.Node, port int, receiver *stage.Receiver) error {
		in := to.Inputs[port]
		tap := c.Metrics[in.From.ID].Tap(stage.TapID{Consumer: to.ID, Port: port})
		edge := &stage.Connection{Receiver: receiver, Tap: tap, From: contexts[in.From], To: contexts[to], Consumer: to, Port: port}
		edge.Restored = c.From.firedThrough(to)
		var err error
		if out := edge.From.FailureOutput(in.Tag); out != nil {
			err = out.Connect(edge.Tapped())
		} else {
			err = ops[in.From].Connect(in.Tag, edge.Tapped())
		}
		if err != nil {
			return fmt.Errorf("%s -> %s: %w", in.From.ID, to.ID, err)
		}
		return nil
	}
	for _, n := range s.stage.Nodes[1:] {
		receiver := ops[n].Input(false)
		if in := n.Inputs[0]; in.InPlace {
			receiver = in.Body.(*stage.HashEdge).InPlace(receiver)
		}
		if err := connect(n, 0, receiver); err != nil {
			return nil, err
		}
	}
	for _, out := range c.Outputs {
		if err := connect(out.Edge.Consumer, out.Edge.Port, out.Writer.Receiver()); err != nil {
			return nil, err
		}
		task.Outputs = append(task.Outputs, delayWatermarks(out.Writer, s.stage.Head().WatermarkDelay))
		if c.Epochs.Includes(out.Edge.To) {
			task.Epoch.Outputs = append(task.Epoch.Outputs, out.Writer)
		}
	}
	task.BeforeOpen = func() error { return s.restoreLists(c.From) }
	task.OnOpened = s.opened
	s.Task = stage.NewTask(task)
	w.reader.built(c.ID)
	return s, nil
}

// opened implements stage.TaskConfig.OnOpened.
func (s *Subtask) opened() error {
	s.releaseLists()
	s.worker.reader.opened(s.ID)
	return s.awaitRestores()
}

// operatorContext returns the context with which the operator of node n is opened.
func (s *Subtask) operatorContext(n *graph.Node, sub *SubtaskConfig) *stage.Context {
	w, index := s.worker, sub.ID.Subtask
	cfg := &w.cfg
	keyed := &keyedRestore{ctx: s.ctx, from: sub.From, operator: n.ID, subtask: index, disk: w.disk, limit: w.restores,
		reader: w.reader}
	s.track(n, keyed)
	c := &stage.Context{
		Context: jobcontext.With(health.WithOperator(keyed.ctx, n.ID),
			func(v *jobcontext.Values) { v.Lineage, v.Input = cfg.Lineage, jobcontext.InputOf(cfg.Plan.Bounded) }),
		Job: cfg.Job, Lineage: cfg.Lineage, Attempt: cfg.Attempt,
		Operator: n.ID, Subtask: index, Parallelism: s.stage.Parallelism, MaxParallelism: s.stage.MaxParallelism,
		Logger:  cfg.OperatorLogger.With("operator", n.ID, "subtask", index),
		Metrics: sub.Metrics[n.ID], Now: cfg.Now, Batch: cfg.Batch, Wake: sub.Waker.Wake,
		Fail:        func(err error) { s.reporter.Fail(stage.WithoutContent(keyed.ctx, err)) },
		Restore:     sub.From.restoreFor(n, index, s.stage.Parallelism, keyed),
		Incremental: cfg.Checkpoint.Incremental && cfg.Checkpoint.Enabled(),
		Alignment:   sub.Peers.Alignment, Pool: cfg.Pool, Stepped: cfg.Stepped, Failures: n.Failures, Limit: w.limits[n.ID],
		Load: s.stage.Load, Backlog: s.stage.Backlog, Settings: cfg.Plan.Settings,
		Table: sub.From.tablePlanFor(n, index, w.disk != nil),
	}
	c.RewritePeriod = cfg.rewritePeriod()
	c.Metrics.Watermark.Store(math.MinInt64)
	c.WatermarkFloor = sub.From.watermarkFloor(c)
	if w.disk != nil {
		c.Tier, c.Post = keyed.openTier, func(call func() error) { s.PostCall(call) }
		c.OnDiskWork = cfg.OnDiskWork
		c.MaxSpilled = cfg.maxSpilled(s.stage.Parallelism)
	}
	if cfg.Checkpoint.Interval > 0 {
		c.CheckpointInterval, c.CheckpointTimeout = cfg.Checkpoint.Interval.Milliseconds(), cfg.Checkpoint.Timeout.Milliseconds()
	}
	if n.Role == graph.Sink {
		c.SinkStorage, c.FirstCheckpoint = storage.Sub(cfg.Blobs, snapshot.SinkDir(cfg.Job, n.ID)), cfg.FirstCheckpoint
	}
	if n.WritesResults() {
		c.PublishFrom = cfg.PublishFrom
	}
	if n.IsTimeOrigin() {
		c.FeedsEventTime = w.feedsEventTime[n]
	}
	if n.Role == graph.Source {
		s.decimals = sub.From.decimalsFor(n)
		s.recordNames = sub.From.recordNames(n.ID)
		s.legacyKeys = sub.From != nil && sub.From.upgraded[n.ID].legacyKeys
		c.Context = jobcontext.With(c.Context, func(v *jobcontext.Values) {
			v.Decimals, v.TracksBacklog = s.decimals, c.Backlog != graph.LoadIgnored
			v.LegacyKeys = s.legacyKeys
			v.RecordNames = s.recordNames
		})
		c.AssignerFeedsEventTime = w.assignedSources[n]
		c.Frontier = sub.Frontier
		c.Restarted = cfg.Attempt > 1 || sub.From != nil || sub.Replaces
		c.ToEnumerator = func(m stage.ReaderMessage) {
			if s.ctx.Err() == nil { // otherwise another reader has replaced this reader, or will
				s.reporter.ToEnumerator(n.ID, m)
			}
		}
	}
	return c
}

// PostComplete notifies the subtask that a checkpoint is complete. When it returns,
// later checkpoints refer only to files of that checkpoint, so it must be called before
// the next barrier is sent.
func (s *Subtask) PostComplete(id int64) {
	s.files.uploads.Complete(id)
	s.worker.cfg.LocalCopy.Complete(id)
	s.Task.PostComplete(id)
}

// PostAborted notifies the subtask that a snapshot is aborted. If the subtask has not
// begun to write its keyed state for that snapshot, it declines instead of writing.
func (s *Subtask) PostAborted(id int64) {
	s.files.abort(id)
	s.worker.cfg.LocalCopy.Abort(id)
	s.Task.PostAborted(id)
}

// WaitForSnapshots blocks until the subtask writes no snapshot any more. Call it after
// Run has returned.
func (s *Subtask) WaitForSnapshots() { s.writers.Wait() }
