package heap

import (
	"errors"
	"io"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
)

// ErrTier is wrapped by the error with which a store panics, or a snapshot fails, when the tier
// fails.
var ErrTier = errors.New("state on disk")

// Tier is the on-disk storage behind a store whose tables are a cache. It holds rows sorted by the
// bytes of their keys. The stage reads and writes it. One goroutine at a time, which need not be the
// stage, may bulk-load rows and take snapshots.
type Tier interface {
	// Fetch calls found for each key that has a row. The keys must be ascending and distinct. row
	// is valid only during the call.
	Fetch(keys [][]byte, found func(i int, row []byte) error) error
	// Scan calls found for each key that begins with prefix.
	Scan(prefix []byte, found func(key, row []byte) error) error
	// ScanHashes is Scan for ascending prefixes that consist of a key group and a hash.
	ScanHashes(prefixes [][]byte, found func(i int, key, row []byte) error) error
	// Elements returns the rows of spilled collections. Only Snapshot and Files include them too.
	Elements() spill.Table
	// Walk calls fn for each key from first on, in order, until fn returns false or an error.
	Walk(first []byte, fn func(key, row []byte) (more bool, err error)) error
	// Change returns an empty write batch, which takes no patches.
	Change() Changes
	// Load returns an empty bulk load. It may be large, and its keys must be added in strictly
	// ascending order. Readers may see its rows before Commit, in which case Abort fails the tier.
	Load() (Changes, error)
	// Snapshot returns a point-in-time view of the tier.
	Snapshot() (TierSnapshot, error)
	// Files begins a snapshot that is stored as files.
	Files() TierFiles
	// Size estimates the bytes taken by the rows whose keys begin with prefix.
	Size(prefix []byte) (int64, error)
	// Maintain lets the tier reorganize itself, and may commit the writes to Elements. The stage calls it regularly,
	// while no Changes are open and no snapshot is being flushed. cached is the size of the store in bytes.
	Maintain(cached int64) error
	// RewriteSteps returns the number of calls of Rewrite over which all key groups should be spread. It is 0 while a
	// TierSnapshot prevents a rewrite.
	RewriteSteps() int
	// Rewrite replaces each row of an entry in groups with the result of current, or deletes it if that is empty. No
	// earlier version of a row of these key groups stays in the files, once the other key groups in those files are rewritten
	// too. The conditions of Maintain apply.
	Rewrite(groups keygroup.Range, current func(key, row []byte) ([]byte, error)) error
	// Successor returns a new, empty tier on the same disk.
	Successor() Tier
	// NewFile creates a temporary file on the same disk. The file may outlive the tier.
	NewFile() (LocalFile, error)
	// LocalFileBytes returns the size of the temporary files of all tiers on the same disk.
	LocalFileBytes() int64
	// Close deletes all data of the tier. All snapshots must be closed first. Any goroutine may
	// call it.
	Close()
}

// LocalFile is a temporary file that is written once and then read. No checkpoint refers to it. Its errors wrap ErrTier.
type LocalFile interface {
	// Append adds bytes at the end.
	Append(p []byte) error
	// Seal ends the writing. Afterwards any goroutine may call ReadAt and Damaged.
	Seal() error
	// ReadAt fills p. It does not notice changed bytes, so the caller must have a checksum for them.
	ReadAt(p []byte, offset int64) error
	// Damaged returns the error for a checksum that does not match.
	Damaged() error
	// Remove deletes the file. It must be the last call, also after an error.
	Remove()
}

// Rows receives rows and deletions. It does not retain keys or rows after a call.
type Rows interface {
	// Put replaces the row of a key. If IsPatch(row), it appends to the key's row instead, which
	// must exist; readers then receive the concatenation.
	Put(key, row []byte) error
	Delete(key []byte) error
}

// Changes is a set of writes that Commit applies to a tier atomically. The caller must end it with
// either Commit or Abort.
type Changes interface {
	Rows
	Commit() error
	Abort()
}

// TierSnapshot is a point-in-time view of a tier. It is not safe for concurrent use.
type TierSnapshot interface {
	// Scan calls found for each key that begins with prefix.
	Scan(prefix []byte, found func(key, row []byte) error) error
	Close() error
}

// TierFiles is the set of files that make up a tier at one point in time. It is not safe for
// concurrent use.
type TierFiles interface {
	// Overlay returns a writer of rows that supersede the tier's rows when the files are restored.
	// The tier itself does not receive them. Write them in ascending order, before Capture.
	Overlay() Rows
	// Capture records the current files. The tier must not change during the call. Call it before
	// Format, List and Open.
	Capture() error
	// Format names the format of the files, whose rows have a layout. A restore checks it.
	Format(layout []snapshot.State) string
	List() []TierFile
	// Open returns a reader that fails before its end unless it has the content that the tier wrote.
	Open(name string) (io.ReadCloser, error)
	// Close releases the files.
	Close() error
}

// TierFile is a file of a tier.
type TierFile struct {
	Name string
	// Immutable is true if later captures may list the same file. Other files belong to this capture only.
	Immutable bool
	// Exclusive is true if the file is stored in the directory of the snapshot, and not among the shared files.
	Exclusive bool
	// Size and CRC, a CRC32C, identify the content that the tier wrote.
	Size int64
	CRC  uint32
}
