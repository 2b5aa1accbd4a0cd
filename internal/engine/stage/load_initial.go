package stage

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
)

// This file applies the decisions of the loadTracker about the initial load.
//
// A task that loads its second input first keeps the gates of the first input's sources closed from
// the start. No record of those sources is in flight, so the task buffers nothing and barriers pass.

// The gauges of an initial load. They exist only while the load is in progress.
const (
	// LoadingGauge is 1 for each subtask of a source whose load is awaited.
	LoadingGauge = "loading"
	// LoadPendingGauge is the number of records that remain, if the reader knows it.
	LoadPendingGauge = "loadPendingRecords"
	// WaitingGauge is 1 for each subtask that pauses its first input.
	WaitingGauge = "waitingForLoad"
)

// LoadAware is an operator that keeps results for later steps.
type LoadAware interface {
	// FinishLoad emits the remaining results of the initial load. It is called in chain order, and
	// not at all if the load ends with the input.
	FinishLoad() error
}

// Loaded reports whether the operator has received the initial load of all its inputs. Its node needs
// graph.LoadAwaited. In EndInput it is false only if a drain has ended the load early.
func (c *Context) Loaded() bool { return c.task.ends.loaded() }

// LoadedBeforeRestore reports whether a source had emitted its initial load in the restored snapshot, and has not begun
// another. A drain then leaves whole tables, even if the reader has yet to confirm that.
func (c *Context) LoadedBeforeRestore() bool {
	return c.Restore != nil && c.Restore.LoadedOnce && !c.Table.AwaitsReload && c.Metrics.RecordsOut.Load() == 0
}

func (t *Task) prepareLoad() {
	first := t.Contexts[0]
	c := loadConfig{
		inputs:       len(t.Inputs),
		second:       t.Second,
		load:         first.Load,
		backlog:      first.Backlog,
		scheduledRun: t.ScheduledRun,
		holdsExpiry:  t.holdsExpiry(),
		restored:     first.Restore != nil,
	}
	if t.Head != nil {
		c.head = t.Head.Load
		c.ofTable = t.Head.Rows != graph.NoRows || first.Table.Prunes
	}
	t.ends = newLoadTracker(c)
	// If no operator waits for the load of a table, Loaded starts at the operator that stores the source rows.
	if c.ofTable && c.load == graph.LoadIgnored && t.Head.BeginsTable() {
		for i := range t.Inputs {
			t.ends.load.deliver(i)
		}
	}
	if t.ends.paused {
		// The host has closed the gates on behalf of the task, which must only open them.
		t.upstreamClosed = true
		t.showWaiting(true)
	}
	t.holdTimers()
}

// showWaiting publishes whether the task pauses its first input.
func (t *Task) showWaiting(waits bool) {
	gauge := connector.UnknownGauge
	if waits {
		gauge = 1
	}
	t.Contexts[0].Metrics.SetGauge(GaugeID{Name: WaitingGauge}, gauge)
	if t.Reads != nil {
		t.Reads.Waiting[t.ID].Store(waits)
	}
}

// receiveEnd passes an element to loadTracker.receive, and acts on what has changed.
func (t *Task) receiveEnd(input int, kind Kind) {
	wasPaused, wasDue := t.ends.paused, t.ends.backlog.due()
	t.ends.receive(input, kind)
	if !wasDue && t.ends.backlog.due() {
		t.backlogArrived()
	}
	if wasPaused && !t.ends.paused {
		t.showWaiting(false)
		t.pauseSources(false)
		t.releaseTimers()
	}
}

// passLoaded passes on the end of the load, if the load is complete and its results can be emitted.
func (t *Task) passLoaded() (passed bool, err error) {
	load := &t.ends.load
	// The results of an advance belong to the records before it, so they precede Loaded.
	if !load.owed() || t.advancing || t.outputClosed() {
		return false, nil
	}
	if t.source != nil && !t.source.Pending() && t.source.Loaded() {
		load.advance(arrived)
	}
	// The results of asynchronous calls precede Loaded too. If End follows them anyway, it implies Loaded.
	if !load.due() || t.awaitsResults() || t.endsAfterResults() {
		return false, nil
	}
	err = t.each(func(op Operator) error {
		if aware, ok := op.(LoadAware); ok {
			if err := aware.FinishLoad(); err != nil {
				return err
			}
		}
		return op.Flush()
	})
	if err != nil {
		return false, err
	}
	for _, c := range t.Contexts {
		c.Table.endRepeating()
	}
	load.advance(forwarded)
	t.Epoch.Table.Loaded()
	t.control(Element{Kind: Loaded})
	return true, nil
}
