// Package memory allocates all state memory.
//
// A Pool hands out runs of bytes that the garbage collector neither scans nor moves. On Linux they
// are anonymous mappings with huge pages advised; elsewhere, and under the race detector, they come
// from the Go heap. An Arena divides such runs into blocks with 32-bit handles, which state entries
// store instead of pointers. A Budget divides a memory limit among the caches of the LSM backend;
// it only counts and allocates nothing. A Ballast makes up for the small Go heap that results. A
// ByteString stores bytes inline or in a block, and an Interner stores equal strings once.
//
// # Order of calls
//
// Create a Pool, then an Arena for each store. For each snapshot, call Arena.Freeze, read through
// the View, and call Arena.Thaw. Close the arenas before the pool.
//
// # Invariants
//
//   - State memory must not hold Go pointers.
//   - Freed memory is kept for reuse, because the first touch of a page is the largest cost. The pool
//     returns memory to the system only in exchange for a run that is larger than all free runs, and
//     after a peak has passed. A Tide decides when that is.
//   - An arena does not reuse a freed block while a pending snapshot may read it. Callers check
//     Arena.Writable before they change a block in place.
//   - A Pool is safe for concurrent use. An Arena belongs to one goroutine; only a frozen View may
//     be read from another.
//
// # Checks
//
// With the build tag invariants, new blocks, freed blocks and freed runs are filled with 0xdb. The
// package panics on a handle that is not allocated, a length beyond the block, an overwritten header,
// a write to a freed block, and a snapshot that reads bytes which have changed since Freeze. It does
// not detect a stale handle whose block has been reused, or a read beyond the requested bytes
// through a pointer.
package memory
