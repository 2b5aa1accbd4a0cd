package heap

import (
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
)

// A layout lists the states of a row in the order of their presence bits. It need not be the order in which the
// operator declares them: a restored store keeps the stored layout and gives the next bits to added states, so no row
// is rewritten. The heads of spilled collections have the bit after all states, unless the layout lists headsState.
//
// For example, rows with the layout [a, b] and heads become rows of [a, b, headsState, c] when c is added anywhere.

// headsState stands for the heads in a layout. Snapshots store it.
var headsState = snapshot.State{Kind: "heads"}

// Layout returns the layout that has the states in the order of fields.
func Layout(fields []*entry.Field) []snapshot.State {
	states := make([]snapshot.State, len(fields))
	for i, f := range fields {
		states[i] = f.State()
	}
	return states
}

// ExtendLayout returns the layout for fields in which the rows of a stored layout are valid. spilled is true if such
// rows may have heads. The result is nil if a stored state was removed or has changed, or if no bit is left.
func ExtendLayout(stored []snapshot.State, spilled bool, fields []*entry.Field) []snapshot.State {
	added := Layout(fields)
	heads := headsIndex(stored)
	for i, st := range stored {
		if i == heads {
			continue
		}
		declared := slices.Index(added, st)
		if declared < 0 {
			return nil
		}
		added = slices.Delete(added, declared, declared+1)
	}
	layout := slices.Clone(stored)
	if spilled && len(added) > 0 && !ListsHeads(stored) {
		// The stored rows use the next bit for their heads, so the added states must come after it.
		layout = append(layout, headsState)
	}
	layout = append(layout, added...)
	if ListsHeads(layout) && !spill.IsPossible(fields) {
		return nil
	}
	return layout
}

// ListsHeads reports whether the heads of spilled collections are among the states of a layout, and not after them.
func ListsHeads(layout []snapshot.State) bool { return headsIndex(layout) < len(layout) }

// headsIndex returns the number of the heads' presence bit.
func headsIndex(layout []snapshot.State) int {
	if i := slices.Index(layout, headsState); i >= 0 {
		return i
	}
	return len(layout)
}

// arrange returns the fields of o in the order of o.Layout. If collections can spill, the fields include the heads,
// and spills is not nil.
func arrange(o *Options) (fields []*entry.Field, spills *spill.Store) {
	if o.Tier == nil {
		return o.Fields, nil
	}
	fields = slices.Clone(o.Fields)
	slices.SortStableFunc(fields, func(a, b *entry.Field) int {
		return slices.Index(o.Layout, a.State()) - slices.Index(o.Layout, b.State())
	})
	if !spill.IsPossible(fields) {
		return fields, nil
	}
	spills, fields = spill.New(fields, headsIndex(o.Layout))
	return fields, spills
}
