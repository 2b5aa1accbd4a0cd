// Package localdisk has what the users of the local disk share: the lsm backend, the download of a snapshot, and the
// local copy of checkpoints.
//
// The local disk is not trusted. A process may be killed and leave its files, and other programs may fill the disk, or
// remove and change files.
//
//   - A [Folder] belongs to one process, and another process deletes it after that one has ended.
//   - [SpaceOf] returns the free space.
//   - [Blocks] verifies a range of a file without reading the whole file.
//   - A [Mask] keeps the blocks of one file from passing for those of another.
package localdisk
