package observe

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/localcopy"
	"github.com/weirstream/weir/internal/engine/reprocess"
	"github.com/weirstream/weir/internal/engine/stage"
)

const (
	// rateWindow is the time that rates and shares cover.
	rateWindow = 5 * time.Second
	// trendWindow is the time over which the diagnosis judges the lag and finds the busy operator.
	trendWindow = time.Minute
)

// Recorder keeps the recent past of one job. It is safe for concurrent use.
type Recorder struct {
	now func() time.Time

	mu   sync.Mutex
	read func() State
	// readings are those of the ticks within trendWindow, the oldest first.
	readings []*reading
	history  History
	// snapshots are those that have ended, and attempts all attempts, both the oldest first.
	snapshots []coord.Notice
	attempts  []rest.Attempt
	// runningSince, in ms since the epoch, and regionsDown describe the last attempt.
	runningSince int64
	regionsDown  int
	// lastCheckpoint and stateBytes remain when their snapshots have left the list.
	lastCheckpoint *rest.LastCheckpoint
	stateBytes     map[string]int64
	// handover is nil until the job has stopped with a snapshot.
	handover *reprocess.Handover
}

// NewRecorder returns a recorder that reads the wall clock from now.
func NewRecorder(now func() time.Time) *Recorder {
	return &Recorder{now: now, read: func() State { return State{Phase: Created, Plan: &graph.Plan{}} }}
}

type recorderKey struct{}

// NewContext returns a context that makes the host of a job report to r.
func NewContext(ctx context.Context, r *Recorder) context.Context {
	return context.WithValue(ctx, recorderKey{}, r)
}

// FromContext returns the recorder of ctx, or a new recorder if ctx has none.
func FromContext(ctx context.Context) *Recorder {
	if r, ok := ctx.Value(recorderKey{}).(*Recorder); ok && r != nil {
		return r
	}
	return NewRecorder(time.Now)
}

// Attach sets the function that returns the job's state. The recorder calls it on any goroutine,
// without holding a lock.
func (r *Recorder) Attach(read func() State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.read = read
}

func (r *Recorder) state() State {
	r.mu.Lock()
	read := r.read
	r.mu.Unlock()
	return read()
}

// Standby returns the current State.StandbyLag and State.StandbyObjection.
func (r *Recorder) Standby() (lag *localcopy.Lag, objection string) {
	s := r.state()
	return s.StandbyLag, s.StandbyObjection
}

// Tick takes a reading and adds a point to the history. One goroutine calls it, every 1 to 5 seconds.
func (r *Recorder) Tick() {
	s := r.state()
	now := read(s, r.now())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.followJoins(s, now)
	report := r.figures(s, now)
	r.history.Add(&report)
	r.readings = slices.DeleteFunc(r.readings, func(old *reading) bool {
		return old.attempt != now.attempt || now.at.Sub(old.at) > trendWindow || old.at.After(now.at)
	})
	r.readings = append(r.readings, now)
}

// Report returns the current figures and their diagnosis. The members that only the server knows are
// not set: ID, State, SavepointDir and Inspection.
func (r *Recorder) Report() rest.Report {
	s := r.state()
	now := read(s, r.now())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.followJoins(s, now)
	report := r.figures(s, now)
	f := facts{
		Report: &report, state: s, snapshots: r.snapshots, attempts: r.attempts, runningSince: r.runningSince, regionsDown: r.regionsDown,
		opening: now.opening, busiest: r.busiestOperators(s.Plan, now), trend: r.trendUntil(now), recent: interval{r.baseline(now, rateWindow), now},
	}
	f.diagnose()
	return report
}

// baseline returns the oldest reading of the same attempt within the window before now, or else the
// newest one before it. It returns now if there is neither.
func (r *Recorder) baseline(now *reading, window time.Duration) *reading {
	base := now
	for _, old := range slices.Backward(r.readings) {
		age := now.at.Sub(old.at)
		if old.attempt != now.attempt || age > window+time.Second/2 && base != now {
			break
		}
		if age >= time.Second/2 {
			base = old
		}
	}
	return base
}

// busiestOperators returns, for each stage of several operators, the operator that the recent readings
// found running in at least two thirds of the cases. A stage without such an operator has no entry.
func (r *Recorder) busiestOperators(plan *graph.Plan, now *reading) map[string]string {
	const minSamples = 3
	busiest := map[string]string{}
	for _, s := range plan.Stages {
		counts, total := make([]int, len(s.Nodes)), 0
		for _, old := range append(slices.Clip(r.readings), now) {
			for _, t := range old.tasks[s.ID] {
				if old.attempt == now.attempt && t.working {
					counts[t.operator]++
					total++
				}
			}
		}
		if most := slices.Max(counts); total >= minSamples && 3*most >= 2*total {
			busiest[s.ID] = s.Nodes[slices.Index(counts, most)].ID
		}
	}
	return busiest
}

// Taps returns the taps of an edge, by subtask. known is false if the job has no edge with that
// id; see rest.EdgeReport. There are no taps unless an attempt is running.
func (r *Recorder) Taps(id string) (taps []*stage.Tap, known bool) {
	s := r.state()
	for _, e := range edgesOf(s.Plan) {
		if e.id() == id {
			return e.taps(s.Metrics), true
		}
	}
	return nil, false
}

// Stopped records the report of a stop whose output is committed.
func (r *Recorder) Stopped(h *reprocess.Handover) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.handover = h
}

// Handover returns the argument of Stopped, or nil.
func (r *Recorder) Handover() *reprocess.Handover {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.handover
}

// Published returns the document of Handover, or nil.
func (r *Recorder) Published() *rest.Published {
	h := r.Handover()
	if h == nil {
		return nil
	}
	doc := &rest.Published{Until: h.Time(), Message: h.Message}
	if p := h.Partial; p != nil {
		doc.Partial = &rest.PartlyPublished{Until: reprocess.Format(p.Until), Repeating: p.Repeating}
	}
	return doc
}
