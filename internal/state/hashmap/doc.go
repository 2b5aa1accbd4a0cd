// Package hashmap implements the hash maps of state.Map in state memory. It handles encoded keys, and leaves
// values and expiry to its caller.
//
// A map is a dense block of entries in insertion order; the last entry moves into the position of a removed
// entry. In a map of up to 16 entries, a lookup scans one hash byte per entry, stored before the entries. A
// larger map has an index: a separate block with a linear-probing table of positions.
//
//	block of entries:  16 hash bytes, then the entries; or a directory of pages
//	entry:             time of last access (with TTL), key, value
//
// A snapshot reads only the entries, so the hash bytes and the index are always modified in place. Entries
// are modified in place only after [Maps.Own], or if [Slot.Writable] is true. Appending in place is always
// safe, because a snapshot never reads beyond the count that it saw at its barrier.
//
// A large map stores its entries in pages (page.go), logs its changes for patches (log.go), and keeps its key
// order between iterations (order.go). To iterate, call [Maps.StartWalk], [Maps.Plan], [Maps.Step] until it
// returns false, and [Walk.End].
//
// A compact map fits the size of its entries to the lengths of its values (compact.go).
//
// The model tests of maps are in package state, which supplies the values and the snapshots.
package hashmap
