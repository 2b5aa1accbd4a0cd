package observe

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
)

// The thresholds of the rules for the throughput. docs/reference/metrics.md states them too.
const (
	// minTrend is how long a job must have run before these rules apply.
	minTrend = 3 * time.Second
	// settled is how long a job must have run before a backlog without a bottleneck is a warning. The
	// sources learn the size of their input one split after another.
	settled = 10 * time.Second
	// A subtask limits the job from this busy share.
	bottleneckShare = 0.85
	// A subtask has a hot key if it receives hotKeyFactor times the mean rate of the other subtasks,
	// and is busy for at least twice as long.
	hotKeyFactor = 3
	// Pending records are a backlog if they exceed minBacklog and the records of backlogSeconds.
	minBacklog     = 100
	backlogSeconds = 2
	// Event time is losing ground if its lag grows by this share of the time that passes.
	lagGrowthShare = 0.2
)

// bottleneck is the busiest subtask of the job.
type bottleneck struct {
	stage   *rest.StageReport
	subtask int
}

// findBottleneck returns the busiest subtask if it limits the job, and prefers a later stage.
func (f *facts) findBottleneck() (b bottleneck, found bool) {
	busiest := bottleneckShare
	for i := range f.Stages {
		for k, t := range f.Stages[i].Subtasks {
			if t.Busy > busiest || t.Busy == busiest && b.stage != &f.Stages[i] {
				b = bottleneck{&f.Stages[i], k}
				busiest = t.Busy
				found = true
			}
		}
	}
	return b, found
}

// throughput reports whether the job keeps up with its input, and marks the bottleneck.
func (f *facts) throughput() []rest.Finding {
	if f.trend.elapsed < minTrend || f.opening != "" || f.waitingForLoad() != "" || f.isHeldByWaitingRecords() {
		return nil
	}
	t := f.Totals
	backlog := t.Pending != nil && float64(*t.Pending) > max(minBacklog, backlogSeconds*t.RateIn)
	decline, input := f.trend.backlogDecline()
	shrinking := backlog && decline > 0
	b, found := f.findBottleneck()
	var x rest.Finding
	switch {
	case found:
		b.stage.Bottleneck = true
		x = f.describeBottleneck(b)
	case !backlog:
		return nil
	case !shrinking && f.trend.elapsed < settled:
		return []rest.Finding{{Level: rest.LevelInfo, Rule: "starting", Summary: "Starting: " + humanize.Thousands(rounded(float64(*t.Pending))) + " records are pending"}}
	default:
		x = rest.Finding{
			Rule: "falling-behind", Summary: humanize.Thousands(rounded(float64(*t.Pending))) + " records are pending, although no operator is busy",
			Advice: "Check rate limits, watermark alignment, and the network to the source.",
		}
	}
	switch {
	case shrinking:
		left := math.Round(1000 * float64(*t.Pending) / decline)
		advice := ""
		if found {
			advice = "The limit: " + x.Summary + "."
		}
		x.Level = rest.LevelInfo
		x.Rule = "catching-up"
		x.Advice = advice
		x.Summary = fmt.Sprintf("Catching up: %s records to read at %s, about %s left", humanize.Thousands(rounded(float64(*t.Pending))), recordRate(input), humanize.Age(int64(left)))
	case f.state.Bounded && found:
		x.Level, x.Summary = rest.LevelInfo, "At full speed, "+recordRate(t.RateIn)+": "+x.Summary
	case backlog || f.losesEventTime():
		x.Level, x.Summary = rest.LevelWarning, "Falling behind: "+x.Summary
	default:
		x.Level, x.Summary = rest.LevelWarning, "At its limit: "+x.Summary
	}
	return []rest.Finding{x}
}

func (f *facts) losesEventTime() bool {
	known := slices.DeleteFunc(slices.Clone(f.trend.readings), func(r *reading) bool { return r.watermark == nil })
	millisPerSecond, _ := fitLine(known, func(r *reading) int64 { return *r.watermarkLag() })
	return millisPerSecond > 1000*lagGrowthShare
}

// describeBottleneck returns a finding without a level, whose summary lacks its first words.
func (f *facts) describeBottleneck(b bottleneck) rest.Finding {
	if x, found := f.slowCalls(b); found {
		return x
	}
	s := b.stage
	x := rest.Finding{
		Rule: "bottleneck", Operator: s.ID, Subtask: &b.subtask,
		Advice: "Its CPU profile shows where the time goes. If the profile is almost empty, the operator is waiting for another system. Make it faster, or raise the parallelism.",
	}
	name := f.name(s.ID)
	if operator, ok := f.busiest[s.ID]; ok {
		x.Operator, name = operator, f.name(operator)
	} else if len(s.Operators) > 1 {
		name = f.stageName(s)
	}
	x.Summary = fmt.Sprintf("%s is busy %.0f %% on subtask %d", name, 100*s.Subtasks[b.subtask].Busy, b.subtask)
	share, skewed := f.trend.skew(s.ID, b.subtask)
	if !skewed {
		return x
	}
	x.Summary += fmt.Sprintf(", which gets %.0f %% of the records", 100*share)
	x.Rule, x.Advice = "skew", "The splits of the source, or the partitioning before the operator, spread the records unevenly. Rebalance the stream, or use more splits."
	if slices.ContainsFunc(f.Edges, func(e rest.EdgeReport) bool { return e.To == s.ID && e.Partition == string(graph.Hash) }) {
		x.Rule, x.Advice = "hot-key", "A hot key is likely, and more parallelism does not help. A sample of the incoming edge shows the frequent keys. Divide such a key, or aggregate its records in two steps."
	}
	return x
}

// skew returns the share of a stage's records that a subtask has received, and whether that overloads it.
func (t trend) skew(stage string, subtask int) (share float64, skewed bool) {
	var own, others taskReading
	for k, to := range t.to.tasks[stage] {
		from, total := t.from.tasks[stage][k], &others
		if k == subtask {
			total = &own
		}
		total.records, total.busy = total.records+to.records-from.records, total.busy+to.busy-from.busy
	}
	n := int64(len(t.to.tasks[stage]) - 1)
	if n == 0 || t.elapsed < settled || own.records < minAffected {
		return 0, false
	}
	return float64(own.records) / float64(own.records+others.records),
		n*own.records >= hotKeyFactor*others.records && n*int64(own.busy) >= 2*int64(others.busy)
}
