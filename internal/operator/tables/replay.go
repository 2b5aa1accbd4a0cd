package tables

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/state"
)

// This file stores the rows of a source whose splits are logs that it can read again, as those of Kafka are.
//
// A key can move to another split, and its old records stay behind. So each row has its split and its timestamp. Within
// a split the order decides, and between splits the timestamp.
//
// A reload repeats the records of all splits. As in FromEdits, the rows that arrive get a new generation, and the others
// are pruned at the end. A repeated record never inserts a row, because the table has applied it before, together with
// any deletion that the log may have forgotten since.

// deletionMemory is how long a deletion overrules the older rows of other splits. Downtime does not count until the
// backlog is read. It is no longer, because a table with many short-lived keys stores all their deletions of that time.
const deletionMemory = time.Hour

// Replayed is Latest for a source that describes its upserts with a jobcontext.RowBatch. origin is a field of the records.
func Replayed(c, rows *declare.Call, t *Type, value func(record erased.Ref) erased.Ref, origin erased.Field) *Table {
	originOf := func(record erased.Ref) jobcontext.RowOrigin {
		return *erased.As[jobcontext.RowOrigin](origin.In(record))
	}
	endsReload := func(record erased.Ref) bool { return originOf(record).Kind == jobcontext.ReloadEnd }
	broadcast(rows, endsReload)
	rows.Storage.Replayable = true
	for _, source := range rows.Sources() {
		source.ReloadsTables = true
	}
	stored, loss := rowOptions(c, t), trackLoss(rows, c, "rows", t)
	return addTable(rows, t, func() logic {
		return &replayOp{latestOp: latestOp{value: value, stored: stored, loss: loss}, originOf: originOf, endsReload: endsReload}
	})
}

// storedOrigin describes the record that has last set or deleted a row.
type storedOrigin struct {
	Time int64
	// Split is 0 if it is unknown, as for a row of an earlier release.
	Split      uint32
	Generation uint32
}

type replayOp struct {
	latestOp
	originOf   func(record erased.Ref) jobcontext.RowOrigin
	endsReload func(record erased.Ref) bool
	// A key with a row may have origin, and any other key may have deletion.
	origin, deletion state.Value[storedOrigin]
	// generation is that of all records of this attempt, and ended counts the splits that the attempt has reloaded.
	generation, ended uint32
}

func (o *replayOp) bind(k *keyed) {
	o.latestOp.bind(k)
	o.origin = state.ValueIn[storedOrigin](k.Registry, "origin")
	o.deletion = state.ValueIn[storedOrigin](k.Registry, "deletion", state.TTL(deletionMemory))
	parts := divider{k: k, isForAll: o.endsReload, all: o.endSplit, keys: k.loop(o.upsert)}
	k.In[0].Receive = parts.receive
	k.open = o.open
}

// open draws a generation that the restored rows do not have.
func (o *replayOp) open() error {
	if o.k.Context.Restore != nil {
		o.generation = rand.Uint32() | 1
	}
	o.k.lacksReload = true
	return nil
}

// endSplit prunes the table once all splits are reloaded.
func (o *replayOp) endSplit(record erased.Ref) error {
	o.ended++
	if o.ended < o.originOf(record).Split {
		return nil
	}
	o.k.lacksReload = false
	return o.deleteAll(o.origin.Clear, func() (bool, error) {
		last, err := o.origin.Get()
		return last.Generation == o.generation, err
	})
}

func (o *replayOp) upsert(key erased.Ref, _ uint32, record erased.Ref) error {
	from, hasRow := o.originOf(record), o.rows.Has()
	known := &o.deletion
	if hasRow {
		known = &o.origin
	}
	last, found, err := known.Lookup()
	switch {
	case err != nil:
		return err
	case from.Kind == jobcontext.RepeatedKey:
		// A record in another split is an old one, which does not show that the row still exists.
		if !hasRow || last.Split != 0 && last.Split != from.Split {
			return nil
		}
		last.Generation = o.generation
		return o.origin.Set(last)
	case from.Kind == jobcontext.RepeatedRow && !hasRow && !found, !o.supersedes(from, last):
		return nil
	}
	if stored, err := o.store(key, erased.Ref{}, record); !stored {
		return err
	}
	current := storedOrigin{Time: from.Time, Split: from.Split, Generation: o.generation}
	switch {
	case !o.rows.Has():
		return cmp.Or(o.origin.Clear(), o.deletion.Set(current))
	case !hasRow:
		err = o.deletion.Clear()
	}
	return cmp.Or(err, o.origin.Set(current))
}

// supersedes reports whether a record replaces the last one of its key.
func (o *replayOp) supersedes(from jobcontext.RowOrigin, last storedOrigin) bool {
	isNew := from.Kind == jobcontext.NewRow
	switch {
	case last.Split == 0 || from.Split == 0:
		return true
	case last.Split != from.Split:
		return from.Time > last.Time || isNew && from.Time == last.Time
	}
	// A reload passes over the history of a row. From the first record that may be the row's own, the order decides.
	return isNew || last.Generation == o.generation || from.Time >= last.Time
}
