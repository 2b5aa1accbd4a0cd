package table

import (
	"context"
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// View reads the rows of a table while its job runs in the same process; see Serve. It remains valid when
// the job restarts or is started again, and is safe for concurrent use.
//
// While the job is starting, restoring, loading or standing by, and after its end, the error of a read
// wraps state.ErrNotReady. It wraps state.ErrTooManyReads if too many reads are waiting, and the cause of
// ctx if that ends first. A read of large rows waits while other reads hold the memory that it needs, and
// fails if the rows do not fit into the free memory of the process. The job's own functions must not
// read a view; they use Enrich.
type View[K comparable, V any] struct {
	router liveread.Router
	// target is nil before Serve.
	target atomic.Pointer[liveread.Target]
}

// NewView returns a view for Serve.
func NewView[K comparable, V any]() *View[K, V] {
	return &View[K, V]{router: liveread.Router{Exclusive: true}}
}

// Get returns a copy of the current row of a key, and false if there is none. The row can be an
// intermediate value, it can be ahead of the sinks, and a failure can undo it.
func (v *View[K, V]) Get(ctx context.Context, key K) (row V, found bool, err error) {
	return liveread.Get[V](ctx, v.target.Load(), tables.RowsState, key)
}

// GetCommitted waits for the next checkpoint and returns the rows that up to 1,000 keys have in it. They
// equal the table's query over one prefix of the input, and no failure undoes them. The result omits the
// keys without a row. It is an error if the job takes no checkpoints.
func (v *View[K, V]) GetCommitted(ctx context.Context, keys ...K) (map[K]V, error) {
	return liveread.GetCommitted[V](ctx, v.target.Load(), tables.RowsState, keys)
}

// Serve stores the rows of a table for live reads through view, and through GET /weir/state/ID of the
// REST API. view may be nil if only that route is needed. A job that serves a table needs no sink, and
// cannot run on Flink. It fails if the view is serving another table or another running job.
func Serve[K comparable, V any](t Table[K, V], id string, view *View[K, V], opts ...stream.Option) {
	c := begin(id, "table-view", opts, t.t.ByKey())
	tables.Serve(c, t.t)
	if f := c.Factory; view != nil && f.Reads != nil { // Reads is nil after a build error.
		f.Reads.Router = &view.router
		view.target.Store(f.Reads)
	}
}
