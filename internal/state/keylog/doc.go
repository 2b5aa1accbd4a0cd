// Package keylog stores keys that are written once, in their order of arrival. Such keys also expire in that order.
//
// A hash table moves all its entries whenever it grows, and must be searched for the expired ones and for the changes
// since a checkpoint. A Log appends to blocks that never move, and drops its oldest records. Only its index grows, which
// has 8 bytes for a position.
//
// # Order of calls
//
// One goroutine owns a Log. It calls Find before Append. Freeze must accompany a Freeze of
// the arena, whose view then lets another goroutine read the result.
//
// # Invariants
//
//   - A log has at most one record of a key, and the index has one slot for each record.
//   - Neither a record nor an element of Log.blocks changes after it is appended, so a snapshot copies nothing.
//   - The snapshot numbers of the records never decrease. Their times may, because a clock can be set back.
package keylog
