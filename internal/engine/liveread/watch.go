package liveread

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

var (
	errEnded = fmt.Errorf("%w: the job has ended, or its harness has yet to take a step", state.ErrNotReady)
	// errLeft ends a watch whose subscriber wants no more updates.
	errLeft = errors.New("the subscriber has left")
)

// SetEnded tells the served tables of a job whether it has ended. Until then, Watch and Sync wait for a restart.
func SetEnded(g *graph.Graph, ended bool) {
	for _, n := range g.Nodes {
		if n.Served {
			t := TargetOf(n)
			t.ended.Store(ended)
			t.events.raise()
		}
	}
}

// ready waits until the table has a published state.
func (t *Target) ready(ctx context.Context) (*servedTable, error) {
	for {
		event := t.events.next()
		table, p, err := t.published()
		p.release()
		switch {
		case ctx.Err() != nil && err == nil:
			return nil, context.Cause(ctx)
		case ctx.Err() != nil:
			return nil, fmt.Errorf("%w: %w", context.Cause(ctx), err)
		case err == nil:
			return table, nil
		case t.ended.Load():
			return nil, errEnded
		}
		select {
		case <-event:
		case <-ctx.Done():
		}
	}
}

// Watch passes the rows of a served table within a range to yield, with reset set, and then the changes of each later
// state. It begins again after a restart, and if it has missed a change. It returns nil if yield returns false.
func (t *Target) Watch(ctx context.Context, r Range, yield func(reset bool, rows []Row) bool) error {
	if r.Limit != 0 {
		return errors.New("the range of Watch has a limit; remove it, or call Scan after each update")
	}
	s, err := t.Select(r)
	for err == nil {
		var table *servedTable
		if table, err = t.ready(ctx); err == nil {
			err = table.watch(ctx, s, yield)
		}
	}
	if errors.Is(err, errLeft) {
		return nil
	}
	return err
}

// watch is Watch for one reset. It returns nil if another must follow.
func (t *servedTable) watch(ctx context.Context, s Selection, yield func(reset bool, rows []Row) bool) error {
	w := new(watcher)
	defer t.log.leave(w)
	var field *entry.Field
	err := t.deliver(ctx, true, yield, func(into *collector) error {
		p := t.subscribe(w)
		if p == nil {
			return errNotRunning
		}
		defer p.release()
		field = p.tables[t.index][0].field
		return t.scan(ctx, p, s, into)
	})
	if errors.Is(err, errNotRunning) {
		return nil
	}
	for err == nil {
		// No delta follows the end, so the watcher takes all that the table has published.
		event, ended := t.target.events.next(), t.epochs.ctx.Err() != nil
		switch d, behind := t.log.take(w); {
		case d != nil:
			err = t.deliver(ctx, false, yield, func(into *collector) error {
				into.field = field
				d.selectInto(s, into)
				return nil
			})
		case behind || ended:
			return nil
		default:
			select {
			case <-event:
			case <-t.epochs.ctx.Done():
			case <-ctx.Done():
				err = context.Cause(ctx)
			}
		}
	}
	return err
}

// subscribe returns the current publication or nil, and puts w at the delta that follows it.
func (t *servedTable) subscribe(w *watcher) *publication {
	t.epochs.mu.Lock()
	defer t.epochs.mu.Unlock()
	t.log.join(w)
	return t.epochs.acquire()
}

// deliver passes the rows that read collects to yield. It holds nothing of the table meanwhile.
func (t *servedTable) deliver(ctx context.Context, reset bool, yield func(bool, []Row) bool, read func(*collector) error) error {
	var c Claim
	rows, err := t.target.collect(ctx, &c, read)
	c.Release()
	if err == nil && (reset || len(rows) > 0) && !yield(reset, rows) {
		return errLeft
	}
	return err
}

func (d *delta) selectInto(s Selection, into *collector) {
	first, _ := slices.BinarySearchFunc(d.changes, s.Lower, func(c change, key []byte) int { return slices.Compare(c.key, key) })
	for _, c := range d.changes[first:] {
		if !s.Contains(c.key) {
			break
		}
		into.add(c)
	}
	if s.Descending {
		slices.Reverse(into.rows)
	}
}
