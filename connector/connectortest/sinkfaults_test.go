package connectortest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
)

// database is the destination of the test sinks. The sinks follow every rule, except for the fault.
type database struct {
	fault string

	mu        sync.Mutex
	visible   []int
	prepared  map[string]transaction
	committed map[string]bool
	markers   map[writeahead.Key]writeahead.Marker
}

type transaction struct {
	lineage string
	attempt int64
	records []int
}

func newDatabase(fault string) *database {
	return &database{
		fault: fault, prepared: map[string]transaction{}, committed: map[string]bool{},
		markers: map[writeahead.Key]writeahead.Marker{},
	}
}

func (d *database) read() ([]int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.visible), nil
}

// databaseSink writes with two-phase commit if it is exactly-once, and otherwise in Flush.
type databaseSink struct {
	*database
	delivery connector.Delivery
}

func (s databaseSink) Delivery() connector.Delivery          { return s.delivery }
func (s databaseSink) CommittableCodec() codec.Codec[string] { return codec.String() }

func (s databaseSink) NewWriter(ctx connector.SinkContext) (connector.Writer[int, string], error) {
	return &databaseWriter{databaseSink: s, ctx: ctx}, nil
}

func (s databaseSink) NewCommitter(ctx connector.CommitterContext) (connector.Committer[string], error) {
	if s.delivery != connector.ExactlyOnce {
		return nil, nil
	}
	return &databaseCommitter{database: s.database, ctx: ctx}, nil
}

type databaseWriter struct {
	databaseSink
	ctx      connector.SinkContext
	batches  [][]int
	ids      []string
	finished bool
}

func (w *databaseWriter) Write(vals []int, _ []int64) error {
	if w.fault != "retain the slice" {
		vals = slices.Clone(vals)
	}
	w.batches = append(w.batches, vals)
	return nil
}

func (w *databaseWriter) Finish(context.Context) error {
	if n := len(w.batches); n > 0 && w.fault == "lose the tail" {
		w.batches = w.batches[:n-1]
	}
	w.finished = true
	return nil
}

func (w *databaseWriter) Flush(ctx context.Context) error {
	if w.fault == "hang" {
		<-ctx.Done()
		return ctx.Err()
	}
	if w.delivery == connector.ExactlyOnce || w.fault == "flush only at the end" && !w.finished {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range slices.Concat(w.batches...) {
		if w.fault == "append instead of upsert" || !slices.Contains(w.visible, n) {
			w.visible = append(w.visible, n)
		}
	}
	w.batches = nil
	return nil
}

func (w *databaseWriter) transactionID(checkpoint int64) string {
	c := w.ctx
	switch w.fault {
	case "name without the attempt":
		return fmt.Sprint(c.Lineage(), "/", c.Subtask(), len(w.ids))
	case "name by checkpoint":
		return fmt.Sprint(c.Lineage(), "/", c.Subtask(), checkpoint)
	case "name without the lineage":
		return fmt.Sprint(c.Attempt(), c.Subtask(), len(w.ids))
	case "name for a fixed parallelism":
		return fmt.Sprint(c.Lineage(), "/", int(c.Attempt())*2+c.Subtask(), len(w.ids))
	}
	return fmt.Sprint(c.Lineage(), "/", c.Attempt(), c.Subtask(), len(w.ids))
}

func (w *databaseWriter) PreCommit(checkpoint int64) ([]string, error) {
	if len(w.batches) == 0 || w.delivery != connector.ExactlyOnce {
		return nil, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	id := w.transactionID(checkpoint)
	w.prepared[id] = transaction{w.ctx.Lineage(), w.ctx.Attempt(), slices.Concat(w.batches...)}
	w.ids, w.batches = append(w.ids, id), nil
	if w.fault == "commit in PreCommit" {
		return []string{id}, w.commit(id)
	}
	return []string{id}, nil
}

func (w *databaseWriter) Committed(int64) error { return nil }

func (w *databaseWriter) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range w.ids {
		switch _, open := w.prepared[id]; {
		case open && w.fault == "abort in Close":
			delete(w.prepared, id)
		case open && w.fault == "commit in Close":
			return w.commit(id)
		}
	}
	return nil
}

// commit commits a transaction. The caller holds mu.
func (d *database) commit(id string) error {
	txn, ok := d.prepared[id]
	switch {
	case d.committed[id] && d.fault == "reject a repeated commit", !ok && !d.committed[id]:
		return connector.ErrTransactionLost
	case d.committed[id] && d.fault != "commit twice":
		return nil
	case d.fault == "replace the output":
		d.visible = nil
	}
	d.visible, d.committed[id] = append(d.visible, txn.records...), true
	if d.fault != "commit twice" {
		delete(d.prepared, id)
	}
	return nil
}

type databaseCommitter struct {
	*database
	ctx connector.CommitterContext
}

func (c *databaseCommitter) Commit(_ context.Context, ids []string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fault == "check only the first committable" && c.committed[ids[0]] {
		return nil
	}
	for _, id := range ids {
		if err := c.commit(id); err != nil {
			return err
		}
	}
	return nil
}

// stale lists the transactions that Sweep aborts.
func (c *databaseCommitter) stale() (ids []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, txn := range c.prepared {
		own := txn.lineage == c.ctx.Lineage() && txn.attempt == c.ctx.Attempt()
		if !own || c.fault == "sweep the own attempt" {
			ids = append(ids, id)
		}
	}
	return ids
}

func (c *databaseCommitter) Sweep(_ context.Context, stillNewest func() error) error {
	stale := c.stale()
	if err := stillNewest(); err != nil && c.fault != "ignore stillNewest" {
		return err
	}
	if c.fault == "list after stillNewest" {
		stale = c.stale()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range stale {
		delete(c.prepared, id)
	}
	return nil
}

func (c *databaseCommitter) Close() error { return nil }

// databasePublisher is the publisher of a write-ahead sink.
type databasePublisher struct{ *database }

func (p databasePublisher) Marker(_ context.Context, key writeahead.Key) (writeahead.Marker, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.markers[key], nil
}

func (p databasePublisher) Publish(ctx context.Context, b *writeahead.Batch[int64]) error {
	var numbers []int
	err := b.Records(ctx, func(n, _ int64) error {
		numbers = append(numbers, int(n))
		return nil
	})
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.markers[b.Key] != b.Previous && p.fault == "" {
		return errors.New("the marker has moved")
	}
	p.visible, p.markers[b.Key] = append(p.visible, numbers...), b.Marker
	return nil
}

func (p databasePublisher) Close() error { return nil }
