package observe

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
)

// maxSplits limits the splits in a report.
const maxSplits = 1000

// interval is the time between two readings of one attempt. Both may be the same reading.
type interval struct{ from, to *reading }

// rate returns the increase of a counter per second, with two decimals.
func (i interval) rate(from, to int64) float64 {
	elapsed := i.to.at.Sub(i.from.at).Seconds()
	if elapsed <= 0 {
		return 0
	}
	return math.Round(float64(max(to-from, 0))/elapsed*100) / 100
}

// share returns the part of the interval by which a time has increased, with three decimals.
func (i interval) share(from, to time.Duration) float64 {
	return math.Round(min(i.rate(int64(from), int64(to))/1e9, 1)*1000) / 1000
}

// figures returns a report without a diagnosis. The caller holds r.mu.
func (r *Recorder) figures(s State, now *reading) rest.Report {
	i := interval{r.baseline(now, rateWindow), now}
	doc := rest.Report{
		Name: s.Plan.Job, Time: now.at.UnixMilli(), Started: rest.None, Attempt: s.Attempt, Restarts: s.Restarts,
		LastCheckpoint: r.lastCheckpoint, CheckpointInterval: s.CheckpointInterval.Milliseconds(),
		Stages: []rest.StageReport{}, Operators: []rest.OperatorReport{}, Edges: []rest.EdgeReport{},
		Totals: rest.Totals{
			RecordsIn: now.job.in, RecordsOut: now.job.out, RecordsLate: now.job.late, RecordsSkipped: now.job.skipped,
			RateIn: i.rate(i.from.job.in, now.job.in), RateOut: i.rate(i.from.job.out, now.job.out),
			RateLate: i.rate(i.from.job.late, now.job.late), RateSkipped: i.rate(i.from.job.skipped, now.job.skipped),
			Pending: now.pending, Watermark: now.watermark, WatermarkLag: now.watermarkLag(),
			MemoryBytes: s.Memory.InUse, MemoryBudget: s.Memory.Budget, MemorySpent: s.Memory.Spent,
		},
	}
	if !s.Started.IsZero() {
		doc.Started = s.Started.UnixMilli()
	}
	for _, st := range s.Plan.Stages {
		doc.Stages = append(doc.Stages, i.stage(st))
		for _, n := range st.Nodes {
			o := i.operator(st, n)
			o.Outcomes = s.Flows.Balance(n, s.Reasons[n.ID])
			o.Metrics = functionMetrics(s.Metrics[n.ID])
			if size, ok := r.stateBytes[n.ID]; ok && n.Stateful {
				o.StateBytes, doc.Totals.StateBytes = &size, sum(doc.Totals.StateBytes, size)
			}
			if size, ok := s.Memory.ByOperator[n.ID]; ok {
				o.MemoryBytes = &size
			}
			doc.Operators = append(doc.Operators, o)
		}
	}
	for _, e := range edgesOf(s.Plan) {
		doc.Edges = append(doc.Edges, rest.EdgeReport{
			ID: e.id(), From: e.From.ID, To: e.to.ID, Tag: e.Tag, Partition: string(e.Partition),
			Rate: i.rate(i.from.edges[e.id()], now.edges[e.id()]),
		})
	}
	doc.Calls = i.calls(s, doc.Operators)
	splits := splitsOf(s)
	doc.Splits, doc.SplitsOmitted = splits[:min(len(splits), maxSplits)], max(len(splits)-maxSplits, 0)
	return doc
}

func (i interval) stage(s *graph.Stage) rest.StageReport {
	doc := rest.StageReport{ID: s.ID, Subtasks: make([]rest.SubtaskReport, s.Parallelism)}
	for _, n := range s.Nodes {
		doc.Operators = append(doc.Operators, n.ID)
	}
	for k, to := range i.to.tasks[s.ID] {
		from := i.from.tasks[s.ID][k]
		doc.Subtasks[k] = rest.SubtaskReport{
			Busy: i.share(from.busy, to.busy), BackPressured: i.share(from.backPressured, to.backPressured),
			Rate: i.rate(from.records, to.records), Watermark: finite(to.watermark),
		}
	}
	return doc
}

func (i interval) operator(s *graph.Stage, n *graph.Node) rest.OperatorReport {
	from, to := i.from.operators[n.ID], i.to.operators[n.ID]
	return rest.OperatorReport{
		ID: n.ID, Name: n.Label(), Kind: n.Kind, Role: string(n.Role), Stage: s.ID, Site: n.Site,
		RecordsIn: to.in, RecordsOut: to.out, RateIn: i.rate(from.in, to.in), RateOut: i.rate(from.out, to.out),
		RecordsLate: to.late, RecordsSkipped: i.to.reasons[n.ID].Sum(health.SkippedTotal),
		Watermark: to.watermark, WatermarkLag: lag(i.to.at, to.watermark),
	}
}

// splitsOf returns the splits of all sources: first those that hold event time, and then by
// descending lag.
func splitsOf(s State) []rest.SplitReport {
	splits := []rest.SplitReport{}
	for _, st := range s.Plan.Stages {
		if st.Head().Role == graph.Source {
			splits = append(splits, sourceSplits(st.Head(), s.Metrics[st.ID])...)
		}
	}
	rank := func(s rest.SplitReport) int64 {
		switch {
		case s.HoldsEventTime:
			return math.MaxInt64
		case s.Pending != nil:
			return *s.Pending
		}
		return -1
	}
	slices.SortFunc(splits, func(a, b rest.SplitReport) int {
		return cmp.Or(cmp.Compare(rank(b), rank(a)), cmp.Compare(a.Source, b.Source), cmp.Compare(len(a.ID), len(b.ID)), cmp.Compare(a.ID, b.ID))
	})
	return splits
}

func sourceSplits(source *graph.Node, subtasks []*stage.Metrics) []rest.SplitReport {
	var splits []rest.SplitReport
	holder, held := -1, int64(math.MaxInt64)
	for subtask, m := range subtasks {
		first := len(splits)
		for id, v := range m.Gauges() {
			if id.Name == PendingGauge && id.Split != "" {
				splits = append(splits, rest.SplitReport{Source: source.ID, ID: id.Split, Subtask: subtask, Pending: &v})
			}
		}
		slowest := m.Slowest.Load()
		if slowest == nil || slowest.ID == "" || source.EventTime == graph.HoldsForever || source.EventTime == graph.HoldsUntilEnd {
			continue
		}
		at := first + slices.IndexFunc(splits[first:], func(s rest.SplitReport) bool { return s.ID == slowest.ID })
		if at < first {
			at, splits = len(splits), append(splits, rest.SplitReport{Source: source.ID, ID: slowest.ID, Subtask: subtask})
		}
		splits[at].Watermark = finite(slowest.Watermark)
		if slowest.Watermark < held {
			holder, held = at, slowest.Watermark
		}
	}
	if holder >= 0 {
		splits[holder].HoldsEventTime = true
	}
	return splits
}
