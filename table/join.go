package table

import (
	"unsafe"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// Join returns the table with the row f(a, b) for each primary key that both tables have. It stores the
// rows of both. To join by a field of a, use JoinOn.
func Join[K comparable, A, B, R any](a Table[K, A], b Table[K, B], id string, f func(A, B) R, opts ...stream.Option) Table[K, R] {
	return addJoin(a, b, id, joiner[A, B, R]{inner: f}, opts)
}

// LeftJoin is Join with a row for each row of a. f receives nil if b lacks the key, and may keep the
// pointer.
func LeftJoin[K comparable, A, B, R any](a Table[K, A], b Table[K, B], id string, f func(A, *B) R, opts ...stream.Option) Table[K, R] {
	return addJoin(a, b, id, joiner[A, B, R]{left: f}, opts)
}

// joiner is the declaration of a join. One of its functions is set.
type joiner[A, B, R any] struct {
	inner func(A, B) R
	left  func(A, *B) R
	// storedA and storedB are the options of the states.
	storedA, storedB []state.Option
}

func (j *joiner[A, B, R]) takeOptions(c *declare.Call) {
	require(c, j.inner != nil || j.left != nil)
	j.storedA, j.storedB = rowOptions[A](c), rowOptions[B](c)
	if c.Describe("join", "inner"); j.left != nil {
		c.Describe("join", "left")
	}
}

// join returns the result for two rows, which may be nil. A pair that is set aside has no result.
func (j *joiner[A, B, R]) join(c *stage.Context, a *A, b *B) (result R, deleted bool, err error) {
	if deleted = true; a == nil || b == nil && j.left == nil {
		return result, deleted, nil
	}
	err = c.TryStored(stage.Stored{Value: a, Partner: b, EventTime: connector.NoTimestamp}, func() error {
		if j.left != nil {
			result = j.left(*a, copyOf(b))
		} else {
			result = j.inner(*a, *b)
		}
		deleted = false
		return nil
	})
	return result, deleted, err
}

func addJoin[K comparable, A, B, R any](a Table[K, A], b Table[K, B], id string, j joiner[A, B, R], opts []stream.Option) Table[K, R] {
	c := begin(id, "table-join", opts, a.byKey(), b.byKey())
	j.takeOptions(c)
	return addTable[K, R](c, func() logic { return &joinOp[K, A, B, R]{joiner: j} })
}

// joinOp joins by primary key.
type joinOp[K comparable, A, B, R any] struct {
	k      *keyed
	joiner joiner[A, B, R]
	left   storedRows[A]
	right  storedRows[B]
}

func (o *joinOp[K, A, B, R]) bind(k *keyed) {
	o.k = k
	o.left, o.right = newStoredRows[A](k.Registry, "left", o.joiner.storedA), newStoredRows[B](k.Registry, "right", o.joiner.storedB)
	k.In[0].Receive, k.In[1].Receive, k.repeatRow = loop(k, o.applyLeft), loop(k, o.applyRight), o.repeatRow
}

func (o *joinOp[K, A, B, R]) applyLeft(key K, _ uint32, in *row[K, A]) error {
	if _, changed, err := o.left.replace(in.value()); !changed {
		return err
	}
	b, err := o.right.get()
	if err != nil {
		return err
	}
	return o.emitJoined(key, in.value(), b)
}

func (o *joinOp[K, A, B, R]) applyRight(key K, _ uint32, in *row[K, B]) error {
	if _, changed, err := o.right.replace(in.value()); !changed {
		return err
	}
	a, err := o.left.get()
	if a == nil {
		return err
	}
	return o.emitJoined(key, a, in.value())
}

func (o *joinOp[K, A, B, R]) repeatRow(p unsafe.Pointer) error {
	key := *(*K)(p)
	a, err := o.left.get()
	if a == nil {
		return err
	}
	b, err := o.right.get()
	if err != nil {
		return err
	}
	return o.emitJoined(key, a, b)
}

func (o *joinOp[K, A, B, R]) emitJoined(key K, a *A, b *B) error {
	result, deleted, err := o.joiner.join(o.k.Context, a, b)
	if err == nil {
		emit(o.k, row[K, R]{key, result, deleted})
	}
	return err
}
