// Package storage is the engine's view of the storage that holds snapshots and
// the ledger as named blobs. It re-exports the interfaces of the public package
// storage and adds the code that their implementations and callers share.
//
// Names are slash-separated paths relative to the root of the storage, for
// example "page-latency/chk-7/_metadata". [CheckName] validates them.
//
// The engine relies on two guarantees. A blob is visible in full or not at all,
// and of several concurrent PutIfAbsent calls for one name exactly one succeeds.
// Every implementation passes the acceptance suite in storagetest. Because a
// remote server may still break the second guarantee, [Probe] tests it against
// the real storage.
//
// A remote implementation calls [StartWatch] at the beginning of each operation
// and [Watch.Stop] at its end, so that retries and stalls become warnings of the
// job. It passes its client's errors through [HideEOF], so that a
// broken connection is not mistaken for a truncated blob.
//
// Requests that do not depend on each other run concurrently; see [Concurrency],
// [DeleteAll] and [Cursor]. No name is written more often than [RewritePause] allows.
//
// The subpackages file and mem implement storages, and location opens a storage
// by its directory or URL.
//
// # Other packages of this layer
//
//   - file: blobs in a file system.
//   - localdisk: locked folders, free space and verified ranges on the local disk.
//   - location: directories and URLs as users write them.
//   - mem: blobs in memory.
package storage
