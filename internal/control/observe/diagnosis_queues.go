package observe

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
)

// longQueue is the queued work that is worth a finding. A job that has always been slow queues about 1 s, and one that
// drops from a million records per second to 400 has minutes.
const longQueue = 5 * time.Second

// queuedWork reports how long the bottleneck needs for the records that are on their way to it.
func (f *facts) queuedWork() []rest.Finding {
	b, found := f.findBottleneck()
	if !found || f.isHeldByWaitingRecords() {
		return nil
	}
	stages := f.state.Plan.Stages
	at := slices.IndexFunc(stages, func(s *graph.Stage) bool { return s.ID == b.stage.ID })
	records := f.trend.to.queuedFor(stages[:at+1])
	rate := f.trend.lastRate(b.stage.ID)
	if rate == 0 || records/rate < longQueue.Seconds() {
		return nil
	}
	return []rest.Finding{{
		Level: rest.LevelInfo, Rule: "queued-work", Operator: b.stage.ID,
		Summary: fmt.Sprintf("Working off queues: %s needs about %s for %s queued records",
			f.stageName(b.stage), humanize.Age(int64(1000*records/rate)), humanize.Thousands(rounded(records))),
		Advice: "A checkpoint or a stop waits that long. The queues shrink to the stage's present rate once these records are processed. " +
			"If the time exceeds execution.checkpointing.timeout, the checkpoint fails.",
	}}
}

// queuedFor estimates the records that the last of the stages will get from its own queues and from those upstream.
// Producers precede their consumers in stages. Each stage is assumed to keep its yield: if it has emitted 10 records for
// 1,000, then 500 records in its queues count as 5.
func (r *reading) queuedFor(stages []*graph.Stage) (records float64) {
	// coming is the input that a stage will get, as a share of what it has got so far.
	coming := map[*graph.Stage]float64{}
	for _, s := range stages {
		received, queued := r.stageRecords(s.ID)
		records = float64(queued)
		for port, in := range s.Inputs {
			sent := r.edges[edge{to: s.Head(), port: port}.id()]
			records += coming[in.From] * float64(sent)
		}
		coming[s] = records / float64(max(received, 1))
	}
	return records
}

// stageRecords returns the sums over the subtasks of a stage.
func (r *reading) stageRecords(stage string) (received, queued int64) {
	for _, t := range r.tasks[stage] {
		received += t.records
		queued += t.queued
	}
	return received, queued
}

// lastRate returns the records per second of a stage, or 0 if that is unknown. A batch of 1,024 records takes 20 s in
// a function of 20 ms, so the rate of a subtask is measured between readings at which its count has moved.
func (t trend) lastRate(stage string) (rate float64) {
	for k := range t.to.tasks[stage] {
		count := func(r *reading) int64 { return r.tasks[stage][k].records }
		var moved interval
		for i := len(t.readings) - 1; i > 0; i-- {
			r := t.readings[i]
			if count(r) == count(t.readings[i-1]) {
				continue
			}
			if moved.to == nil {
				moved.to = r
			}
			moved.from = r
			if moved.to.at.Sub(r.at) >= minTrend {
				break
			}
		}
		if moved.to != nil {
			rate += moved.rate(count(moved.from), count(moved.to))
		}
	}
	return rate
}
