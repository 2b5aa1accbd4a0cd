package tables

import (
	"reflect"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator/declare"
)

// A patch is an update that takes some fields from the stored row. It consists of one edit of the kind
// KeepField for each such field, and then one edit of the kind PatchRow, all with the same key. One subtask
// emits all patches of a table, and no checkpoint divides a patch.
const (
	// KeepField has the index of a Field in place of the generation.
	KeepField = prune + 1 + iota
	// PatchRow has the values of the other fields, and leaves the row's generation as it is. Its own generation
	// is RowExpected or 0. It has no effect on an absent row.
	PatchRow
)

// RowExpected marks a patch whose row is absent only if something has been lost.
const RowExpected = 1

// Field is a part of a row.
type Field struct {
	erased.Field
	Type reflect.Type
}

const patchesOption = "Patches"

// Patches returns the option with which table.FromEdits accepts patches.
func Patches(fields []Field) declare.Option {
	return declare.Option{Name: patchesOption, Owners: "table.FromEdits", Value: fields}
}

// patcher is the part of editOp that applies patches.
type patcher struct {
	// fields is nil if the table accepts no patches.
	fields []Field
	// kept holds the indexes of the fields of the current patch.
	kept   []uint32
	merged erased.Ref
}

func (o *editOp) patch(key erased.Ref, e Edit) error {
	if e.Kind == KeepField {
		o.kept = append(o.kept, e.Generation)
		return nil
	}
	kept := o.kept
	o.kept = o.kept[:0]
	old, err := o.rows.get()
	if old.IsNil() {
		if err == nil && e.Generation == RowExpected {
			health.WarnOnce(o.k.Context.Context, "an update omits an unchanged large value of a row that the table lacks, so the row stays absent; "+
				"if the row was set aside, take a new snapshot with postgres.snapshot")
		}
		return err
	}
	if o.merged.IsNil() {
		o.merged = o.rows.values.NewPadded()
	}
	o.rows.values.Set(o.merged, e.Value)
	for _, i := range kept {
		f := o.fields[i]
		f.In(o.merged).Reflect(f.Type).Elem().Set(f.In(old).Reflect(f.Type).Elem())
	}
	return o.put(key, old, o.merged)
}
