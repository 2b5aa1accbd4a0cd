package writeahead

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/storage"
)

// The pauses between two reads of the committer's progress.
const (
	minBacklogPoll = 2 * time.Millisecond
	maxBacklogPoll = 200 * time.Millisecond
)

// The engine takes no periodic checkpoints while 16 are uncommitted, so a committable that is
// written after that never becomes old enough to block its writer. A writer that has seen
// maxUnconfirmed completions without a confirmed commit therefore pauses before each batch.
const (
	maxUnconfirmed   = 12
	unconfirmedPause = time.Second
)

// backlog applies back-pressure to a writer whose committables are not published in time.
//
// A blocked writer receives neither barriers nor notifications. It therefore waits only for
// committables of completed checkpoints, which the committer publishes without the writer's help,
// and it follows the committer through the published record in the storage.
type backlog struct {
	blobs storage.Blobs
	// record is the name of the attempt's published record.
	record string
	limit  int
	// interval is the checkpoint interval, or 0 without periodic checkpoints.
	interval time.Duration
	log      *slog.Logger
	// pending holds the writer's unpublished committables, oldest first.
	pending []pendingCommittable
	// blocked is the total time for which the writer has waited.
	blocked time.Duration
	// unconfirmed holds the completed checkpoints that the engine has not reported as committed.
	unconfirmed []int64
	// slowed is true from the warning about the pauses until the commits have caught up.
	slowed bool
}

type pendingCommittable struct {
	checkpoint int64
	// completions counts the completed checkpoints that cover the committable.
	completions int
	// added is the time of the barrier, and completed that of the first completion, by backlog.now.
	added, completed time.Time
}

func (b *backlog) add(checkpoint int64) {
	b.pending = append(b.pending, pendingCommittable{checkpoint: checkpoint, added: b.now()})
}

func (b *backlog) completed(checkpoint int64) {
	b.unconfirmed = append(b.unconfirmed, checkpoint)
	for i := range b.pending {
		if p := &b.pending[i]; p.checkpoint <= checkpoint {
			if p.completions == 0 {
				p.completed = b.now()
			}
			p.completions++
		}
	}
}

func (b *backlog) confirmed(checkpoint int64) {
	b.unconfirmed = slices.DeleteFunc(b.unconfirmed, func(id int64) bool { return id <= checkpoint })
	b.published(checkpoint)
	if b.slowed && len(b.unconfirmed) <= 1 {
		b.slowed = false
		b.log.Info("the commits have caught up, and the write-ahead writer runs at full speed")
	}
}

func (b *backlog) published(checkpoint int64) {
	for len(b.pending) > 0 && b.pending[0].checkpoint <= checkpoint {
		b.pending = b.pending[1:]
	}
}

// now reads a clock that stands still while the writer is blocked.
func (b *backlog) now() time.Time { return time.Now().Add(-b.blocked) }

// full reports whether the oldest committable has waited for limit checkpoints, or while the writer has run for one
// interval more than that. Slow commits make checkpoints rare, so their number alone would not bound the log: at a
// destination with a third of the writer's rate, each checkpoint would hold three times the records of the last.
func (b *backlog) full(now time.Time) bool {
	if len(b.pending) == 0 || b.pending[0].completions == 0 {
		return false
	}
	oldest := b.pending[0]
	// A checkpoint that takes longer than the interval delays the next.
	interval := max(b.interval, oldest.completed.Sub(oldest.added))
	overdue := b.interval > 0 && now.Sub(oldest.completed)/interval > time.Duration(b.limit)
	return overdue || oldest.completions >= b.limit
}

// longestPoll returns the longest pause between two reads of the committer's progress. The committer may be idle during
// the last pause, so with an interval of 100 ms that pause takes at most 25 ms.
func (b *backlog) longestPoll() time.Duration {
	if b.interval <= 0 {
		return maxBacklogPoll
	}
	return min(max(b.interval/4, minBacklogPoll), maxBacklogPoll)
}

// wait blocks until the backlog is within its limit.
func (b *backlog) wait(ctx context.Context) error {
	now := b.now()
	if !b.full(now) {
		return b.pause(ctx)
	}
	defer func() { b.blocked = time.Since(now) }()
	for pause := backoff.New(minBacklogPoll, b.longestPoll()); ; {
		for slot := range publishedSlots {
			var record publishedRecord
			err := segmentlog.RetryStorage(ctx, "reading the progress of the write-ahead log", func() (err error) {
				record, err = readPublished(ctx, b.blobs, slotName(b.record, slot))
				return err
			})
			if err != nil {
				return fmt.Errorf("wait until the write-ahead log is published: %w", err)
			}
			b.published(record.Checkpoint)
			if !b.full(now) {
				return nil
			}
			if record == (publishedRecord{}) {
				break
			}
		}
		if !pause.Wait(ctx) {
			return context.Cause(ctx)
		}
	}
}

// pause delays a batch while too many completed checkpoints are not committed.
func (b *backlog) pause(ctx context.Context) error {
	if len(b.unconfirmed) < maxUnconfirmed {
		return nil
	}
	if !b.slowed {
		b.slowed = true
		b.log.Warn("the write-ahead writer slows to one batch per second, because the job's commits are behind; check the destinations of all its sinks",
			"uncommitted_checkpoints", len(b.unconfirmed), "oldest", b.unconfirmed[0])
	}
	if !backoff.Sleep(ctx, unconfirmedPause) {
		return context.Cause(ctx)
	}
	return nil
}
