package stage

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/gotype/deepcopy"
)

// A change of a record in one branch must not reach another. Each receiver that may change records therefore gets a copy,
// except for the last user of the originals.

// access is what a receiver does with the memory to which a record refers. Receivers are served in this order.
type access int8

const (
	// readsAtOnce is done with the memory when Receive returns.
	readsAtOnce access = iota - 1
	// changes is the default.
	changes
	// readsLater changes nothing, but needs the memory unchanged after Receive has returned.
	readsLater
)

// access returns that of the edge's receiver.
func (c *Connection) access(records reflect.Type) access {
	switch use := c.Consumer.RecordUse(c.Port); {
	case use == ability.MayChange:
		return changes
	case use == ability.OnlyEncodes && c.To != nil && !deepcopy.MayHoldBytes(records):
		return readsAtOnce
	}
	return readsLater
}

// branches decides which receivers of an Emitter get copies.
type branches struct {
	// copier is nil if no receiver gets a copy.
	copier *deepcopy.Copier
	// The receivers in [first, end) get copies.
	first, end int
	copies     Rows
}

// planCopies follows each change of the receivers. othersHold is true if another emitter may hold the same memory, so
// that no receiver may change the originals.
func (e *Emitter) planCopies(othersHold bool) {
	if !deepcopy.Needed(e.Records().Reflect) {
		return
	}
	slices.SortStableFunc(e.to, func(a, b *Receiver) int { return cmp.Compare(a.access, b.access) })
	var b branches
	for _, r := range e.to {
		if r.access < changes {
			b.first++
		}
		if r.access <= changes {
			b.end++
		}
	}
	if lastTakesOriginals := b.end == len(e.to) && !othersHold; lastTakesOriginals {
		b.end--
	}
	if b.first < b.end {
		b.copier = deepcopy.New(e.Records())
	}
	e.branches = b
}

// SeparateOutputs is called for the connected outputs of a function, which can emit one record to several of them.
func SeparateOutputs(main *Emitter, sides map[string]*Emitter) {
	outputs := []*Emitter{main}
	for _, side := range sides {
		outputs = append(outputs, side)
	}
	outputs = slices.DeleteFunc(outputs, func(e *Emitter) bool { return !e.Connected() || !deepcopy.Needed(e.Records().Reflect) })
	if len(outputs) < 2 {
		return
	}
	for _, e := range outputs {
		e.planCopies(true)
	}
}

// getsCopy reports whether the receiver with an index gets a copy.
func (b *branches) getsCopy(receiver int) bool { return b.first <= receiver && receiver < b.end }

// deliverCopy passes a deep copy of a batch to a receiver.
func (b *branches) deliverCopy(batch *Rows, to *Receiver) error {
	records := batch.Layout.Records
	b.copies.Layout = batch.Layout
	b.copies.Times = batch.Times
	b.copies.Origin = batch.Origin
	records.AppendAll(&b.copies.Vals, batch.Vals)
	b.copier.Detach(b.copies.Vals)
	err := to.Receive(&b.copies)
	records.Empty(&b.copies.Vals)
	b.copies = Rows{Vals: b.copies.Vals}
	return err
}
