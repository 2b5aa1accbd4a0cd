package tables

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
)

// Expansion is the declaration of table.FlatMap.
type Expansion struct {
	In *Table
	// Result has keys of the type table.Pair, whose second field is a Subkey.
	Result *Type
	Subkey Subkey
	// Bind returns a function that calls the function of the user. For each result, that function sets
	// *subkey and *value, and calls collect.
	Bind func(subkey, value erased.Ref, collect func()) func(key, row erased.Ref)
}

// Subkey is the type that distinguishes the results of one row.
type Subkey struct {
	key         *Key
	collections collections
}

// SubkeyOf returns the description of S.
//
//go:noinline
func SubkeyOf[S comparable]() Subkey { return Subkey{KeyOf[S](), collections{mapIn: cell.MapIn[S]}} }

// FlatMap adds the operator of table.FlatMap.
func FlatMap(c *declare.Call, e *Expansion) *Table {
	fuse(c, e.In)
	c.Check(e.Result.edge.Err())
	t := addTable(c, e.Result, func() logic { return &flatMapOp{Expansion: e} })
	c.Rows, t.scattered = graph.DerivedRows, true
	return t
}

// flatMapOp remembers the subkeys of each row, and deletes the results that a changed row no longer has.
type flatMapOp struct {
	*Expansion
	k    *keyed
	call func(key, row erased.Ref)
	// marks has the same bool for all subkeys of a row. Each change of the row inverts it, so the subkeys that
	// keep the old mark are obsolete.
	marks *rowMap
	mark  *bool
	// subkeys and values hold the results of the current row, so that a row that is set aside emits none.
	subkeys, values erased.Slice
	// pair is the key of the next result, and first and second point into it.
	pair, first, second erased.Ref
}

func (o *flatMapOp) bind(k *keyed) {
	o.k = k
	subkey, value := o.Subkey.key.NewPadded(), o.Result.Value.NewPadded()
	o.call = o.Bind(subkey, value, func() {
		o.Subkey.key.Append(&o.subkeys, subkey)
		o.Result.Value.Append(&o.values, value)
	})
	o.mark = new(bool)
	o.pair = o.Result.Key.NewPadded()
	o.first = erased.FieldNamed(o.Result.Key.Reflect, "First").In(o.pair)
	o.second = erased.FieldNamed(o.Result.Key.Reflect, "Second").In(o.pair)
	o.marks = newRowMap(k.Registry, "subkeys", &Type{Key: o.Subkey.key, Value: anycodec.TypeOf[bool]()}, o.Subkey.collections, nil)
	k.In[0].Receive, k.relay = k.changes(o.In.Type, o.apply), o.relay
	k.count.of = func() (rows, unmatched int64) { return int64(o.marks.Len()), 0 }
}

// expand collects the results of a change.
func (o *flatMapOp) expand(in change) error {
	complete := false
	if !in.value.IsNil() {
		if err := o.k.Context.Try(func() error { o.call(in.key, in.value); complete = true; return nil }); err != nil {
			return err
		}
	}
	if !complete {
		o.forgetResults()
	}
	o.In.Key.Set(o.first, in.key)
	return nil
}

// relay omits the results whose subkeys are not stored, because no later change would delete them.
func (o *flatMapOp) relay(in change) error {
	err := o.expand(in)
	o.k.out.partial = true
	for i := 0; i < o.values.Len && err == nil; i++ {
		subkey := o.Subkey.key.At(o.subkeys, i)
		var mark erased.Ref
		mark, err = o.markOf(subkey)
		if !mark.IsNil() {
			o.emit(subkey, o.Result.Value.At(o.values, i), false)
		}
	}
	o.k.out.partial = false
	o.forgetResults()
	return err
}

// markOf normalizes a subkey, and returns its mark or nil.
func (o *flatMapOp) markOf(subkey erased.Ref) (erased.Ref, error) {
	if normalize := o.Subkey.key.normalize; normalize != nil {
		normalize(subkey)
	}
	return o.marks.get(subkey)
}

func (o *flatMapOp) apply(in change, _ uint32) error {
	if err := o.expand(in); err != nil {
		return err
	}
	obsolete := o.marks.Len()
	err := o.marks.each(nil, func(_, mark erased.Ref) (bool, error) {
		*o.mark = !*erased.As[bool](mark)
		return false, nil
	})
	for i := 0; i < o.values.Len && err == nil; i++ {
		var renewed bool
		if renewed, err = o.put(o.Subkey.key.At(o.subkeys, i), o.Result.Value.At(o.values, i)); renewed {
			obsolete--
		}
	}
	o.forgetResults()
	if err != nil || obsolete == 0 {
		return err
	}
	return o.deleteObsolete()
}

func (o *flatMapOp) forgetResults() {
	o.Subkey.key.Empty(&o.subkeys)
	o.Result.Value.Empty(&o.values)
}

// put emits a result, and reports whether its subkey had the old mark.
func (o *flatMapOp) put(subkey, value erased.Ref) (renewed bool, err error) {
	mark, err := o.markOf(subkey)
	if err != nil {
		return false, err
	}
	o.emit(subkey, value, mark.IsNil() && o.k.marksInsertions)
	return !mark.IsNil() && *erased.As[bool](mark) != *o.mark, o.marks.Put(subkey, erased.RefTo(o.mark))
}

func (o *flatMapOp) deleteObsolete() error {
	err := o.marks.each(nil, func(subkey, mark erased.Ref) (bool, error) {
		if *erased.As[bool](mark) != *o.mark {
			o.Subkey.key.Append(&o.subkeys, subkey)
		}
		return true, nil
	})
	for i := 0; i < o.subkeys.Len && err == nil; i++ {
		subkey := o.Subkey.key.At(o.subkeys, i)
		o.emit(subkey, erased.Ref{}, false)
		err = o.marks.Remove(subkey)
	}
	o.forgetResults()
	return err
}

func (o *flatMapOp) emit(subkey, value erased.Ref, inserted bool) {
	o.Subkey.key.Set(o.second, subkey)
	o.k.out.emit(change{o.pair, value, inserted})
}
