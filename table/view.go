package table

import (
	"context"
	"iter"

	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// View reads the rows of a table while its job runs in the same process; see Serve. It remains valid when
// the job restarts or is started again, and is safe for concurrent use.
//
// A view shows one state at a time: the result of the table's query over a prefix of each input. With the
// PostgreSQL source, that prefix ends between two transactions. A new state follows within milliseconds of a
// change, or later in a busy job, and does not wait for a checkpoint. The views of a job advance together, so a
// later read of any of them never sees an earlier state. A state can be ahead of the sinks, and a failure can
// undo it.
//
// While the job is starting, restoring, loading or standing by, Watch and Sync wait. The error of any other read
// then wraps state.ErrNotReady, as does every error after the end of the job. An error wraps the cause of ctx if
// that ends first. A read of large rows waits while other reads hold the memory that it needs, and fails if the
// rows do not fit into the free memory of the process. The job's own functions must not read a view; they use
// Enrich.
type View[K comparable, V any] struct {
	router liveread.Router
	// target is empty before Serve.
	target liveread.Binding
}

// NewView returns a view for Serve.
func NewView[K comparable, V any]() *View[K, V] {
	return &View[K, V]{router: liveread.Router{Exclusive: true}}
}

// Row is a row of a table with its key.
type Row[K comparable, V any] struct {
	Key   K
	Value V
	_     struct{}
}

// Range selects rows by their keys. The zero value selects all rows in ascending order, and each field that
// is set narrows the selection.
//
// Numbers and times are ordered by value, with NaN first. Strings are ordered by their bytes, false precedes true,
// and structs and arrays are ordered by their first part that differs.
type Range[K comparable] struct {
	// From is the lowest key, and To is the lowest key above the range, in either direction.
	From, To *K
	// Prefix selects the struct keys whose first PrefixFields fields equal those of *Prefix.
	Prefix       *K
	PrefixFields int
	// Descending reverses the order.
	Descending bool
	// After selects the keys that follow *After in that order. For the next page, set it to the last key of a page.
	After *K
	// Limit is the largest number of rows, or 0 for no limit.
	Limit int
	_     struct{}
}

// Update is the difference between two states of a view; see View.Watch.
type Update[K comparable, V any] struct {
	// Reset is true if the subscriber must discard its rows first. Changes then inserts all rows.
	Reset bool
	// Changes has one change for each row that differs, in the order of the range.
	Changes []Change[K, V]
	_       struct{}
}

// Get returns a copy of the row of a key in the current state, and false if there is none.
func (v *View[K, V]) Get(ctx context.Context, key K) (row V, found bool, err error) {
	return liveread.Get[V](ctx, v.target.Load(), tables.RowsState, key)
}

// GetCommitted waits for the next checkpoint and returns the rows that up to 1,000 keys have in it. They
// equal the table's query over one prefix of the input, and no failure undoes them. The result omits the
// keys without a row. It is an error if the job takes no checkpoints, and the error wraps
// state.ErrTooManyReads if too many calls are waiting.
func (v *View[K, V]) GetCommitted(ctx context.Context, keys ...K) (map[K]V, error) {
	return liveread.GetCommitted[V](ctx, v.target.Load(), tables.RowsState, keys)
}

// Scan returns copies of the rows within a range, in order. They all belong to the current state. The next page
// may belong to a later state.
func (v *View[K, V]) Scan(ctx context.Context, r Range[K]) ([]Row[K, V], error) {
	found, err := v.target.Load().ScanRange(ctx, liveread.NewRange(r.From, r.To, r.Prefix, r.After, r.PrefixFields, r.Descending, r.Limit))
	if err != nil {
		return nil, err
	}
	rows := make([]Row[K, V], len(found))
	for i, row := range found {
		rows[i].Key, rows[i].Value = row.Key.(K), row.Value.(V)
	}
	return rows, nil
}

// Watch subscribes to the rows within a range, which must have no Limit. The first update has Reset set and holds
// the current rows. Each later state that changes one of the rows gives one more update. Watch also waits for a job
// that is not built yet, so a subscriber may start before the job.
//
// A subscriber never slows the job. If it falls 16 MiB of changes behind, or the job restarts, its next update has
// Reset set again. The sequence ends only with an error, when ctx or the job ends.
func (v *View[K, V]) Watch(ctx context.Context, r Range[K]) iter.Seq2[Update[K, V], error] {
	return watch[K, V](ctx, &v.target, liveread.NewRange(r.From, r.To, r.Prefix, r.After, r.PrefixFields, r.Descending, r.Limit))
}

//go:noinline
func watch[K comparable, V any](ctx context.Context, target *liveread.Binding, r liveread.Range) iter.Seq2[Update[K, V], error] {
	return func(yield func(Update[K, V], error) bool) {
		err := target.Watch(ctx, r, func(reset bool, rows []liveread.Row) bool {
			u := Update[K, V]{Reset: reset, Changes: make([]Change[K, V], len(rows))}
			for i, row := range rows {
				c := &u.Changes[i]
				c.Key = row.Key.(K)
				if row.Old != nil {
					c.Old = new(row.Old.(V))
				}
				if row.Value != nil {
					c.New = new(row.Value.(V))
				}
			}
			return yield(u, nil)
		})
		if err != nil {
			yield(Update[K, V]{}, err)
		}
	}
}

// Sync waits until the view shows everything that PostgreSQL, Kafka and JetStream had committed to the table's sources before
// the call. The same holds for every source with a connector.Tail, such as a funcsource.Source or a streamtest.Source.
// Later reads then include the caller's own writes, unless the job fails in between. Sync does not cover the delay of
// Debezium, or results that wait for a window or a timer. Give ctx a deadline. Before the call of Serve, the error
// wraps state.ErrNotReady.
//
// Sync also waits while a source of PostgreSQL or Kafka reloads a table from which the view is derived.
//
// Other sources contribute what they have emitted. If the table has only such sources and one is unbounded, the
// error wraps errors.ErrUnsupported.
func (v *View[K, V]) Sync(ctx context.Context) error { return v.target.Load().Sync(ctx) }

// Serve stores the rows of a table for live reads through view, and through GET /weir/state/ID of the
// REST API. view may be nil if only those routes are needed. A job that serves a table needs no sink, and
// cannot run on Flink. It fails if the view is serving another table or another running job.
func Serve[K comparable, V any](t Table[K, V], id string, view *View[K, V], opts ...stream.Option) {
	if target := tables.Serve(begin(id, "table-view", opts, t.t.ByKey()), t.t); view != nil && target != nil {
		target.Router = &view.router
		view.target.Store(target)
	}
}
