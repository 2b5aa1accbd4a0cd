package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/base/amortize"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// initialLoad is a reader's progress through its initial load.
type initialLoad struct {
	goal amortize.Goal
	// backlog is the last result of countBacklog.
	backlog int64
}

// InitialBacklog implements connector.LoadReporter. The load of an unbounded source ends at the high
// watermarks that the reader has seen first. The last stable offsets would leave out the committed
// records that follow an open transaction.
func (r *reader) InitialBacklog() (records int64, ok bool) {
	if !r.assigned {
		return -1, true
	}
	isLoading := func(id string) bool { return r.positions[id] != nil && r.probe.backlogOf(*r.positions[id]) != 0 }
	if r.load.goal.NeedsPass(len(r.positions), r.assignments, isLoading) {
		r.load.backlog = r.countBacklog()
	}
	records = r.load.backlog
	if records == 0 && r.table.isReloading() {
		return 1, true // The end of the reload has yet to be emitted.
	}
	if records == 0 && r.probe.config.stop != nil {
		return -1, true // A bounded source is loaded at its end.
	}
	return records, true
}

// countBacklog returns the sum of probe.backlogOf over the splits, or -1 if that is not known for some split.
func (r *reader) countBacklog() (offsets int64) {
	for id, s := range r.positions {
		backlog := r.probe.backlogOf(*s)
		if backlog != 0 {
			r.load.goal.Behind(id)
		}
		if backlog < 0 {
			return -1
		}
		offsets += backlog
	}
	return offsets
}

// noteEnds keeps the first high watermark of each partition, unless the log has become shorter.
func (p *probe) noteEnds(ends map[partition]int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for part, end := range ends {
		if first, ok := p.initialEnds[part]; !ok || end < first {
			p.initialEnds[part] = end
		}
	}
}

// backlogOf returns the number of offsets between the emitted position of a split and the end of
// the load, or -1 if that end is not known yet. A position also passes markers and aborted records.
func (p *probe) backlogOf(s Split) int64 {
	p.mu.Lock()
	end, ok := p.initialEnds[s.partition()]
	p.mu.Unlock()
	if !ok {
		return -1
	}
	if s.Stop != NoStop {
		end = s.Stop
	}
	return max(0, end-p.passed(s))
}

// warnIfTransactionDelays warns if a scheduled run has read a partition up to an open transaction within its backlog.
func (p *probe) warnIfTransactionDelays(ctx context.Context) {
	if !jobcontext.From(ctx).ScheduledRun {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for part, pr := range p.partitions {
		if pr.lag() == 0 && pr.Stop == NoStop && pr.readable < p.initialEnds[part] && time.Since(pr.movedAt) >= stuckAfter {
			health.WarnOnce(ctx, fmt.Sprintf("the run waits for a Kafka transaction that was open at its start, at offset %d of %s; "+
				"it continues when the producer ends the transaction, or when the transaction times out", pr.readable, part))
		}
	}
}

// passed returns the offset before which a split at its emitted position has nothing left to deliver.
func (p *probe) passed(s Split) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if pr := p.partitions[s.partition()]; pr != nil && s.Next >= pr.Next {
		return max(s.Next, pr.emptyTo)
	}
	return s.Next
}

// warnIfNotAwaited warns about the first split of a topic that is found too late for an awaited load.
func (e *enumerator) warnIfNotAwaited(s Split) {
	if !e.started || s.Partition != 0 {
		return
	}
	load := jobcontext.From(e.ctx.Context()).Load
	foundDuringLoad := load == jobcontext.LoadPending && e.ready
	if load == jobcontext.LoadRestored || foundDuringLoad {
		e.ctx.Logger().Warn("a new topic is not part of the initial load, so joins, views and table sinks do not wait for its backlog; "+
			"to wait for a topic, read it with a source of its own, or start with --fresh", "topic", s.Topic)
	}
}
