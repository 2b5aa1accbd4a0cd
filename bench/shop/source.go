package main

import (
	"context"
	"sync/atomic"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
)

// database is a source of indices. All readers deliver its initial load, and the first reader its later changes.
// It does not store its position among the changes, so a process must end only after a checkpoint of all of them.
type database struct {
	*datagen.Sequence[int64]
	scale int64
	// committed and emitted count changes.
	committed, emitted atomic.Int64
	first              atomic.Pointer[reader]
}

// newDatabase returns a database whose initial load includes a number of changes.
func newDatabase(scale, changes int64) *database {
	latest := map[int64]int64{}
	for n := range changes {
		index := change(n, scale)
		latest[rowOf(index)] = index
	}
	d := &database{scale: scale, Sequence: datagen.Source(totalRows(scale), func(row int64) int64 { return max(row, latest[row]) })}
	d.committed.Store(changes)
	d.emitted.Store(changes)
	return d
}

// commit makes the next change. The load must have ended.
func (d *database) commit() {
	d.committed.Add(1)
	d.first.Load().wake()
}

func (*database) Bounded() bool { return false }

func (d *database) NewReader(ctx connector.ReaderContext) (connector.Reader[int64, datagen.Split], error) {
	load, err := d.Sequence.NewReader(ctx)
	r := &reader{Reader: load, database: d, wake: ctx.Wake}
	if ctx.Subtask() == 0 {
		d.first.Store(r)
	}
	connector.TrackTail(ctx.Context(), r)
	return r, err
}

type reader struct {
	connector.Reader[int64, datagen.Split]
	database *database
	wake     func()
	loaded   bool
}

func (r *reader) Poll(out *connector.Output[int64]) (connector.Status, error) {
	if d := r.database; r == d.first.Load() && d.emitted.Load() < d.committed.Load() {
		out.SetSplit("changes")
		out.Emit(change(d.emitted.Add(1)-1, d.scale))
		return connector.More, nil
	}
	status, err := r.Reader.Poll(out)
	if status == connector.End {
		r.loaded, status = true, connector.Nothing
	}
	return status, err
}

func (r *reader) InitialBacklog() (int64, bool) {
	if r.loaded {
		return 0, true
	}
	return -1, true
}

func (r *reader) End(context.Context) (any, error) { return r.database.committed.Load(), nil }

func (r *reader) Reached(end any) bool {
	return r == r.database.first.Load() && r.database.emitted.Load() >= end.(int64)
}
