// Package spill stores the elements of large lists, maps, window buffers and join buffers as rows of their
// own in the LSM tier, so that the state of one key can exceed memory.
//
// Package heap decides when a collection spills. The collections use their rows through entry.Spill. The
// entry of the key keeps a head for each spilled collection, in one extra field, so the cache evicts and
// flushes heads like any other state. docs/internals/format/native.md describes the bytes.
//
// # Invariants
//
//   - A collection has a head and an id exactly while it has rows. The head counts their elements.
//   - No two collections of a key group have the same id, and a Store never uses an id twice in one table.
//   - Only the stage writes rows, through a buffer that its reads see. The buffer is committed at each
//     barrier, and never while a snapshot flushes its dirty entries. So the snapshot captures the rows and
//     the heads as of its barrier.
package spill
