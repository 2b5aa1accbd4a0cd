package master

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/buildinfo"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/reprocess"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage"
)

// Config describes an attempt. All fields but Reader, ResolvedStarts, Dispatch and ExactSavepointPaths are required.
type Config struct {
	Graph      *graph.Graph
	Plan       PlanOptions
	Checkpoint checkpoint.Options
	// Start holds the checkpoint storage, the user's restore request and the identity of
	// the process. The master sets Job, ExactlyOnceSinks, StateRequired, Reprocess, Prepare and Describer.
	Start recovery.StartOptions
	// Reader downloads the snapshot for the subtasks of this process. If it is set, it replaces Start.Verify.
	Reader *download.Reader
	// ResolvedStarts is the same for all attempts of one run in this process.
	ResolvedStarts jobcontext.ResolvedStarts
	// Observe wraps each storage through which snapshots are read or written, so that
	// the host can measure progress.
	Observe func(storage.Blobs) storage.Blobs
	// OpenDir, ExactSavepointPaths, OnEvent and OnFailure are as in coord.Config.
	OpenDir             func(path string) (storage.Blobs, error)
	ExactSavepointPaths bool
	OnEvent             func(coord.Notice)
	OnFailure           func(error)
	// Dispatch lets the host choose when a barrier leaves. It must not block. The host may change b
	// until it calls send, and must send barriers in the order of their IDs. A barrier that it will
	// never send goes to coord.Coordinator.Withdraw. The master calls sent, from any goroutine, when
	// all links have the barrier. If Dispatch is nil, barriers leave at once.
	Dispatch func(b *stage.Barrier, send func(sent func()))
	// BeforeBarrier, unless it is nil, is the last step before a barrier leaves, and may change b. It must not block, and
	// must cause one call of proceed, on any goroutine. Later barriers wait for that call.
	BeforeBarrier func(b *stage.Barrier, proceed func())
	// Count adds n to a counter of a sink's committer.
	Count  func(operator, name string, n int64)
	Logger *slog.Logger
}

// Master is the central part of one attempt. Recover, Connect and Close are called in
// this order by one goroutine. Between Connect and Close, all other methods are safe for
// concurrent use.
type Master struct {
	cfg Config

	// Recover sets these fields.
	attempt    *recovery.Attempt
	plan       *graph.Plan
	restored   *worker.Restored
	committers map[string]stage.Committer
	// recoveryTime is coord.Config.Recovery.
	recoveryTime time.Duration

	// Connect sets these fields.
	coordinator *coord.Coordinator
	enumerators map[string]*enumerator
	// links is replaced as a whole, inside the gate, when a region restarts.
	links atomic.Pointer[Links]
	gate  gate
	// requests is jobcontext.Values.CheckpointRequests.
	requests atomic.Int64
	// handover is set by the snapshot of a stop.
	handover atomic.Pointer[reprocess.Handover]
}

// New returns the master of an attempt. It opens nothing.
func New(c Config) *Master { return &Master{cfg: c} }

// Attempt returns the attempt as recorded in the ledger. It is nil before Recover, and
// if Recover failed before it recorded the attempt.
func (m *Master) Attempt() *recovery.Attempt { return m.attempt }

// Plan returns the stages of the attempt. It is valid once Recover has succeeded.
func (m *Master) Plan() *graph.Plan { return m.plan }

// Restored returns the snapshot that Recover chose, or nil for a start from scratch.
func (m *Master) Restored() *worker.Restored { return m.restored }

// Coordinator returns the checkpoint coordinator, which the host runs and to which it
// passes the reports of the subtasks. It is nil before Connect.
func (m *Master) Coordinator() *coord.Coordinator { return m.coordinator }

// Source is the host's contribution to the enumerator of a source.
type Source struct {
	// Config is the job configuration that the source's readers see.
	Config connector.Config
	// Metrics receives the enumerator's counters and gauges.
	Metrics *stage.Metrics
	// Frontier is the event time that the enumerator shares with the readers.
	Frontier *frontier.Frontier
	// Replaceable is true if the host may pass readers of this source to Replace. The
	// enumerator then tracks its split assignments.
	Replaceable bool
}

// Connect gives the master its links, and creates the enumerators and the coordinator
// without running them. links needs an entry for each subtask of the plan, and sources
// an entry for each source, by operator ID.
func (m *Master) Connect(links Links, sources map[string]Source) (err error) {
	m.links.Store(&links)
	m.enumerators = map[string]*enumerator{}
	needed, assigned := m.plan.NeededTimeOrigins(), m.plan.AssignedSources()
	for _, s := range m.plan.Stages {
		n := s.Head()
		if n.ReplacesEventTime() {
			for _, source := range n.Sources() {
				sources[source.ID].Frontier.FeedsAssigner()
			}
		}
		if factory, ok := n.Body.(stage.SourceFactory); ok {
			m.enumerators[n.ID] = newEnumerator(n.ID, factory, sources[n.ID], links.of(s), m.restored.Operator(n.ID), m.cfg.Logger)
			m.enumerators[n.ID].startTime, m.enumerators[n.ID].load = m.startTime(n), m.loadOf(s)
			m.enumerators[n.ID].startRefusal = m.startRefusal(n)
			m.enumerators[n.ID].input = n.Input().DescribeInput()
			m.enumerators[n.ID].sourceStart = m.sourceStart(n, sources[n.ID])
			m.enumerators[n.ID].reload = m.restored.Reloads(n)
			m.enumerators[n.ID].reloadsTables = n.ReloadsTables
			m.enumerators[n.ID].attempt = m.attempt
			m.enumerators[n.ID].feedsEventTime = needed[n] || assigned[n]
			m.enumerators[n.ID].discardLabel = m.cfg.Graph.DiscardLabel
			m.enumerators[n.ID].options = m.cfg.Checkpoint
			m.enumerators[n.ID].checkpoint = func() { m.requestCheckpoint(m.enumerators[n.ID]) }
			if s.TracksSplits {
				m.enumerators[n.ID].alwaysAnnounceFirstSplits()
			}
		}
	}
	m.coordinator, err = coord.New(coord.Config{
		Attempt: m.attempt, Options: m.cfg.Checkpoint, Job: m.cfg.Graph.Job, Blobs: m.cfg.Observe(m.cfg.Start.Blobs),
		Host: coordinatorHost{m}, Committers: m.committers, Now: m.cfg.Start.Now, Logger: m.cfg.Logger,
		OnEvent: m.cfg.OnEvent, OnFailure: m.cfg.OnFailure, OpenDir: m.cfg.OpenDir, Version: buildinfo.Read().Weir, KeyHash: keygroup.HashName,
		Seed: rand.Uint64(), Annotate: m.annotate, ExactSavepointPaths: m.cfg.ExactSavepointPaths, RepeatsRows: m.restored.RepeatsRows(),
		CommitPace: m.cfg.Graph.CommitPace, Recovery: m.recoveryTime,
	})
	return err
}

// StartEnumerators calls spawn once for each source. spawn must call run on a new
// goroutine, with the attempt's context, and end the attempt if run returns an error.
func (m *Master) StartEnumerators(spawn func(run func(context.Context) error)) {
	for _, e := range m.enumerators {
		spawn(e.run)
	}
}

// ToEnumerator passes a reader's message to the enumerator of a source. It does not block.
func (m *Master) ToEnumerator(source string, message stage.ReaderMessage) {
	m.enumerators[source].message(message)
}

// RunningEnumerators returns the sources whose enumerators are running, in no order.
func (m *Master) RunningEnumerators() []string {
	return m.sourcesWhere(func(e *enumerator) bool { return e.running.Load() })
}

// AwaitedEnumerators returns the sources for whose enumerators a barrier is waiting, in
// no order.
func (m *Master) AwaitedEnumerators() []string {
	return m.sourcesWhere(func(e *enumerator) bool { return e.awaited.Load() > 0 })
}

func (m *Master) sourcesWhere(match func(*enumerator) bool) (sources []string) {
	for id, e := range m.enumerators {
		if match(e) {
			sources = append(sources, id)
		}
	}
	return sources
}
