package stage

import (
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/graph"
)

// Two ends travel in order with the records. A task forwards each once its source or all its inputs have delivered it.
// An End that no Drained precedes implies both.
//
//   - Loaded is the end of the initial load. Only sources store it in snapshots, and they send it again after a restore.
//   - BacklogEnd is the end of what the sources hold at this start. No snapshot stores it.
//
// At the first start the two ends are the same. After a restore, Loaded comes at once, so that views and the sinks of
// tables do not wait for the backlog. A paused first input waits for BacklogEnd.

// endPhase is the progress of one end through a task. It never decreases.
type endPhase int32

const (
	// outstanding means that the source or an input has yet to deliver the end. The task must not forward it.
	outstanding endPhase = iota
	// arrived means that the first operator has all records before the end. The task forwards it after their results.
	arrived
	// forwarded means that the end has passed the chain.
	forwarded
)

// trackedEnd is the end of the load or of the backlog.
type trackedEnd struct {
	// wanted is true if the task must forward the end.
	wanted bool
	// delivered has an element for each input.
	delivered []bool
	// current is an endPhase. Only the task writes it, but live reads ask for it on their own goroutines.
	current atomic.Int32
}

func (e *trackedEnd) phase() endPhase     { return endPhase(e.current.Load()) }
func (e *trackedEnd) advance(to endPhase) { e.current.Store(int32(max(e.phase(), to))) }

// owed reports whether the task has yet to forward the end.
func (e *trackedEnd) owed() bool { return e.wanted && e.phase() != forwarded }

// due reports whether the end is owed and has arrived.
func (e *trackedEnd) due() bool { return e.wanted && e.phase() == arrived }

func (e *trackedEnd) deliver(input int) {
	e.delivered[input] = true
	if !slices.Contains(e.delivered, false) {
		e.advance(arrived)
	}
}

// loadConfig describes how a task depends on the two ends.
type loadConfig struct {
	inputs int
	// second is TaskConfig.Second.
	second []bool
	// load and backlog are those of the graph.Stage, and head is the Load of its first node.
	load, backlog, head graph.Load
	// ofTable is true if the first operator emits a table, or prunes one. The task then forwards Loaded even if no
	// operator waits for a load, because Loaded also follows the rows that tables repeat after a restore.
	ofTable                bool
	scheduledRun, restored bool
	// holdsExpiry is the result of Task.holdsExpiry.
	holdsExpiry bool
}

// loadTracker decides when a task forwards the two ends, and how long its first input stays paused. It has no clock and
// does no I/O.
type loadTracker struct {
	config        loadConfig
	load, backlog trackedEnd
	// drained is true for each input whose End implies neither end.
	drained []bool
	// paused is true while the first input waits for the second.
	paused bool
}

func newLoadTracker(c loadConfig) *loadTracker {
	return &loadTracker{
		config:  c,
		load:    trackedEnd{wanted: c.load != graph.LoadIgnored || c.ofTable, delivered: make([]bool, c.inputs)},
		backlog: trackedEnd{wanted: c.backlog != graph.LoadIgnored, delivered: make([]bool, c.inputs)},
		drained: make([]bool, c.inputs),
		paused:  c.head == graph.LoadSecondFirst,
	}
}

// receive notes the element Loaded, BacklogEnd, Drained or End of an input. A repetition has no effect.
func (l *loadTracker) receive(input int, kind Kind) {
	switch kind {
	case Loaded:
		l.load.deliver(input)
	case BacklogEnd:
		l.backlog.deliver(input)
		if l.secondIsRead() {
			l.paused = false
		}
	case Drained:
		l.drained[input] = true
	case End:
		if !l.drained[input] {
			l.receive(input, Loaded)
			l.receive(input, BacklogEnd)
		}
	}
}

// secondIsRead reports whether all channels of the second input have delivered their backlog.
func (l *loadTracker) secondIsRead() bool {
	for i, second := range l.config.second {
		if second && !l.backlog.delivered[i] {
			return false
		}
	}
	return true
}

// loaded reports whether the end of the load has passed the chain. Any goroutine may call it.
func (l *loadTracker) loaded() bool { return l.load.phase() == forwarded }

// loading reports whether an output waits for the end of the load.
func (l *loadTracker) loading() bool { return l.config.load != graph.LoadIgnored && !l.loaded() }

// mayEndBacklog reports whether BacklogEnd is the next end to forward. It never overtakes a load that an output awaits.
func (l *loadTracker) mayEndBacklog() bool { return l.backlog.owed() && !l.loading() }

// backlogIsAwaited reports whether an operator or the end of the run waits for the backlog. Otherwise BacklogEnd
// awaits no asynchronous call.
func (l *loadTracker) backlogIsAwaited() bool {
	return l.config.scheduledRun || l.config.holdsExpiry || l.config.backlog == graph.LoadAwaited
}

// needsResults reports whether an end is due that must follow the results of all asynchronous calls.
func (l *loadTracker) needsResults() bool {
	awaitedBacklogIsDue := l.backlog.due() && l.backlogIsAwaited()
	return l.load.due() || awaitedBacklogIsDue
}

// endInput precedes the operators' EndInput. A load that has arrived counts as forwarded, because End will imply it.
func (l *loadTracker) endInput() {
	if l.load.phase() == arrived {
		l.load.advance(forwarded)
	}
}

// lastElements returns the elements that end an output. Drained keeps End from implying an end that is still owed.
func (l *loadTracker) lastElements() []Kind {
	switch {
	case l.backlog.owed() && l.loaded():
		// The load is complete, but may not have been sent yet, and End no longer implies it after Drained.
		return []Kind{Loaded, Drained, End}
	case l.backlog.owed() || l.load.owed():
		return []Kind{Drained, End}
	}
	return []Kind{End}
}
