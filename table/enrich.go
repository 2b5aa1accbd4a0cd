package table

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// Enrich calls f for each record of s with the row that t has for the record's key, or with nil. f may
// keep the pointer. The result has the event time of the record, and later changes of t do not revise it.
//
// At each start, the sources of s wait until those of t have delivered their backlog, so one source cannot feed
// both. Afterwards a record sees the changes that have arrived before it; for the row at the record's
// event time, use stream.TemporalJoin. Enrich stores the rows of t, and also accepts stream.FailuresTo.
//
//go:noinline
func Enrich[K comparable, A, B, R any](s stream.Keyed[K, A], t Table[K, B], id string, f func(A, *B) R, opts ...stream.Option) stream.Stream[R] {
	c := begin(id, enrichKind, opts, inputOf(s), t.t.ByKey())
	tables.Require(c, f != nil)
	return stream.Stream[R](tables.Enrich(c, t.t, erased.Of[R](), func(record, row, result erased.Ref) {
		*erased.As[R](result) = f(*erased.As[A](record), copyOf[B](row))
	}))
}

const enrichKind = "table-enrich"
