package liveread

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/health"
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
	w := t.log.newWatcher(s.Bounds)
	defer t.log.leave(w)
	var field *entry.Field
	err := t.deliver(ctx, func(rows []Row) bool { return yield(true, rows) }, func(into *collector) error {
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
	// The delta is looked up for each try, so that a watcher that waits for memory does not keep it.
	readDelta := func(into *collector) error {
		if d, _ := t.log.peek(w); d != nil {
			into.field = field
			d.selectInto(s, into)
		}
		return nil
	}
	yieldDelta := func(rows []Row) bool {
		t.log.advance(w)
		return len(rows) == 0 || yield(false, rows)
	}
	for err == nil {
		// No delta follows the end, so the watcher takes all that the table has published.
		ended := t.epochs.ctx.Err() != nil
		switch d, behind := t.log.peek(w); {
		case d != nil:
			err = t.deliver(ctx, yieldDelta, readDelta)
		case behind || ended:
			return nil
		default:
			select {
			case <-w.wake:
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

// deliver passes the rows that read collects to yield. It holds nothing of the table meanwhile. If other subscribers
// hold too much memory, it discards the rows, waits, and reads again.
func (t *servedTable) deliver(ctx context.Context, yield func([]Row) bool, read func(*collector) error) error {
	var lent int64
	defer func() { t.loans.change(-lent) }()
	rows, size, err := t.collectUpdate(ctx, read)
	switch {
	case err != nil || size <= smallUpdate:
	case t.loans.tryLend(size):
		lent = size
	default:
		if err := t.loans.lend(ctx, size, t.warn); err != nil {
			return err
		}
		rows, lent, err = t.collectUpdate(ctx, read)
		t.loans.change(lent - size)
	}
	if err == nil && !yield(rows) {
		return errLeft
	}
	return err
}

// collectUpdate returns the rows that read collects, and the memory that they need.
func (t *servedTable) collectUpdate(ctx context.Context, read func(*collector) error) (rows []Row, size int64, err error) {
	var c Claim
	defer c.Release()
	rows, err = t.target.collect(ctx, &c, read)
	return rows, c.used, err
}

func (t *servedTable) warn(message string) {
	health.WarnOnce(health.WithOperator(t.epochs.ctx, t.stage.ID), message)
}

func (d *delta) selectInto(s Selection, into *collector) {
	for _, c := range changesFrom(d.changes, s.Lower) {
		if !s.Contains(c.key) {
			break
		}
		into.add(c)
	}
	if s.Descending {
		slices.Reverse(into.rows)
	}
}
