// Package download lets a restore read each byte of a snapshot from the storage once.
//
// Recovery must compare all checksums before it records its choice, and operators may open only after the commits that
// follow that record. A [Reader] therefore keeps the bytes of the first pass on the local disk, and supplies them to
// the operators. Tables of the lsm backend go to [Tables], as hard links if a local copy has them. All other files go
// to one temporary file without a name, which the system removes however the process ends. Only operator state stays
// in memory; see [Reader.ListFile].
//
// # Order of calls
//
// A process has one Reader for each attempt. It calls [Reader.Download] for each snapshot that recovery tries,
// [Reader.Open] for the chosen one, and [Reader.Release] when the operators are open or the attempt ends.
//
// # Invariants
//
//   - The local disk causes no error. If it is missing, short of space or damaged, the Reader logs that, deletes what
//     it has kept, and reads from the storage again.
//   - Each byte that comes from the local disk is compared with a checksum in memory. Damage there is thus never taken
//     for a corrupt snapshot.
package download
