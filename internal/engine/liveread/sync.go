package liveread

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/graph"
)

// A source is asked up to endTries times for its end, because its connection or its leader may be outdated.
const (
	endTries = 3
	endPause = 100 * time.Millisecond
)

// ErrNoEnd is wrapped by the error of Sync if a source does not answer.
var ErrNoEnd = errors.New("cannot find the end of the input")

var errNoTail = fmt.Errorf("no source of the table can report its end, as those of PostgreSQL, Kafka and JetStream do; a source of your own needs connector.TrackTail: %w", errors.ErrUnsupported)

// Sync waits until a served table shows everything that the systems of its sources had committed before the call. A
// nil target is that of a job that is not built yet.
func (t *Target) Sync(ctx context.Context) error {
	if t == nil {
		return errNotRunning
	}
	for {
		table, err := t.ready(ctx)
		if err != nil || table.epochs.stepped { // A step ends only when the job is idle.
			return err
		}
		err = table.sync(ctx)
		if table.epochs.ctx.Err() == nil {
			return redact.Error(err)
		}
	}
}

// sync is Sync for one run of the region. Its result is meaningless if that run has ended.
func (t *servedTable) sync(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.epochs.ctx, cancel)()
	var tracked []*goalQueue
	unbounded := false
	for _, q := range t.queues {
		if q.source.feeds[0].tail.Load() != nil {
			tracked = append(tracked, q)
		}
		unbounded = unbounded || q.source.node.Options["bounded"] != "true"
	}
	if tracked == nil && unbounded {
		return errNoTail
	}
	err := concurrent.Each(ctx, max(len(tracked), 1), tracked, func(ctx context.Context, q *goalQueue) error {
		return q.catchUp(ctx)
	})
	if err != nil {
		return err
	}
	return t.awaitEpoch(ctx)
}

// reloadableTables returns, for each source, the tables that it can reload and from which a node is derived. It
// follows nodes and not stages, because one stage can hold several tables.
func reloadableTables(served *graph.Node) map[*graph.Node][]string {
	tables, seen := map[*graph.Node][]string{}, map[*graph.Node]bool{}
	var visit func(*graph.Node)
	visit = func(n *graph.Node) {
		if seen[n] {
			return
		}
		seen[n] = true
		if name := n.Storage.Reloadable; name != "" {
			for _, s := range n.Sources() {
				tables[s] = append(tables[s], name)
			}
		}
		for _, e := range n.Inputs {
			visit(e.From)
		}
	}
	visit(served)
	return tables
}

// catchUp waits until the source has emitted what its system has committed, and reloads none of q.reloadable.
func (q *goalQueue) catchUp(ctx context.Context) error {
	s := q.source
	found, err := s.findEnd(ctx)
	if err != nil {
		return fmt.Errorf("source %q: %w: %w", s.node.ID, ErrNoEnd, err)
	}
	if found.call == 0 {
		return nil
	}
	g := q.join(found)
	defer q.leave(g)
	select {
	case <-g.reached:
		return nil
	case <-ctx.Done():
		what := "its input"
		if end, ok := found.end.(fmt.Stringer); ok { // The readers may be changing the end, so %v would be a data race.
			what = fmt.Sprint(end) // Unlike a call of String, it survives a panic.
		}
		return fmt.Errorf("waiting for source %q to read %s: %w", s.node.ID, what, context.Cause(ctx))
	}
}

// findEnd returns the result of a call of End that has begun after this call, or none if the reader no longer
// has a connector.Tail. Concurrent callers share one call.
func (s *source) findEnd(ctx context.Context) (foundEnd, error) {
	before := s.asked.Load()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return foundEnd{}, context.Cause(ctx)
	}
	for try := 1; s.last.call <= before; try++ {
		tail := s.feeds[0].tail.Load()
		if tail == nil {
			return foundEnd{}, nil
		}
		number := s.asked.Add(1)
		end, err := (*tail).End(ctx)
		switch {
		case err == nil:
			s.last = foundEnd{number, end}
		case try == endTries:
			return foundEnd{}, err
		case !backoff.Sleep(ctx, time.Duration(try-1)*endPause) || ctx.Err() != nil:
			return foundEnd{}, errors.Join(context.Cause(ctx), err)
		}
	}
	return s.last, nil
}

// awaitEpoch waits until the tables show an epoch that is closed at the sources after the call.
func (t *servedTable) awaitEpoch(ctx context.Context) error {
	e := t.epochs
	e.mu.Lock()
	wanted := e.begun + 1
	e.syncWanted = wanted
	e.beginLocked(true)
	e.mu.Unlock()
	for {
		event := e.syncs.next()
		if e.synced.Load() >= wanted {
			return nil
		}
		select {
		case <-event:
		case <-ctx.Done():
			return fmt.Errorf("waiting for the job to process its input, or for a large transaction to end: %w", context.Cause(ctx))
		}
	}
}
