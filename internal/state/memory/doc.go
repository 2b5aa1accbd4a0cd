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
//   - An arena does not reuse a freed block while a pending snapshot may read it. Callers check
//     Arena.Writable before they change a block in place.
//   - A Pool is safe for concurrent use. An Arena belongs to one goroutine; only a frozen View may
//     be read from another.
//
// # When memory returns to the system
//
// Freed memory is kept for reuse, because the first touch of a page is the largest cost. It goes from
// an arena to the pool, and from there to the system, and each step has its own conditions. Each step
// happens within a call by an owner of memory, except for the timer of Pool.TrimLater.
//
// Arena.Free usually only makes a block reusable in its arena, once no pending snapshot reads it.
// Blocks never move, so a single live block keeps its whole run, which has up to 64 KiB unless the
// block is larger. An empty run goes to the pool, where other stores can use it, in these cases:
//
//   - After a peak. The owner calls Arena.Tidy regularly. When the arena's Tide reports a fall and no
//     snapshot is pending, the next calls release the empty runs, and keep new blocks out of the sparse
//     runs. Such a run goes to the pool when its last block is freed (giveback.go). A Tide reports a
//     fall by a third at once, unless the amount grew back soon after the last fall. Then it must first
//     stay low for about 16,000 calls, or for 64 that find it unchanged. The owner makes a call after
//     each batch, advance and checkpoint. Tidy leaves an arena of up to 1 MiB alone.
//   - Tidy finds the arena above the limit that the owner passes.
//   - Alloc finds no free block of the right size, and merges free blocks before it grows the arena
//     (Arena.refill).
//   - The owner calls Arena.Compact or Arena.Close.
//
// Arrays, such as those of hash tables, come directly from the pool. Their owners replace them after a
// peak, by a Tide of their own (heap/shrink.go). A Budget frees nothing itself; Budget.Recall asks the
// caches to do so (heap/tier_recall.go).
//
// Pool.Free returns nothing to the system. The pool does that only in these cases:
//
//   - Pool.Trim finds more than 16 MiB free, and more than an eighth of the pool. It returns all that
//     it can. A store calls it after it has answered a recall.
//   - That much stays free for 30 s after Pool.TrimLater (trim.go). Tidy calls it for the runs of a past
//     peak, and a store calls it after it has shrunk its tables or timers.
//   - No free run is large enough for an allocation, although more than 16 MiB and more than 1/32 of
//     the pool are free. The pool then returns free runs until they make up for what it takes
//     (Pool.carve).
//   - An allocation or Pool.Charge would exceed the pool's budget. The pool tries the same exchange
//     before it fails.
//   - Pool.Close unmaps everything.
//
// Before Close, only free runs of at least 64 KiB return, and their addresses stay mapped for later
// use. Where the runs come from the Go heap, nothing returns before Close.
//
// # Checks
//
// With the build tag invariants, new blocks, freed blocks and freed runs are filled with 0xdb. The
// package panics on a handle that is not allocated, a length beyond the block, an overwritten header,
// a write to a freed block, and a snapshot that reads bytes which have changed since Freeze. It does
// not detect a stale handle whose block has been reused, or a read beyond the requested bytes
// through a pointer.
package memory
