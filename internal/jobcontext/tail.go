package jobcontext

import "context"

// Tail is a connector.Tail, which states the contract of End and Reached, for a source with transactions.
type Tail interface {
	End(ctx context.Context) (end any, err error)
	Reached(end any) bool
	// Reloading is called after Reached has returned true. It reports whether the source has yet to correct the rows of
	// a table, which graph.RowStorage.Reloadable names.
	Reloading(table string) bool
	// Settled is called between polls after the initial load. It returns false while the emitted records are a state
	// that the system never had, as within a transaction. A view advances only when all readers are settled at once,
	// so at most one reader of a source may ever return false.
	Settled() bool
}
