package connector

// Upsert sets or deletes one row of a table. It is the record of the sources and sinks of package table.
type Upsert[K comparable, V any] struct {
	Key K
	// Value is the whole new row, or nil to delete the row. It must not change after it is emitted.
	Value *V
}
