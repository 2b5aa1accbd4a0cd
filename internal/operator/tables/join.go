package tables

import (
	"unsafe"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/state"
)

// Joiner is the declaration of a join.
type Joiner struct {
	A, B   *Table
	Result *Type
	// Left is true for a left join.
	Left bool
	// Join calls the function of the user, and assigns its result to *result. b is nil only in a left join.
	Join func(a, b, result unsafe.Pointer)

	// storedA and storedB are the options of the states.
	storedA, storedB []state.Option
}

func (j *Joiner) takeOptions(c *declare.Call) {
	j.storedA, j.storedB = rowOptions(c, j.A.Type), rowOptions(c, j.B.Type)
	if c.Describe("join", "inner"); j.Left {
		c.Describe("join", "left")
	}
}

// join writes the result for two rows, which may be nil, to *to. It returns to, or nil if there is no result. A
// pair that is set aside has none.
func (j *Joiner) join(c *stage.Context, a, b, to unsafe.Pointer) (result unsafe.Pointer, err error) {
	if a == nil || b == nil && !j.Left {
		return nil, nil
	}
	err = c.TryStored(stage.Stored{Value: j.A.Value.Pointer(a), Partner: j.B.Value.Pointer(b), EventTime: connector.NoTimestamp}, func() error {
		j.Join(a, b, to)
		result = to
		return nil
	})
	return result, err
}

// Join adds the operator that joins by primary key.
func Join(c *declare.Call, j *Joiner) *Table {
	j.takeOptions(c)
	return addTable(c, j.Result, func() logic { return &joinOp{Joiner: j} })
}

type joinOp struct {
	*Joiner
	k           *keyed
	left, right storedRows
}

func (o *joinOp) bind(k *keyed) {
	o.k = k
	o.left, o.right = newStoredRows(k.Registry, "left", o.A.Type, o.storedA), newStoredRows(k.Registry, "right", o.B.Type, o.storedB)
	k.In[0].Receive, k.In[1].Receive, k.repeatRow = k.changes(o.A.Type, o.applyLeft), k.changes(o.B.Type, o.applyRight), o.repeatRow
	k.count.withUnmatched = o.Left
	k.count.of = func() (rows, unmatched int64) {
		if rows, _ = o.left.count(); o.right.Has() {
			return rows, 0
		}
		return 0, rows
	}
}

func (o *joinOp) applyLeft(in change, _ uint32) error {
	old, changed, err := o.left.replace(in.value)
	if !changed {
		return err
	}
	b, err := o.right.get()
	if err != nil {
		return err
	}
	return o.emitJoined(in.key, in.value, b, old == nil && o.k.marksInsertions)
}

func (o *joinOp) applyRight(in change, _ uint32) error {
	if _, changed, err := o.right.replace(in.value); !changed {
		return err
	}
	a, err := o.left.get()
	if a == nil {
		return err
	}
	return o.emitJoined(in.key, a, in.value, false)
}

func (o *joinOp) repeatRow(key unsafe.Pointer) error {
	a, err := o.left.get()
	if a == nil {
		return err
	}
	b, err := o.right.get()
	if err != nil {
		return err
	}
	return o.emitJoined(key, a, b, false)
}

func (o *joinOp) emitJoined(key, a, b unsafe.Pointer, inserted bool) error {
	result, err := o.join(o.k.Context, a, b, o.k.out.value)
	if err == nil {
		o.k.out.emit(change{key, result, inserted})
	}
	return err
}
