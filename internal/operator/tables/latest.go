package tables

import (
	"cmp"
	"fmt"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/state"
)

// Latest adds the operator that stores the rows of table.From and table.Latest. c has the options, and rows
// is c or a part of it. value returns the row of a record, or nil for a deletion.
func Latest(c, rows *declare.Call, t *Type, value func(record erased.Ref) erased.Ref) *Table {
	stored, loss := rowOptions(c, t), trackLoss(rows, c, "rows", t)
	return addTable(rows, t, func() logic { return &latestOp{value: value, stored: stored, loss: loss} })
}

type latestOp struct {
	k      *keyed
	value  func(record erased.Ref) erased.Ref
	stored []state.Option
	loss   lossCheck
	rows   storedRows
}

func (o *latestOp) bind(k *keyed) {
	o.k = k
	o.rows = newStoredRows(k.Registry, "rows", k.out.rows, o.stored)
	k.In[0].Receive = k.loop(o.apply)
	k.repeatRow = o.repeatRow
	k.count.of = o.rows.count
	k.isSource = true
}

func (o *latestOp) repeatRow(key erased.Ref) error {
	v, err := o.rows.get()
	if !v.IsNil() {
		o.k.out.emit(change{key: key, value: v})
	}
	return err
}

func (o *latestOp) apply(key erased.Ref, _ uint32, record erased.Ref) error {
	_, err := o.store(key, erased.Ref{}, record)
	return err
}

// store applies a record. old is the stored row, or nil if the caller has not read it. stored is false after an
// error, and if the record was diverted.
func (o *latestOp) store(key, old, record erased.Ref) (stored bool, _ error) {
	var v erased.Ref
	var changed bool
	err := o.k.Context.Try(func() (err error) {
		v = o.value(record)
		if old.IsNil() {
			old, err = o.rows.get()
		}
		if err == nil {
			changed, err = o.rows.supersede(old, v)
		}
		stored = err == nil
		return err
	})
	if stored {
		o.k.noteLoss(o.loss, v)
	}
	if changed || stored && o.k.owesRows && o.k.Context.Table.Reloads {
		o.k.out.emit(change{key, v, old.IsNil() && o.k.marksInsertions})
	}
	return stored, err
}

// Edit is a table.Edit without its key. Kind has the values of table.EditKind.
type Edit struct {
	Kind       uint8
	Generation uint32
	Value      erased.Ref
}

const (
	setRow = iota
	deleteRow
	truncate
	prune
)

func (e Edit) appliesToAll() bool { return e.Kind == truncate || e.Kind == prune }

// FromEdits adds the operator of table.FromEdits. read returns the fields of a record.
func FromEdits(c *declare.Call, t *Type, read func(record erased.Ref) Edit) *Table {
	broadcast(c, func(record erased.Ref) bool { return read(record).appliesToAll() })
	stored, loss := rowOptions(c, t), trackLoss(c, c, "rows", t)
	patches, _ := c.Take(patchesOption)
	fields, _ := patches.([]Field)
	return addTable(c, t, func() logic {
		return &editOp{latestOp: latestOp{value: func(v erased.Ref) erased.Ref { return v }, stored: stored, loss: loss}, patcher: patcher{fields: fields}, read: read}
	})
}

type editOp struct {
	latestOp
	patcher
	read       func(record erased.Ref) Edit
	generation state.Value[uint32]
	// newest is the generation of the last Set. generations counts how often it has changed, from the first Set on.
	newest      uint32
	generations int
}

func (o *editOp) bind(k *keyed) {
	o.latestOp.bind(k)
	o.generation = state.ValueIn[uint32](k.Registry, "generation")
	isForAll := func(record erased.Ref) bool { return o.read(record).appliesToAll() }
	k.In[0].Receive = divider{k: k, isForAll: isForAll, all: o.editAll, keys: k.loop(o.edit)}.receive
}

func (o *editOp) editAll(record erased.Ref) error {
	e := o.read(record)
	if e.Kind == prune && o.k.Context.Restore == nil && o.generations == 1 && e.Generation == o.newest {
		return nil // The first load has nothing to prune.
	}
	return o.deleteAll(o.generation.Clear, func() (bool, error) {
		generation, err := o.generation.Get()
		return e.Kind == prune && generation == e.Generation, err
	})
}

func (o *editOp) edit(key erased.Ref, _ uint32, record erased.Ref) (err error) {
	e := o.read(record)
	switch e.Kind {
	case setRow:
		if o.generations == 0 || e.Generation != o.newest {
			o.newest, o.generations = e.Generation, o.generations+1
		}
		err = o.generation.Set(e.Generation)
	case deleteRow:
		e.Value, err = erased.Ref{}, o.generation.Clear()
	default:
		if e.Kind <= PatchRow && e.Kind >= KeepField && o.fields != nil {
			return o.patch(key, e)
		}
		err = fmt.Errorf("the edit has the invalid kind %d", e.Kind)
	}
	if err != nil {
		return err
	}
	return o.put(key, erased.Ref{}, e.Value)
}

// put is store for a row, or for nil. If a table with patches diverts a row, it deletes the previous one, from
// which the next patch would take outdated values.
func (o *editOp) put(key, old, v erased.Ref) error {
	if stored, err := o.store(key, old, v); stored || err != nil || o.fields == nil {
		return err
	}
	return cmp.Or(o.generation.Clear(), o.apply(key, 0, erased.Ref{}))
}
