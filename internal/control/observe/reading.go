package observe

import (
	"math"
	"strconv"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
)

// PendingGauge is the gauge in which a source reports the records that it has yet to read.
const PendingGauge = "pendingRecords"

// reading holds the counters of a job at one moment. It does not change.
type reading struct {
	at time.Time
	// attempt is 0 unless an attempt is running.
	attempt   int64
	job       counts
	operators map[string]operatorReading
	// tasks are indexed by stage and subtask.
	tasks map[string][]taskReading
	edges map[string]int64
	// pending and watermark are nil if they are unknown.
	pending, watermark *int64
	// reasons is as in State, and memory is State.Memory.Spent.
	reasons map[string]health.Counts
	memory  int64
	// opening is an operator that is being opened, or "".
	opening string
	// joins has the joins in event time. Recorder.followJoins sets it before the reading is used.
	joins map[string]joinReading
}

type counts struct{ in, out, late, skipped int64 }

type operatorReading struct {
	in, out, late int64
	// failed counts the records that went to a side output or were set aside because of an error.
	failed, unmatched int64
	// wrongUnit counts the records whose timestamps seem not to be milliseconds.
	wrongUnit int64
	// tableRows means something only in the sum over a call.
	tableRows int64
	watermark *int64
}

type taskReading struct {
	busy, backPressured time.Duration
	records, queued     int64
	watermark           int64
	// If working is true, the task was running the operator at this position of its chain.
	working  bool
	operator int32
	// callAge is Metrics.CallAge of the first operator.
	callAge time.Duration
}

func read(s State, now time.Time) *reading {
	var total health.Counts
	for _, c := range s.Reasons {
		total = total.Plus(c)
	}
	job := counts{s.RecordsIn, s.RecordsOut, total.Sum(health.LateTotal), total.Sum(health.SkippedTotal)}
	r := &reading{
		at: now, job: job, reasons: s.Reasons, memory: s.Memory.Spent,
		operators: map[string]operatorReading{}, tasks: map[string][]taskReading{}, edges: map[string]int64{},
	}
	if s.Metrics == nil {
		return r
	}
	r.attempt = s.Attempt
	for _, st := range s.Plan.Stages {
		for _, n := range st.Nodes {
			r.readOperator(n, s.Metrics[n.ID])
		}
		for i, m := range s.Metrics[st.ID] {
			u := s.Utilization[stage.TaskID{Stage: st.ID, Subtask: i}]
			t := taskReading{
				busy: u.Busy, backPressured: u.BackPressured, working: u.Working, operator: u.Operator,
				records: m.RecordsIn.Load(), queued: u.Queued, watermark: m.Watermark.Load(), callAge: m.CallAge(now),
			}
			if st.Head().Role == graph.Source {
				t.records = m.RecordsOut.Load()
			}
			if u.Total() == 0 && !t.working { // A task counts its time once it is open.
				r.opening = st.Nodes[t.operator].ID
			}
			r.tasks[st.ID] = append(r.tasks[st.ID], t)
		}
	}
	for _, e := range edgesOf(s.Plan) {
		for _, tap := range e.taps(s.Metrics) {
			r.edges[e.id()] += tap.Records.Load()
		}
	}
	return r
}

func (r *reading) readOperator(n *graph.Node, subtasks []*stage.Metrics) {
	var o operatorReading
	for _, m := range subtasks {
		o.in = o.in + m.RecordsIn.Load()
		o.out = o.out + m.RecordsOut.Load()
		o.late = o.late + m.Late.Load()
		o.tableRows += m.TableRows.Load()
		counters := map[string]int64{}
		m.Each(func(name string, v int64) { counters[name] = v })
		o.unmatched += counters[health.UnmatchedCounter]
		o.wrongUnit += counters[health.WrongTimeUnit.Describe().Counter]
		// A failed asynchronous call can be set aside too.
		o.failed += counters[stage.FailedCounter] + max(counters[connector.DeadLetteredCounter], counters["asyncFailures"])
		wm := finite(m.Watermark.Load())
		if n.IsTimeOrigin() && m.Slowest.Load() == nil {
			wm = nil // An idle subtask keeps its last watermark, which holds nothing back.
		}
		o.watermark = lowest(o.watermark, wm)
		for id, v := range m.Gauges() {
			if id.Name == PendingGauge {
				r.pending = sum(r.pending, v)
			}
		}
	}
	r.operators[n.ID] = o
	if n.WritesResults() {
		r.watermark = lowest(r.watermark, o.watermark)
	}
}

func (r *reading) watermarkLag() *int64 { return lag(r.at, r.watermark) }

// finite returns nil for the watermarks that stand for no time and for the end of time.
func finite(watermark int64) *int64 {
	if watermark <= math.MinInt64/2 || watermark >= math.MaxInt64/2 {
		return nil
	}
	return &watermark
}

// lag returns how far a watermark is behind now, and 0 if it is ahead.
func lag(now time.Time, watermark *int64) *int64 {
	if watermark == nil {
		return nil
	}
	return new(max(now.UnixMilli()-*watermark, 0))
}

func lowest(a, b *int64) *int64 {
	if a == nil || b != nil && *b < *a {
		return b
	}
	return a
}

func sum(total *int64, n int64) *int64 {
	if total != nil {
		n += *total
	}
	return &n
}

// edge is an input of an operator.
type edge struct {
	graph.Edge
	to   *graph.Node
	port int
}

// edgesOf returns the edges within and between the stages.
func edgesOf(p *graph.Plan) []edge {
	var edges []edge
	for _, s := range p.Stages {
		for _, n := range s.Nodes {
			for port, in := range n.Inputs {
				if n == s.Head() {
					in.Partition = s.Inputs[port].Partition
				}
				edges = append(edges, edge{in, n, port})
			}
		}
	}
	return edges
}

func (e edge) id() string { return e.to.ID + ":" + strconv.Itoa(e.port) }

func (e edge) taps(metrics map[string][]*stage.Metrics) []*stage.Tap {
	var taps []*stage.Tap
	for _, m := range metrics[e.From.ID] {
		taps = append(taps, m.Tap(stage.TapID{Consumer: e.to.ID, Port: e.port}))
	}
	return taps
}
