package remote

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
)

const (
	// measurementTime is the time in which a measurement loses 63 % of its weight.
	measurementTime = time.Second
	// maxGrowth bounds a budget by the most records that the subtask has consumed in measurementTime.
	// The first records prove little, because operators can buffer them.
	maxGrowth = 10
	// lastingRecords is the number of records per channel that count for that bound without decay.
	// Otherwise light traffic on a wide edge would need a grant for each record.
	lastingRecords = 8
	// fastBudget is the budget from which windows are unlimited, until the budget has halved. The
	// host's buffers hold fewer records, and a fast job then does not depend on the master.
	fastBudget = 100_000
	// equalShare is the part of a budget that all channels share equally. The rest follows their traffic.
	equalShare = 0.25
	// outputWindows is the number of windows that the results of a budget may fill. It makes up for
	// equalShare, so that budgets do not shrink from stage to stage.
	outputWindows = 1.5
)

// tally counts the records of one channel. Except for total, it belongs to the granter.
type tally struct {
	total atomic.Int64
	// seen is total at the last measurement, and recent is the count in which old records have decayed.
	seen   int64
	recent float64
}

func (t *tally) measure(decay float64) float64 {
	total := t.total.Load()
	t.recent, t.seen = t.recent*decay+float64(total-t.seen), total
	return t.recent
}

// account is the consumer's record of one channel.
type account struct {
	consumed tally
	rejoined atomic.Int64
	granted  grant
}

// granter computes the budget of a subtask, which is the number of records that may be in flight to
// it, and divides the budget into a window for each input channel.
type granter struct {
	horizon time.Duration
	inputs  []*account
	outputs []*allowance

	measured time.Time
	// worked is the time that the task has not been idle, and recentWork is that time with decay, in seconds.
	worked     time.Duration
	recentWork float64
	// peak is the highest recent count of all inputs together.
	peak float64
	fast bool
}

// grant reports new grants as the task consumes records, until ctx ends.
func (in *inputs) grant(ctx context.Context, interval, horizon time.Duration, outputs []*allowance) {
	g := granter{horizon: horizon, inputs: in.accounts, outputs: outputs}
	onSignal(ctx, in.consumed, interval/2, func() {
		// Chained operators may still be working on the records.
		backoff.Sleep(ctx, interval/2)
		now := time.Now()
		busy, _, backPressured := in.utilization.Times(now)
		if grants := g.update(now, busy+backPressured, int64(in.intake.BatchLimit())); grants != nil {
			in.subtask.reports.send(report{Grants: grants})
		}
	})
}

// update returns the grants that are worth a message. batch is the size that the task wants.
func (g *granter) update(now time.Time, worked time.Duration, batch int64) (grants []grant) {
	records, filled := g.measure(now, worked)
	if records == 0 { // There is no rate from which to compute windows.
		for _, in := range g.inputs {
			if rejoined := in.rejoined.Load(); rejoined != in.granted.Rejoined {
				in.granted.Rejoined = rejoined
				grants = append(grants, in.granted)
			}
		}
		return grants
	}
	channels := float64(len(g.inputs))
	// A connector with a high cost per call needs whole batches, however low its rate is.
	budget := max(records/g.recentWork*g.horizon.Seconds(), 2*float64(batch-1)*channels)
	// A fast stage ahead of a slow stage feels no back-pressure until a burst is already in flight.
	budget = min(budget, records/filled*outputWindows, maxGrowth*g.peak)
	g.fast = budget >= fastBudget || g.fast && budget >= fastBudget/2
	// If the budget far exceeds the traffic, each channel counts as having had a few more records, so
	// that single records do not change the windows.
	prior := min(2, max(0, budget/maxGrowth-records)/channels)
	for _, in := range g.inputs {
		next := in.granted
		next.Consumed = in.consumed.seen
		next.Window = unlimited
		next.Batch = unlimited
		next.Rejoined = in.rejoined.Load()
		if !g.fast {
			traffic := (in.consumed.recent + prior) / (records + prior*channels)
			next.Window = minWindow + int64(budget*(equalShare/channels+(1-equalShare)*traffic))
			next.Batch = min(batch, next.Window/2)
		}
		if next.supersedes(in.granted) {
			in.granted, grants = next, append(grants, next)
		}
	}
	return grants
}

// measure returns the recent number of consumed records, and the number of windows that their results
// have filled in the fullest output channel.
func (g *granter) measure(now time.Time, worked time.Duration) (records, filled float64) {
	decay := math.Exp(-float64(now.Sub(g.measured)) / float64(measurementTime))
	worked = max(worked, g.worked) // stage.Utilization can miss a step for a moment.
	g.measured, g.worked, g.recentWork = now, worked, g.recentWork*decay+(worked-g.worked).Seconds()
	var lasting int64
	for _, in := range g.inputs {
		records += in.consumed.measure(decay)
		lasting += min(in.consumed.seen, lastingRecords)
	}
	for _, out := range g.outputs {
		filled = max(filled, out.sent.measure(decay)/float64(out.window.Load()))
	}
	g.peak = max(g.peak, records, float64(lasting))
	return records, filled
}

// supersedes reports whether g differs enough from the last grant of its channel. That is always true
// once the last window is consumed, so a producer does not wait for an idle consumer.
func (g grant) supersedes(last grant) bool {
	used := g.Consumed - last.Consumed
	return used >= (last.Window+3)/4 || g.Window < last.Window/2 || used > 0 && g.Window > 2*last.Window || g.Rejoined != last.Rejoined
}
