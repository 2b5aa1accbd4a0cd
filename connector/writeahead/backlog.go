package writeahead

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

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
	log    *slog.Logger
	// pending holds the writer's unpublished committables, oldest first.
	pending []pendingCommittable
	// unconfirmed holds the completed checkpoints that the engine has not reported as committed.
	unconfirmed []int64
	// slowed is true from the warning about the pauses until the commits have caught up.
	slowed bool
}

type pendingCommittable struct {
	checkpoint int64
	// completions counts the completed checkpoints that cover the committable.
	completions int
}

func (b *backlog) add(checkpoint int64) {
	b.pending = append(b.pending, pendingCommittable{checkpoint: checkpoint})
}

func (b *backlog) completed(checkpoint int64) {
	b.unconfirmed = append(b.unconfirmed, checkpoint)
	for i := range b.pending {
		if p := &b.pending[i]; p.checkpoint <= checkpoint {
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

func (b *backlog) full() bool { return len(b.pending) > 0 && b.pending[0].completions >= b.limit }

// wait blocks until the backlog is within its limit.
func (b *backlog) wait(ctx context.Context) error {
	if !b.full() {
		return b.pause(ctx)
	}
	for pause := backoff.New(minBacklogPoll, maxBacklogPoll); ; {
		for slot := range publishedSlots {
			record, err := readPublished(ctx, b.blobs, slotName(b.record, slot))
			if err != nil {
				return fmt.Errorf("wait until the write-ahead log is published: %w", err)
			}
			b.published(record.Checkpoint)
			if !b.full() {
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
