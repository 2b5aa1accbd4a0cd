package tables

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/state"
)

// Joiner is the declaration of a join.
type Joiner struct {
	A, B   *Table
	Result *Type
	// Left is true if a row of A needs no partner, and Right if a row of B needs none. Right implies Left.
	Left, Right bool
	// Join calls the function of the user, and assigns its result to *result. A missing partner is nil.
	Join func(a, b, result erased.Ref)

	// storedA and storedB are the options of the states.
	storedA, storedB []state.Option
	lossA, lossB     lossCheck
}

func (j *Joiner) takeOptions(c *declare.Call) {
	j.storedA, j.storedB = rowOptions(c, j.A.Type), rowOptions(c, j.B.Type)
	j.lossA, j.lossB = trackLoss(c, c, "left", j.A.Type), trackLoss(c, c, "right", j.B.Type)
	switch {
	case j.Right:
		c.Describe("join", "outer")
	case j.Left:
		c.Describe("join", "left")
	default:
		c.Describe("join", "inner")
	}
}

// matches reports whether two rows, which may be nil, have a result.
func (j *Joiner) matches(a, b erased.Ref) bool {
	return !a.IsNil() && (!b.IsNil() || j.Left) || !b.IsNil() && j.Right
}

// join writes the result for two rows, which may be nil, to *to. It returns to, or nil if there is no result. A
// pair that is set aside has none.
func (j *Joiner) join(k *keyed, a, b, to erased.Ref) (result erased.Ref, err error) {
	if !j.matches(a, b) {
		return erased.Ref{}, nil
	}
	rows := stage.Stored{Value: j.A.Value.Pointer(a), Partner: j.B.Value.Pointer(b), EventTime: connector.NoTimestamp}
	if a.IsNil() {
		rows.Value, rows.Partner = rows.Partner, nil
	}
	if !a.IsNil() && !b.IsNil() {
		k.pairs.Found++
	}
	err = k.Context.TryStored(rows, func() error {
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
	k.In[0].Receive = k.changes(o.A.Type, o.applyLeft)
	k.In[1].Receive = k.changes(o.B.Type, o.applyRight)
	k.repeatRow = o.repeatRow
	k.open = k.countPairs
	k.count.of = o.count
	k.count.withUnmatched = o.Left
	k.count.outer = o.Right
}

func (o *joinOp) count() (rows, unmatched int64) {
	rows, _ = o.left.count()
	switch {
	case !o.right.Has():
		return 0, rows
	case o.Right && rows == 0:
		return 0, 1
	}
	return rows, 0
}

func (o *joinOp) applyLeft(in change, _ uint32) error {
	old, changed, err := o.left.replace(in.value)
	if err == nil {
		o.k.noteLoss(o.lossA, in.value)
	}
	if !changed {
		return err
	}
	b, err := o.right.get()
	if err != nil {
		return err
	}
	return o.emitJoined(in.key, in.value, b, old.IsNil() && (b.IsNil() || !o.Right) && o.k.marksInsertions)
}

func (o *joinOp) applyRight(in change, _ uint32) error {
	_, changed, err := o.right.replace(in.value)
	if err == nil {
		o.k.noteLoss(o.lossB, in.value)
	}
	if !changed {
		return err
	}
	a, err := o.left.get()
	// While the operator is deferring, a row without a left half may remain from an outer join.
	if err != nil || a.IsNil() && !o.Right && !o.k.deferring {
		return err
	}
	return o.emitJoined(in.key, a, in.value, false)
}

func (o *joinOp) repeatRow(key erased.Ref) error {
	a, err := o.left.get()
	if err != nil {
		return err
	}
	b, err := o.right.get()
	if err != nil {
		return err
	}
	return o.emitJoined(key, a, b, false)
}

func (o *joinOp) emitJoined(key, a, b erased.Ref, inserted bool) error {
	if o.k.deferring && o.matches(a, b) {
		return nil
	}
	result, err := o.join(o.k, a, b, o.k.out.value)
	if err == nil {
		o.k.out.emit(change{key, result, inserted})
	}
	return err
}
