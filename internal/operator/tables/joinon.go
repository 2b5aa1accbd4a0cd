package tables

import (
	"cmp"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/tableinputs"
	"github.com/weirstream/weir/state"
)

// ForeignKey is the declaration of a join by foreign key.
type ForeignKey struct {
	*Joiner
	// Reference calls the function of the user, and assigns the foreign key to *to.
	Reference func(a, to erased.Ref) (refers bool)
	// Subscriptions hold the rows of A, and Answers those of the result.
	Subscriptions, Answers *Envelopes
}

// directTag is the output of referencesOp for deletions and for rows that refer to nothing.
const directTag = "(no reference)"

// directState marks the rows of a left join that refer to nothing, so that they are counted.
const directState = "direct"

// JoinOn adds three operators. referencesOp subscribes each left row to its foreign key, matchOp answers with
// results, and resultsOp drops the answers that a later answer from another subtask has overtaken.
func JoinOn(c *declare.Call, j *ForeignKey) *Table {
	j.takeOptions(c)
	direct := declare.Side{Tag: directTag, Records: j.Answers.records()}
	references := c.Helper("references", c.In[0])
	fuse(references, j.A)
	references.Retired = []string{"sent"}
	if !j.Left {
		references.Retired = append(references.Retired, directState, tableinputs.CountName)
	}
	references.Rows = graph.DerivedRows
	subscriptions := addKeyed(references, j.Subscriptions.records(), func() logic { return &referencesOp{ForeignKey: j} }, direct)

	c.SetInputs(j.Subscriptions.input(subscriptions, j.Subscriptions.address), j.B.ByKey())
	c.Rows = graph.StoredRows
	matched := addKeyed(c, direct.Records, func() logic { return &matchOp{ForeignKey: j} })
	references.Revision = c.Revision // A version of B covers the whole call.

	results := c.Helper("results", j.Answers.input(matched.Union(subscriptions.Side(direct)), j.Result.Key))
	results.Rows, results.Retired = graph.DerivedRows, []string{"newest"}
	results.Unkeyed(j.Result.records(), func() operator.Stateful { return &resultsOp{ForeignKey: j, node: results.Node} })
	return &Table{Type: j.Result, rows: add(results), parallelism: c.Parallelism, origin: j.A.origin}
}

type referencesOp struct {
	*ForeignKey
	k                      *keyed
	subscriptions, answers output
	reference              storedKey
	// direct is declared only for a left join.
	direct state.Value[bool]
	// to is the foreign key of the current row.
	to erased.Ref
	// moves counts the moves of the subtask. usedDirect is true once it has sent a direct answer.
	moves      int64
	usedDirect bool
}

func (o *referencesOp) bind(k *keyed) {
	o.k, o.to = k, o.Subscriptions.address.NewPadded()
	o.subscriptions = newOutput(k.Main, o.A.Type, o.Subscriptions)
	if side := k.Sides[directTag]; side != nil { // The operator that only declares the states has no sides.
		o.answers = newOutput(side, o.Result, o.Answers)
		*erased.As[route](o.answers.address) = directRoute
	}
	o.reference = newStoredKey(k.Registry, "reference", o.Subscriptions.address)
	k.In[0].Receive = k.changes(o.A.Type, o.apply)
	if o.Left {
		o.direct = state.ValueIn[bool](k.Registry, directState)
		k.relay = o.relay
		k.count.of = func() (rows, unmatched int64) {
			direct, _ := o.direct.Get() // There is a current key, and a bool needs no decoding.
			return oneIf(direct)
		}
	}
}

func (o *referencesOp) apply(in change, _ uint32) error {
	var a, to erased.Ref // a stays nil if the row is deleted or set aside, and to if it refers to nothing.
	if !in.value.IsNil() {
		err := o.k.Context.Try(func() error {
			if o.Reference(in.value, o.to) {
				to = o.to
			}
			a = in.value
			return nil
		})
		if err != nil {
			return err
		}
	}
	referred, stays, err := o.reference.compare(to)
	if err != nil {
		return err
	}
	var move int64
	switch left := (change{key: in.key}); {
	case referred && !stays:
		move = o.nextMove()
		o.subscribe(o.reference.old, left, -move)
	case !referred && !to.IsNil() && o.usedDirect:
		move = o.nextMove()
		o.answers.send(left, -move)
	}
	if to.IsNil() {
		return o.answerDirectly(in, a, move)
	}
	o.subscribe(to, in, move)
	if stays {
		return nil
	}
	return cmp.Or(o.reference.Set(to), o.markDirect(false))
}

// relay answers a row that refers to nothing. matchOp repeats the results of the other rows.
func (o *referencesOp) relay(in change) error {
	referred, _, err := o.reference.compare(erased.Ref{})
	if referred || in.value.IsNil() || err != nil {
		return err
	}
	refers := true
	err = o.k.Context.Try(func() error { refers = o.Reference(in.value, o.to); return nil })
	if refers || err != nil {
		return err
	}
	result, err := o.join(o.k, in.value, erased.Ref{}, o.answers.value)
	if err == nil {
		o.usedDirect, o.answers.partial = true, true
		o.answers.send(change{key: in.key, value: result}, 0)
		o.answers.partial = false
	}
	return err
}

// nextMove returns a positive number that is greater than the earlier ones, and unique among all subtasks.
func (o *referencesOp) nextMove() int64 {
	o.moves++
	return o.moves*int64(o.k.Context.Parallelism) + int64(o.k.Context.Subtask)
}

func (o *referencesOp) subscribe(to erased.Ref, c change, move int64) {
	o.Subscriptions.address.Set(o.subscriptions.address, to)
	o.subscriptions.send(c, move)
}

func (o *referencesOp) answerDirectly(in change, a erased.Ref, move int64) error {
	result, err := o.join(o.k, a, erased.Ref{}, o.answers.value)
	if err != nil {
		return err
	}
	o.usedDirect = o.usedDirect || !result.IsNil() || !in.inserted || move != 0
	o.answers.send(change{in.key, result, in.inserted}, move)
	return cmp.Or(o.reference.Clear(), o.markDirect(!a.IsNil()))
}

func (o *referencesOp) markDirect(direct bool) error {
	switch {
	case !o.Left:
		return nil
	case direct:
		return o.direct.Set(true)
	}
	return o.direct.Clear()
}

// matchOp stores each right row with the left rows that refer to it.
type matchOp struct {
	*ForeignKey
	k       *keyed
	answers output
	left    *rowMap
	right   storedRows
}

func (o *matchOp) bind(k *keyed) {
	k.open = k.countPairs
	o.k, o.answers = k, newOutput(k.Main, o.Result, o.Answers)
	o.left, o.right = newRowMap(k.Registry, "left", o.A.Type, o.Subscriptions.collections, o.storedA), newStoredRows(k.Registry, "right", o.B.Type, o.storedB)
	k.In[0].Receive, k.In[1].Receive = k.loop(o.subscribe), k.changes(o.B.Type, o.applyRight)
	k.repeatRow, k.count.withUnmatched = o.repeatRow, o.Left
	k.count.of = func() (rows, unmatched int64) {
		if o.right.Has() {
			return int64(o.left.Len()), 0
		}
		return 0, int64(o.left.Len())
	}
}

func (o *matchOp) subscribe(_ erased.Ref, hash uint32, envelope erased.Ref) error {
	in, move := o.A.read(o.Subscriptions.row(envelope)), *o.Subscriptions.move(envelope)
	if in.value.IsNil() {
		return cmp.Or(o.left.Remove(in.key), o.answer(in, erased.Ref{}, hash, move))
	}
	if move == 0 && o.k.ignoresRepeats() {
		if same, err := o.left.holds(in.key, in.value); same || err != nil {
			return err
		}
	}
	if err := o.left.Put(in.key, in.value); err != nil {
		return err
	}
	o.k.noteLoss(o.lossA, in.value)
	if o.k.deferring {
		if move == 0 {
			return nil
		}
		return o.answer(change{key: in.key, inserted: in.inserted}, erased.Ref{}, hash, move) // No move may stay incomplete.
	}
	b, err := o.right.get()
	if err != nil {
		return err
	}
	return o.answer(in, b, hash, move)
}

func (o *matchOp) applyRight(in change, hash uint32) error {
	_, changed, err := o.right.replace(in.value)
	if err == nil {
		o.k.noteLoss(o.lossB, in.value)
	}
	if !changed || o.k.deferring {
		return err
	}
	return o.answerAll(in.value, hash)
}

func (o *matchOp) repeatRow(erased.Ref) error {
	b, err := o.right.get()
	if err != nil {
		return err
	}
	return o.answerAll(b, *entry.Hash(o.k.Cursor.P))
}

// answerAll answers all subscribers. Emitting waits for the consumers, which bounds the memory.
func (o *matchOp) answerAll(b erased.Ref, hash uint32) error {
	return o.left.each(nil, func(key, a erased.Ref) (bool, error) {
		return true, o.answer(change{key: key, value: a}, b, hash, 0)
	})
}

func (o *matchOp) answer(a change, b erased.Ref, hash uint32, move int64) (err error) {
	if a.value, err = o.join(o.k, a.value, b, o.answers.value); err == nil {
		*erased.As[route](o.answers.address) = route(hash)
		o.answers.partial = o.k.out.partial
		o.answers.send(a, move)
	}
	return err
}
