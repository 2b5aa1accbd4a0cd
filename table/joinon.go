package table

import (
	"cmp"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// JoinOn joins each row of a with the row of b to which it refers. ref returns the foreign key, and
// false if the row refers to nothing. The result has the primary keys of a, and no row where the
// referenced row is missing.
//
// The join stores the rows of both tables. A change in a costs one call of f, and a change in b one
// call for each row that refers to it. The join adds the operators ID-references and ID-results.
func JoinOn[K, F comparable, A, B, R any](a Table[K, A], b Table[F, B], id string, ref func(A) (F, bool), f func(A, B) R, opts ...stream.Option) Table[K, R] {
	return addJoinOn(a, b, id, ref, joiner[A, B, R]{inner: f}, opts)
}

// LeftJoinOn is JoinOn with a row for each row of a. f receives nil if the row refers to nothing or to
// a missing row, and may keep the pointer.
func LeftJoinOn[K, F comparable, A, B, R any](a Table[K, A], b Table[F, B], id string, ref func(A) (F, bool), f func(A, *B) R, opts ...stream.Option) Table[K, R] {
	return addJoinOn(a, b, id, ref, joiner[A, B, R]{left: f}, opts)
}

// addJoinOn adds three operators. referencesOp subscribes each left row to its foreign key, matchOp
// answers with results, and resultsOp drops the answers that a later answer from another subtask has
// overtaken.
func addJoinOn[K, F comparable, A, B, R any](a Table[K, A], b Table[F, B], id string, ref func(A) (F, bool), j joiner[A, B, R], opts []stream.Option) Table[K, R] {
	c := begin(id, "table-join-on", opts, a.byKey())
	require(c, ref != nil)
	j.takeOptions(c)

	direct := declare.Side{Tag: directTag, Records: erased.Of[answer[K, R]]()}
	references := c.Helper("references", c.In[0])
	subscriptions := addKeyed(references, erased.Of[subscription[K, F, A]](), func() logic { return &referencesOp[K, F, A, B, R]{ref: ref, joiner: j} }, direct)

	c.SetInputs(declare.KeyBy(subscriptions, func(s subscription[K, F, A]) F { return s.Reference }), b.byKey())
	matched := addKeyed(c, direct.Records, func() logic { return &matchOp[K, F, A, B, R]{joiner: j} })

	results := c.Helper("results", declare.KeyBy(matched.Union(subscriptions.Side(direct)), func(a answer[K, R]) K { return a.Row.Key }))
	references.Rows, c.Rows, results.Rows = graph.DerivedRows, graph.DerivedRows, graph.DerivedRows
	return addTable[K, R](results, func() logic { return &resultsOp[K, R]{} })
}

// directTag is the output of referencesOp for deletions and for rows that refer to nothing.
const directTag = "(no reference)"

// subscription sets a left row at its foreign key, which answers, or deletes it there without an answer.
type subscription[K, F comparable, A any] struct {
	Reference F
	Row       row[K, A]
	Stamp     int64
}

// answer is a candidate for the result of a key.
type answer[K comparable, R any] struct {
	Row row[K, R]
	// Stamp orders the changes of a left row within one run. It is 0 if the right row has changed.
	Stamp int64
	// Sent, in a direct answer, is the number of the key's subscriptions since its last direct answer.
	Sent int64
	// Route is the hash of the foreign key. Answers with equal routes arrive in order, as do direct answers.
	Route  uint32
	Direct bool
}

type referencesOp[K, F comparable, A, B, R any] struct {
	k         *keyed
	ref       func(A) (F, bool)
	joiner    joiner[A, B, R]
	direct    *stage.Out[answer[K, R]]
	reference state.Value[F]
	sent      state.Value[int64]
	stamp     int64
}

func (o *referencesOp[K, F, A, B, R]) bind(k *keyed) {
	o.k = k
	o.reference, o.sent = state.ValueIn[F](k.Registry, "reference", keyOptions[F]()...), state.ValueIn[int64](k.Registry, "sent")
	o.direct, k.In[0].Receive = (*stage.Out[answer[K, R]])(k.Sides[directTag]), loop(k, o.apply)
}

func (o *referencesOp[K, F, A, B, R]) apply(key K, _ uint32, in *row[K, A]) error {
	var (
		a      *A // stays nil if the row is deleted or set aside
		to     F
		refers bool
	)
	err := o.k.Context.Try(func() error {
		if !in.Deleted {
			to, refers = o.ref(in.Value)
			a = &in.Value
		}
		return nil
	})
	old, referred, errOld := o.reference.Lookup()
	sent, errSent := o.sent.Get()
	if err != nil || errOld != nil || errSent != nil {
		return cmp.Or(err, errOld, errSent)
	}
	if referred && (!refers || old != to) {
		emit(o.k, subscription[K, F, A]{Reference: old, Row: row[K, A]{Key: key, Deleted: true}})
	}
	if o.stamp++; refers {
		emit(o.k, subscription[K, F, A]{to, *in, o.stamp})
		return cmp.Or(o.reference.Set(to), o.sent.Set(sent+1))
	}
	result, deleted, err := o.joiner.join(o.k.Context, a, nil)
	if err != nil {
		return err
	}
	o.direct.Emit(answer[K, R]{Row: row[K, R]{key, result, deleted}, Stamp: o.stamp, Sent: sent, Direct: true}, connector.NoTimestamp)
	return cmp.Or(o.reference.Clear(), o.sent.Clear())
}

// matchOp stores each right row with the left rows that refer to it.
type matchOp[K, F comparable, A, B, R any] struct {
	k      *keyed
	joiner joiner[A, B, R]
	left   state.Map[K, A]
	right  storedRows[B]
	// visited holds a left row that would otherwise be allocated.
	visited A
}

func (o *matchOp[K, F, A, B, R]) bind(k *keyed) {
	o.k = k
	o.left, o.right = state.MapIn[K, A](k.Registry, "left", o.joiner.storedA...), newStoredRows[B](k.Registry, "right", o.joiner.storedB)
	k.In[0].Receive, k.In[1].Receive = loop(k, o.subscribe), loop(k, o.applyRight)
}

func (o *matchOp[K, F, A, B, R]) subscribe(_ F, route uint32, in *subscription[K, F, A]) error {
	if in.Row.Deleted {
		return o.left.Remove(in.Row.Key)
	}
	if err := o.left.Put(in.Row.Key, in.Row.Value); err != nil {
		return err
	}
	b, err := o.right.get()
	if err != nil {
		return err
	}
	return o.answer(in.Row.Key, &in.Row.Value, b, in.Stamp, route)
}

// applyRight answers all subscribers. Emitting waits for the consumers, which bounds the memory.
func (o *matchOp[K, F, A, B, R]) applyRight(_ F, route uint32, in *row[F, B]) error {
	if _, changed, err := o.right.replace(in.value()); !changed {
		return err
	}
	for key, a := range o.left.All() {
		o.visited = a
		if err := o.answer(key, &o.visited, in.value(), 0, route); err != nil {
			return err
		}
	}
	return o.left.Err()
}

func (o *matchOp[K, F, A, B, R]) answer(key K, a *A, b *B, stamp int64, route uint32) error {
	result, deleted, err := o.joiner.join(o.k.Context, a, b)
	if err == nil {
		emit(o.k, answer[K, R]{Row: row[K, R]{key, result, deleted}, Stamp: stamp, Route: route})
	}
	return err
}

// newest describes the answer with the highest stamp that a key has received. It is stored while the
// key is subscribed or answers to its subscriptions are in flight.
type newest struct {
	// Stamp counts as 0 in another run, because nothing is in flight at a checkpoint.
	Run, Stamp int64
	// Awaited is the sum of answer.Sent less the number of answered subscriptions.
	Awaited    int64
	Route      uint32
	Subscribed bool
}

// admit records an answer, and reports whether it is the current result.
func (n *newest) admit(run, stamp, sent int64, route uint32, direct bool) bool {
	if stamp == 0 {
		return n.Subscribed && n.Route == route
	}
	if n.Awaited += sent; !direct {
		n.Awaited--
	}
	if n.Run == run && stamp < n.Stamp {
		return false
	}
	n.Run, n.Stamp, n.Route, n.Subscribed = run, stamp, route, !direct
	return true
}

type resultsOp[K comparable, R any] struct {
	k      *keyed
	newest state.Value[newest]
}

func (o *resultsOp[K, R]) bind(k *keyed) {
	o.k = k
	o.newest = state.ValueIn[newest](k.Registry, "newest")
	k.In[0].Receive = loop(k, o.apply)
}

func (o *resultsOp[K, R]) apply(_ K, _ uint32, in *answer[K, R]) error {
	n, err := o.newest.Get()
	if err != nil {
		return err
	}
	if n.admit(o.k.run, in.Stamp, in.Sent, in.Route, in.Direct) {
		emit(o.k, in.Row)
	}
	if !n.Subscribed && n.Awaited == 0 {
		return o.newest.Clear()
	}
	return o.newest.Set(n)
}
