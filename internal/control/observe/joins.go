package observe

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// This file measures how far one input of a join is ahead of the other, and how many records that adds to the
// join's state. It counts records and not bytes, because the memory of an operator stops growing once its state
// moves to disk, and its stored size is known only after a checkpoint.

// noWatermark is the watermark of an input that has none yet.
const noWatermark = math.MinInt64

// joinReading describes the two inputs of a join in event time.
type joinReading struct {
	inputs [2]inputReading
	// ahead is the index of the input that is ahead, by lead milliseconds. lead is 0 if there is no such input.
	ahead int
	lead  int64
}

// position is the progress of an input: its watermark, and the records that it has delivered in the attempt.
type position struct{ watermark, records int64 }

type inputReading struct {
	position
	// slowest is the time origin that determines the watermark. It is nil if the input is idle or has ended.
	slowest *graph.Node
	// start is the position from which the input has been ahead by more than smallLead.
	start position
}

// followJoins sets now.joins. It continues the newest reading, because an input that has ended no longer shows
// its watermark. The caller holds r.mu.
func (r *Recorder) followJoins(s State, now *reading) {
	if s.Metrics == nil {
		return
	}
	var before map[string]joinReading
	if n := len(r.readings); n > 0 && r.readings[n-1].attempt == now.attempt {
		before = r.readings[n-1].joins
	}
	now.joins = map[string]joinReading{}
	for _, st := range s.Plan.Stages {
		join := st.Head() // An operator with two inputs heads its stage.
		if !join.JoinsInEventTime {
			continue
		}
		j, known := before[join.ID]
		if !known {
			unknown := position{watermark: noWatermark}
			j.inputs[0] = inputReading{position: unknown, start: unknown}
			j.inputs[1] = j.inputs[0]
		}
		for i := range j.inputs {
			j.inputs[i].readWatermark(timeOrigins(inputOfJoin(join, i)), s.Metrics)
			j.inputs[i].records = now.recordsInto(join, i)
		}
		j.compare(now.operators[join.ID].watermark)
		now.joins[join.ID] = j
	}
}

// inputOfJoin returns a node that has only the edges of the join's first (0) or second (1) input.
func inputOfJoin(join *graph.Node, input int) *graph.Node {
	edges := slices.DeleteFunc(slices.Clone(join.Inputs), func(e graph.Edge) bool { return e.Second != (input == 1) })
	return &graph.Node{Role: graph.Operator, Inputs: edges}
}

// timeOrigins returns the time origins of n that take part in event time.
func timeOrigins(n *graph.Node) []*graph.Node {
	return slices.DeleteFunc(n.TimeOrigins(), func(o *graph.Node) bool { return o.EventTime == graph.NoEventTime })
}

// recordsInto returns the number of records that an input of a join has delivered.
func (r *reading) recordsInto(join *graph.Node, input int) (records int64) {
	for port, e := range join.Inputs {
		if e.Second == (input == 1) {
			records += r.edges[edge{e, join, port}.id()]
		}
	}
	return records
}

// readWatermark takes the lowest watermark of the origins' active subtasks. If none is active, it takes the highest
// watermark that is known. The operators between an origin and the join cannot serve, because their metrics do not
// show which subtasks are idle.
func (in *inputReading) readWatermark(origins []*graph.Node, metrics map[string][]*stage.Metrics) {
	highest := in.watermark
	in.slowest = nil
	for _, origin := range origins {
		for _, m := range metrics[origin.ID] {
			watermark := m.Watermark.Load()
			if finite(watermark) != nil {
				highest = max(highest, watermark)
			}
			active := m.Slowest.Load() != nil && watermark != math.MaxInt64
			if active && (in.slowest == nil || watermark < in.watermark) {
				in.slowest = origin
				in.watermark = watermark
			}
		}
	}
	if in.slowest == nil {
		in.watermark = highest
	}
}

// compare finds the input that is ahead. own is the watermark of the join, or nil.
func (j *joinReading) compare(own *int64) {
	j.lead = 0
	for i := range j.inputs {
		in, other := &j.inputs[i], j.inputs[1-i]
		if finite(in.watermark) == nil || finite(other.watermark) == nil {
			continue
		}
		passed := other.watermark
		if own != nil { // The join has moved on if the other input was idle for a while.
			passed = max(passed, *own)
		}
		var lead int64
		if other.slowest != nil && in.watermark > passed {
			lead = in.watermark - passed
			j.ahead = i
			j.lead = lead
		}
		switch {
		case lead <= smallLead.Milliseconds():
			in.start = in.position
		case in.start.watermark == noWatermark:
			in.start.watermark = passed
		}
	}
}

// buffered estimates the records that the join holds because of the lead, as if the records were spread evenly over
// event time. If an input has delivered 600,000 records for 6 hours while it was ahead, a lead of 2 hours holds 200,000.
func (j joinReading) buffered() float64 {
	in := j.inputs[j.ahead]
	covered := max(in.watermark-in.start.watermark, j.lead, 1)
	return float64(in.records-in.start.records) * float64(j.lead) / float64(covered)
}
