package remote

import (
	"context"
	"math"
	"slices"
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
	// Large records fill those buffers sooner. Flink has up to 12 buffers of 32 KiB for a channel, and 8 more for all
	// inputs, which channelBytes covers with a margin. With two channels and records of 100 bytes, a budget of 16,000
	// is fast. It is at least minFastBudget, so that a full batch remains a small part of it.
	channelBytes  = 512 << 10
	minFastBudget = 10_000
	// equalShare is the part of a budget that all channels share equally. The rest follows their traffic.
	equalShare = 0.25
	// outputWindows is the number of windows that the results of a budget may fill. It lets the
	// windows grow until a consumer is slow.
	outputWindows = 1.5
	// rateGrowth is like maxGrowth for the rate. An input can triple without a grant, and a subtask that turns slow
	// gets little more than its windows before its next grants arrive.
	rateGrowth = 3
	// A subtask is behind if it has waited for input for less than idleShare of the recent time. That share decays
	// in idleTime, so it falls from 100 % to 10 % in 460 ms.
	idleShare = 0.1
	idleTime  = 200 * time.Millisecond
	// provingTime is how long a subtask still counts as behind after that, and after its first record. A slow function
	// further on may take several horizons to hold it back.
	provingTime = 2 * time.Second
)

// tally counts the records or the bytes of one channel. Except for total, it belongs to the granter.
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
	// bytes counts the encoded size of the consumed records.
	bytes    tally
	rejoined atomic.Int64
	granted  grant
	// used is the part of the granted window that the consumed records have taken and the rate has not given back.
	used float64
}

// measure is like tally.measure, and also follows the producer's allowance.
func (a *account) measure(decay float64, elapsed time.Duration) float64 {
	if a.granted.stands() {
		a.used = max(0, a.used-float64(a.granted.Rate)*elapsed.Minutes())
	}
	a.bytes.measure(decay)
	before := a.consumed.seen
	recent := a.consumed.measure(decay)
	a.used += float64(a.consumed.seen - before)
	return recent
}

// granter computes the budget of a subtask, which is the number of records that may be in flight to
// it, and divides the budget into a window and a rate for each input channel.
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

	// idle is the time that the task has waited for input, and recentIdle its share of the recent time.
	idle       time.Duration
	recentIdle float64
	// provenAt is the time from which the subtask is no longer behind.
	provenAt time.Time
	// stuckSince is when records were first seen to wait since the last measurement, or zero.
	stuckSince time.Time
}

// grant reports new grants as the subtasks consume records, until ctx ends.
func (t *hostTask) grant(ctx context.Context, subtasks []*subtask) {
	limits := t.limits
	granters := make([]granter, len(subtasks))
	for i, s := range subtasks {
		granters[i] = granter{
			grantLimits: limits, growth: maxGrowth, inputs: s.inputs.accounts, outputs: s.outputs.refiller.channels,
		}
		if s.tables[s.stage] {
			granters[i].growth = tableGrowth
			granters[i].outputWindows = outputWindows
		}
	}
	onSignal(ctx, t.inlet.active, limits.interval/2, func() {
		// Chained operators may still be working on the records.
		backoff.Sleep(ctx, limits.interval/2)
		var grants []grant
		for i, s := range subtasks {
			g, now := &granters[i], time.Now()
			if s.inputs.changed.Swap(false) {
				busy, idle, _ := s.task.Utilization.Times(now)
				worked := busy + time.Duration(s.outputs.heldBack.Load())
				grants = append(grants, g.update(now, worked, idle, int64(s.inputs.intake.BatchLimit()))...)
			}
			if s.inputs.waiting.Load() > 0 && g.hasRates() {
				grants = append(grants, g.withdrawIfStuck(now)...)
				notify(t.inlet.active) // A stuck subtask gives no signal.
			}
		}
		if grants != nil {
			t.reports.send(report{Grants: grants})
		}
	})
}

func (g *granter) hasRates() bool {
	return slices.ContainsFunc(g.inputs, func(in *account) bool { return in.granted.Rate > 0 })
}

// withdrawIfStuck is called while records wait. Once the subtask has consumed none for a horizon, it returns
// grants without a rate.
func (g *granter) withdrawIfStuck(now time.Time) (grants []grant) {
	if g.stuckSince.IsZero() {
		g.stuckSince = now
	}
	if now.Sub(g.stuckSince) < g.horizon {
		return nil
	}
	for _, in := range g.inputs {
		if in.granted.Rate > 0 {
			next := in.granted
			next.Rate, next.Behind = 0, true
			grants = append(grants, in.issue(next))
		}
	}
	return grants
}

// issue completes the channel's next grant and records it.
func (a *account) issue(g grant) grant {
	g.Consumed = a.consumed.seen
	a.granted, a.used = g, 0
	return g
}

// isBehind takes the time that the task has waited for input. It must precede measure.
func (g *granter) isBehind(now time.Time, idle time.Duration) bool {
	if elapsed := float64(now.Sub(g.measured)); elapsed > 0 {
		idle = max(idle, g.idle)
		decay := math.Exp(-elapsed / float64(idleTime))
		g.recentIdle = g.recentIdle*decay + (1-decay)*min(1, float64(idle-g.idle)/elapsed)
		g.idle = idle
	}
	if g.recentIdle < idleShare || g.peak == 0 {
		g.provenAt = now.Add(provingTime)
	}
	return now.Before(g.provenAt)
}

// update returns the grants that are worth a message. batch is the size that the task wants.
func (g *granter) update(now time.Time, worked, idle time.Duration, batch int64) (grants []grant) {
	g.stuckSince = time.Time{}
	behind := g.isBehind(now, idle)
	records, passable, slowOutput := g.measure(now, worked)
	if records == 0 { // There is no rate from which to compute windows.
		for _, in := range g.inputs {
			if rejoined := in.rejoined.Load(); rejoined != in.granted.Rejoined {
				in.granted.Rejoined = rejoined
				grants = append(grants, in.issue(in.granted))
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
	buffered := g.bufferedRecords(records)
	g.fast = budget >= buffered || g.fast && budget >= buffered/2
	// If the budget far exceeds the traffic, each channel counts as having had a few more records, so
	// that single records do not change the windows.
	prior := min(2, max(0, budget/maxGrowth-records)/channels)
	rate := min(budget/g.horizon.Minutes(), rateGrowth*g.peak/measurementTime.Minutes())
	if behind {
		rate = min(rate, records/measurementTime.Minutes())
	}
	for _, in := range g.inputs {
		next := in.granted
		next.Consumed = in.consumed.seen
		next.Window = unlimited
		next.Batch = unlimited
		next.Spare, next.Slow = 0, false
		next.Rate, next.Behind = 0, false
		next.Rejoined = in.rejoined.Load()
		if !g.fast {
			traffic := (in.consumed.recent + prior) / (records + prior*channels)
			share := equalShare/channels + (1-equalShare)*traffic
			next.Window = minWindow + int64(budget*share)
			next.Rate, next.Behind = int64(rate*share), behind
			next.Spare = int64((min(g.capacity, fastBudget) - budget) * share)
			next.Slow = slow && budget == g.capacity
			next.Batch = min(max(batch, int64(budget/batchesPerBudget)), next.Window/2)
		}
		if next, ok := in.revise(next); ok {
			grants = append(grants, in.issue(next))
		}
	}
	return grants
}

// bufferedRecords returns the budget from which the host's buffers limit the records in flight before a window does.
// records is the result of measure.
func (g *granter) bufferedRecords(records float64) float64 {
	var bytes float64
	for _, in := range g.inputs {
		bytes += in.bytes.recent
	}
	buffers := float64(len(g.inputs)+1) * channelBytes
	return min(max(buffers*records/bytes, minFastBudget), fastBudget)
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
	elapsed := now.Sub(g.measured)
	decay := math.Exp(-float64(elapsed) / float64(measurementTime))
	worked = max(worked, g.worked) // stage.Utilization can miss a step for a moment.
	g.measured, g.worked, g.recentWork = now, worked, g.recentWork*decay+(worked-g.worked).Seconds()
	g.capacity *= math.Pow(decay, float64(measurementTime)/float64(capacityTime))
	var lasting int64
	var busiest float64
	for _, in := range g.inputs {
		records += in.measure(decay, elapsed)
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

// revise returns the channel's next grant, and whether it is worth a message. measured is what the last measurement
// alone would grant.
//
// While the consumer keeps up, its grant only grows, unless the window exceeds four times the capacity. Such a
// consumer works too little for a steady measurement: one wait of 10 ms for a core can halve the result.
func (a *account) revise(measured grant) (next grant, ok bool) {
	last := a.granted
	if !last.stands() || !measured.stands() {
		return measured, measured.supersedes(last, a.used)
	}
	if measured.Window+measured.Spare < last.Window/4 {
		return measured, true
	}
	next = measured
	next.Window = max(next.Window, last.Window)
	next.Rate = max(next.Rate, last.Rate)
	return next, a.used >= float64(last.Window)/2 || next.Rate > 4*last.Rate || next.Rejoined != last.Rejoined
}

// stands reports whether g gives room by its rate, without further grants.
func (g grant) stands() bool { return g.Rate > 0 && !g.Behind }

// supersedes reports whether g differs enough from the last grant of its channel. used is as in account. The result is
// always true once the last window is used up, so a producer does not wait for an idle consumer.
func (g grant) supersedes(last grant, used float64) bool {
	switch {
	case used >= float64(last.Window)/4 || g.Rejoined != last.Rejoined || g.Behind != last.Behind:
		return true
	case g.Window < last.Window/4 || g.Slow && g.Window < last.Window/2:
		return true
	case g.Consumed == last.Consumed:
		// A channel that has yet to carry records should not begin with the first window when its turn comes.
		return g.Consumed == 0 && last.Window < ampleWindow && g.Window > 16*last.Window
	}
	capacity, lastCapacity := g.Window+g.Spare, last.Window+last.Spare
	return capacity < lastCapacity/4 || last.Window < ampleWindow && (g.Window > 2*last.Window || capacity > 4*lastCapacity)
}
