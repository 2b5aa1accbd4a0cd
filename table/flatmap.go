package table

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// Pair is the key of a row of FlatMap: the key of the input row, and the subkey that the function has emitted.
type Pair[K, S comparable] struct {
	First  K
	Second S
}

// FlatMap returns the table of the rows that f emits for each row of t, for example one for each element of a
// slice. A subkey distinguishes the results of one row, and has the types of a key. If f emits a subkey twice, the
// later row replaces the earlier. f must not call emit after it has returned.
//
// When a row changes, the results that f no longer emits are deleted. FlatMap stores the subkeys for that
// purpose, but no rows. For exactly one result per row, use Map.
//
//go:noinline
func FlatMap[K, S comparable, A, B any](t Table[K, A], id string, f func(key K, row A, emit func(S, B)), opts ...stream.Option) Table[Pair[K, S], B] {
	c := begin(id, "table-flat-map", opts, t.t.ByKey())
	tables.Require(c, f != nil)
	return Table[Pair[K, S], B]{tables.FlatMap(c, &tables.Expansion{
		In: t.t, Result: tables.TypeOf[Pair[K, S], B](), Subkey: tables.SubkeyOf[S](),
		Bind: func(subkey, value erased.Ref, collect func()) func(key, row erased.Ref) {
			emit := func(s S, b B) {
				*erased.As[S](subkey), *erased.As[B](value) = s, b
				collect()
			}
			return func(key, row erased.Ref) { f(*erased.As[K](key), *erased.As[A](row), emit) }
		},
	})}
}
