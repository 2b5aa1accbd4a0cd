package observe

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/localcopy"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/stall"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/memory"
)

// Phase is where a job is in its life. The values are released: embedded.Status.State, the metrics and
// the rules of the diagnosis show them. The REST API and the runner map them to their own spellings.
type Phase string

// The phases of a job.
const (
	Created    Phase = "created"
	StandingBy Phase = "standing by"
	Starting   Phase = "starting"
	Running    Phase = "running"
	Restarting Phase = "restarting"
	Finished   Phase = "finished"
	Suspended  Phase = "suspended"
	Canceled   Phase = "canceled"
	Failed     Phase = "failed"
)

// State is what the host knows about a job at one moment. The recorder does not change it.
type State struct {
	Phase Phase
	// Failure is the error that led to Phase, or "".
	Failure  string
	Started  time.Time
	Attempt  int64
	Restarts int
	Plan     *graph.Plan
	// CheckpointInterval is 0 without periodic checkpoints.
	CheckpointInterval time.Duration
	// StandbyLag is nil unless the process is a standby with a local copy.
	StandbyLag *localcopy.Lag
	// StandbyObjection says why a standby is not known to be compatible with the leader's checkpoints, or is empty.
	// It keeps its last value after a takeover.
	StandbyObjection string
	// Bounded is true if all sources end.
	Bounded bool
	// RecordsIn, RecordsOut, Flows and Reasons cover all attempts of the process. The maps are by operator.
	RecordsIn, RecordsOut int64
	Flows                 Flows
	Reasons               map[string]health.Counts
	// Partnerless is the result of PartnerWatch.Partnerless.
	Partnerless map[string]bool
	// Memory is zero unless an attempt is running.
	Memory memory.Usage
	// Enumerators has the metrics of each source's enumerator, unless Metrics includes them.
	Enumerators map[string]*stage.Metrics
	// Metrics, by operator and subtask, and Utilization are nil unless an attempt is running.
	Metrics     map[string][]*stage.Metrics
	Utilization map[stage.TaskID]*Utilization
	// Retries are the operations that keep failing, and Stalls the stalls of event time.
	Retries []health.Problem
	Stalls  []stall.Stall
	// Restore is nil unless the job is restoring its state.
	Restore *health.Restore
	// Pending are the snapshots in progress.
	Pending []coord.Notice
	// CommitLags is the result of coord.Coordinator.CommitLags.
	CommitLags map[string]time.Duration
}

// NewState returns the state of a job without a running attempt, with the retries and drops of monitor.
func NewState(phase Phase, plan *graph.Plan, checkpointInterval time.Duration, monitor *health.Monitor) State {
	return State{
		Phase: phase, Plan: plan, CheckpointInterval: checkpointInterval, Retries: monitor.Problems(),
		Restore: monitor.Restore(),
		Reasons: monitor.Counts(),
		Bounded: !slices.ContainsFunc(plan.Stages, func(s *graph.Stage) bool {
			source, ok := s.Head().Body.(stage.SourceFactory)
			return ok && !source.Bounded()
		}),
	}
}

// AddAttempt adds the running attempt, and adds its records to the counts.
func (s *State) AddAttempt(number int64, c *coord.Coordinator, metrics map[string][]*stage.Metrics, utilization map[stage.TaskID]*Utilization) {
	s.Attempt = number
	s.Metrics = metrics
	s.Utilization = utilization
	s.Pending = c.Status().Pending
	s.CommitLags = c.CommitLags()
	nodes := NodesOf(s.Plan)
	s.Flows = s.Flows.Plus(nodes, metrics)
	in, out := CountRecords(nodes, metrics)
	s.RecordsIn, s.RecordsOut = s.RecordsIn+in, s.RecordsOut+out
}

// CountRecords returns the records that the sources among nodes have read, and that the sinks have written.
func CountRecords(nodes []*graph.Node, metrics map[string][]*stage.Metrics) (in, out int64) {
	for _, n := range nodes {
		for _, m := range metrics[n.ID] {
			switch {
			case n.Role == graph.Source:
				in += m.RecordsOut.Load()
			case n.WritesResults():
				out += m.RecordsOut.Load()
			}
		}
	}
	return in, out
}

// Utilization is a stage.Utilization at one moment.
type Utilization struct {
	Busy, Idle, BackPressured time.Duration
	// If Working is true, the subtask was running the operator at the position Operator of its chain.
	Working  bool
	Operator int32
	// Queued is the number of records in the queues into the subtask. It is 0 on a cluster.
	Queued int64 `json:"-"`
}

// ReadUtilization returns the value of u at the time now.
func ReadUtilization(u *stage.Utilization, now time.Time) Utilization {
	busy, idle, backPressured := u.Times(now)
	return Utilization{busy, idle, backPressured, u.Working(), u.Operator.Load(), u.Queued()}
}

// Total returns the sum of the times.
func (u Utilization) Total() time.Duration { return u.Busy + u.Idle + u.BackPressured }
