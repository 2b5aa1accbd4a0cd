package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// InitialBacklog implements connector.LoadReporter. The load of an unbounded source ends at the high
// watermarks that the reader has seen first. The last stable offsets would leave out the committed
// records that follow an open transaction.
func (r *reader) InitialBacklog() (records int64, ok bool) {
	splits, err := r.splitReader.Snapshot(0)
	if err != nil || !r.assigned {
		return -1, true
	}
	records = r.probe.initialBacklog(splits)
	if records == 0 && r.probe.config.stop != nil {
		return -1, true // A bounded source is loaded at its end.
	}
	return records, true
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

// initialBacklog returns the number of offsets between the emitted positions of splits and the end of
// the load, or -1 if an end is not known yet. A position also passes markers and aborted records.
func (p *probe) initialBacklog(splits []Split) (offsets int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range splits {
		end, ok := p.initialEnds[s.partition()]
		if !ok {
			return -1
		}
		if s.Stop != NoStop {
			end = s.Stop
		}
		offsets += max(0, end-p.passedLocked(s))
	}
	return offsets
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

// passedLocked returns the offset before which a split at its emitted position has nothing left to deliver.
func (p *probe) passedLocked(s Split) int64 {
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
	if load := jobcontext.From(e.ctx.Context()).Load; load == jobcontext.LoadRestored || load == jobcontext.LoadPending && e.ready {
		e.ctx.Logger().Warn("a new topic is not part of the initial load, so joins, views and table sinks do not wait for its backlog; "+
			"to wait for a topic, read it with a source of its own, or start with --fresh", "topic", s.Topic)
	}
}
