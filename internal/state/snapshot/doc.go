// Package snapshot reads and writes the stored format of checkpoints and savepoints.
// docs/internals/format specifies the format byte by byte.
//
// A snapshot is a directory with a _metadata file (Metadata), which describes all
// operators and lists the data files. A data file holds keyed state as one payload per
// key group, followed by a footer that indexes the payloads. A payload is a sequence of
// checksummed and optionally compressed chunks, which hold sections. A section is one
// state of one operator. A delta is a data file with only the keys that have changed; it
// may hold a patch instead of a large map. Checkpoints can share files, which are stored in
// SharedDir. Small data files of a checkpoint may be stored together as a pack (see Packer).
// Large operator state is in list files (see ListWriter), which Load does not read.
//
// # Invariants
//
//   - A directory is a snapshot only once it has _metadata. Store writes that file last,
//     and never replaces it.
//   - File names include the attempt, so a fenced attempt cannot overwrite the files of
//     the current attempt.
//   - A checkpoint refers only to its own files and to files that the newest completed
//     checkpoint, or the restored snapshot, lists (see Uploads).
//   - A chunk holds sections of one operator only, so each operator can be read alone.
//   - The entries of a section are sorted by key hash, then by encoded key. The caller of
//     a writer must ensure this order; Chain relies on it and checks it when merging.
//
// # Order of calls
//
// To write, each subtask calls Uploads.Begin, then Upload.Put for each file, and finally
// Upload.Done or Upload.Abandon. Within Put, a FileWriter takes BeginGroup, Section and
// EndGroup for each key group, and then Close. When all subtasks have finished, StorePacks
// writes the packs, Store writes the metadata, and Uploads.Complete makes the files available
// to later checkpoints.
//
// To restore, call Load, then OpenChain for each subtask. Chain.LoadRange merges the files and
// passes the state to a Loader. To read a single file, call OpenFile. FileReader.ReadOperator
// loads one operator's sections in a key group into memory, and FileReader.Scan streams them.
package snapshot
