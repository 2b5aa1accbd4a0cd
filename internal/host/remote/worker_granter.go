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
	// capacityTime is the same for a capacity that no slow consumer contradicts.
	capacityTime = 5 * time.Second
	// maxGrowth bounds a budget by the most records that the subtask has consumed in measurementTime.
	// The first records prove little, because operators can buffer them.
	maxGrowth = 10
	// tableGrowth replaces maxGrowth for the tableStages.
	tableGrowth = 1000
	// batchesPerBudget is the number of batches into which a budget is divided at most. The size that the task wants
	// starts at one record, and would take several grants to catch up.
	batchesPerBudget = 40
	// saturation is the share of the recent time for which a subtask must have worked to count as slow.
	saturation = 0.25
	// ampleWindow is the window from which the round trip of a grant hardly delays a producer.
	ampleWindow = 1024
	// lastingRecords is the number of records per channel that count for that bound without decay.
	// Otherwise light traffic on a wide edge would need a grant for each record.
	lastingRecords = 8
	// fastBudget is the budget from which windows are unlimited, until the budget has halved. The
	// host's buffers hold fewer records, and a fast job then does not depend on the master.
	fastBudget = 100_000
	// equalShare is the part of a budget that all channels share equally. The rest follows their traffic.
	equalShare = 0.25
	// outputWindows is the number of windows that the results of a budget may fill. It lets the
	// windows grow until a consumer is slow.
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
	grantLimits
	// growth is maxGrowth or tableGrowth.
	growth  float64
	inputs  []*account
	outputs []*allowance

	measured time.Time
	// worked is the time that the task has been busy or held back by the network. Waits for grants do not count,
	// because with a long round trip they would shrink the windows from stage to stage.
	// recentWork is that time with decay, in seconds.
	worked     time.Duration
	recentWork float64
	// peak is the highest recent count of all inputs together.
	peak float64
	// capacity is the last budget without the bound on its growth, with decay.
	capacity float64
	fast     bool
}

// grant reports new grants as the subtasks consume records, until ctx ends.
func (t *hostTask) grant(ctx context.Context, subtasks []*subtask, limits grantLimits) {
	granters := make([]granter, len(subtasks))
	for i, s := range subtasks {
		granters[i] = granter{grantLimits: limits, growth: maxGrowth, inputs: s.inputs.accounts, outputs: s.outputs.lender.channels}
		if s.tables[s.stage] {
			granters[i].growth = tableGrowth
			granters[i].outputWindows = outputWindows
		}
	}
	onSignal(ctx, t.inlet.consumed, limits.interval/2, func() {
		// Chained operators may still be working on the records.
		backoff.Sleep(ctx, limits.interval/2)
		var grants []grant
		for i, s := range subtasks {
			if s.inputs.changed.Swap(false) {
				now := time.Now()
				busy, _, _ := s.task.Utilization.Times(now)
				worked := busy + time.Duration(s.outputs.heldBack.Load())
				grants = append(grants, granters[i].update(now, worked, int64(s.inputs.intake.BatchLimit()))...)
			}
		}
		if grants != nil {
			t.reports.send(report{Grants: grants})
		}
	})
}

// update returns the grants that are worth a message. batch is the size that the task wants.
func (g *granter) update(now time.Time, worked time.Duration, batch int64) (grants []grant) {
	records, passable, slowOutput := g.measure(now, worked)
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
	own := max(records/g.recentWork*g.horizon.Seconds(), 2*float64(batch-1)*channels)
	// A fast stage ahead of a slow stage feels no back-pressure until a burst is already in flight.
	slow := g.setCapacity(own, passable, slowOutput)
	budget := min(g.capacity, g.growth*g.peak)
	g.fast = budget >= fastBudget || g.fast && budget >= fastBudget/2
	// If the budget far exceeds the traffic, each channel counts as having had a few more records, so
	// that single records do not change the windows.
	prior := min(2, max(0, budget/maxGrowth-records)/channels)
	for _, in := range g.inputs {
		next := in.granted
		next.Consumed = in.consumed.seen
		next.Window = unlimited
		next.Batch = unlimited
		next.Spare, next.Slow = 0, false
		next.Rejoined = in.rejoined.Load()
		if !g.fast {
			traffic := (in.consumed.recent + prior) / (records + prior*channels)
			share := equalShare/channels + (1-equalShare)*traffic
			next.Window = minWindow + int64(budget*share)
			next.Spare = int64((min(g.capacity, fastBudget) - budget) * share)
			next.Slow = slow && budget == g.capacity
			next.Batch = min(max(batch, int64(budget/batchesPerBudget)), next.Window/2)
		}
		if next.supersedes(in.granted) {
			in.granted, grants = next, append(grants, next)
		}
	}
	return grants
}

// setCapacity takes the limits of the subtask itself and of its outputs, and reports whether a slow subtask has set
// the capacity. Only such a subtask lowers it at once. A wait for a core, or the first results for a consumer,
// would otherwise shrink all windows upstream.
func (g *granter) setCapacity(own, passable float64, slowOutput bool) (slow bool) {
	limit := math.Inf(1)
	if slowOutput {
		limit = passable
	}
	if g.recentWork >= saturation*measurementTime.Seconds() {
		limit = min(limit, own)
	}
	g.capacity = min(max(min(own, passable), g.capacity), limit, 2*fastBudget)
	return g.capacity == limit
}

// measure returns the recent number of consumed records, and the number whose results the fullest output channel
// can take, including its grant.Spare. slow is grant.Slow of that channel.
func (g *granter) measure(now time.Time, worked time.Duration) (records, passable float64, slow bool) {
	decay := math.Exp(-float64(now.Sub(g.measured)) / float64(measurementTime))
	worked = max(worked, g.worked) // stage.Utilization can miss a step for a moment.
	g.measured, g.worked, g.recentWork = now, worked, g.recentWork*decay+(worked-g.worked).Seconds()
	g.capacity *= math.Pow(decay, float64(measurementTime)/float64(capacityTime))
	var lasting int64
	var busiest float64
	for _, in := range g.inputs {
		records += in.consumed.measure(decay)
		busiest = max(busiest, in.consumed.recent)
		lasting += min(in.consumed.seen, lastingRecords)
	}
	// skew makes up for equalShare in the busiest channel, so that the work in flight to a slow consumer
	// neither shrinks nor grows from stage to stage.
	skew := 1 / (1 - equalShare + equalShare*records/busiest/float64(len(g.inputs)))
	passable = math.Inf(1)
	for _, out := range g.outputs {
		windows := max(g.outputWindows, skew)
		if out.slow.Load() {
			windows = skew
		}
		n := records / out.sent.measure(decay) * float64(out.window.Load()+out.spare.Load()) * windows
		if n < passable {
			passable, slow = n, out.slow.Load()
		}
	}
	g.peak = max(g.peak, records, float64(lasting))
	return records, passable, slow
}

// supersedes reports whether g differs enough from the last grant of its channel. That is always true
// once the last window is consumed, so a producer does not wait for an idle consumer.
func (g grant) supersedes(last grant) bool {
	used := g.Consumed - last.Consumed
	switch {
	case used >= (last.Window+3)/4 || g.Rejoined != last.Rejoined:
		return true
	case g.Window < last.Window/4 || g.Slow && g.Window < last.Window/2:
		return true
	case used == 0:
		// A channel that has yet to carry records should not begin with the first window when its turn comes.
		return g.Consumed == 0 && last.Window < ampleWindow && g.Window > 16*last.Window
	}
	capacity, lastCapacity := g.Window+g.Spare, last.Window+last.Spare
	return capacity < lastCapacity/4 || last.Window < ampleWindow && (g.Window > 2*last.Window || capacity > 4*lastCapacity)
}
