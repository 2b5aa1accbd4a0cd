package liveread

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/weirstream/weir/state"
)

var errUnbound = fmt.Errorf("%w: no job has passed the view to table.Serve yet", state.ErrNotReady)

// Binding holds the target of a view. The zero value has none, and it is safe for concurrent use.
type Binding struct {
	target atomic.Pointer[Target]
	stored signal
}

// Load returns the target, or nil if no job is built yet.
func (b *Binding) Load() *Target { return b.target.Load() }

// Store sets the target.
func (b *Binding) Store(t *Target) {
	b.target.Store(t)
	b.stored.raise()
}

// Watch is Target.Watch, but waits for a target. It reports the mistakes in r that need no target at once.
func (b *Binding) Watch(ctx context.Context, r Range, yield func(reset bool, rows []Row) bool) error {
	for {
		stored := b.stored.next()
		t := b.Load()
		if err := t.Watch(ctx, r, yield); t != nil || !errors.Is(err, errNotRunning) {
			return err
		}
		select {
		case <-stored:
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), errUnbound)
		}
	}
}
