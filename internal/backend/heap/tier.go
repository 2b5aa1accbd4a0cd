package heap

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"unsafe"

	"github.com/weirstream/weir/internal/entry"
	"github.com/weirstream/weir/internal/memory"
	"github.com/weirstream/weir/internal/snapshot"
)

// ErrTier is wrapped by the error with which a store panics, or a snapshot
// fails, if its tier does.
var ErrTier = errors.New("state on disk")

// Tier is what lies below a store whose tables are a cache: rows by key, in
// the order of their keys' bytes. The stage reads and writes, and one other
// goroutine at a time loads and takes snapshots.
type Tier interface {
	// Fetch calls found for each of the keys, ascending and different, that has a row.
	// row is valid during the call.
	Fetch(keys [][]byte, found func(i int, row []byte) error) error
	// Scan calls found for each key that begins with prefix.
	Scan(prefix []byte, found func(key, row []byte) error) error
	// Walk calls fn for each key from the first on, in order, as long as it says
	// more.
	Walk(first []byte, fn func(key, row []byte) (more bool, err error)) error
	// Change returns an empty set of changes.
	Change() Changes
	// Load returns an empty set of changes that may be large and whose keys
	// come in ascending order, each once.
	Load() (Changes, error)
	// Snapshot is the tier as of now.
	Snapshot() (TierSnapshot, error)
	// Files begins a snapshot that is stored as files.
	Files() TierFiles
	// Size is about how many bytes the rows take whose keys begin with prefix.
	Size(prefix []byte) (int64, error)
	// Close removes everything, once all snapshots are closed. Any goroutine
	// may call it.
	Close()
}

// Rows takes rows and their deletions. Keys and rows are not kept beyond the call.
type Rows interface {
	Put(key, row []byte) error
	Delete(key []byte) error
}

// Changes are made to a tier all at once by Commit. Either Commit or Abort
// ends them.
type Changes interface {
	Rows
	Commit() error
	Abort()
}

// TierSnapshot is a tier as of a moment. One goroutine uses it.
type TierSnapshot interface {
	// Scan calls found for each key that begins with prefix.
	Scan(prefix []byte, found func(key, row []byte) error) error
	Close() error
}

// TierFiles are the files that a tier consists of at a moment. One goroutine uses
// them.
type TierFiles interface {
	// Overlay takes rows, in ascending order and before Capture, that supersede the
	// tier's for whoever restores the files. The tier itself does not get them.
	Overlay() Rows
	// Capture takes the files as of now; nobody changes the tier meanwhile. All
	// that follows but Close comes after it.
	Capture() error
	// Format names the form of the files, for whoever restores them.
	Format() string
	List() []TierFile
	Open(name string) (io.ReadCloser, error)
	// Path is where a file lies in the file system of the machine, "" if it
	// does not.
	Path(name string) string
	// Close gives the files up.
	Close() error
}

// TierFile is a file of a tier.
type TierFile struct {
	Name string
	// Immutable files have the same content whenever they are listed under that
	// name again; the others are of this moment only.
	Immutable bool
	// Sum has size and checksum of the overlay, and is zero for others.
	Sum snapshot.File
}

// below is the store's side of its tier.
type below struct {
	tier  Tier
	share *memory.Share
	// settles says that every snapshot settles.
	settles bool
	stored  storedFiles
	// batch numbers the batches, in steps of batchStep. It wraps around.
	batch uint32
	// settled is the newest snapshot that the tier has in it, and last the
	// newest that is to be.
	settled uint32
	last    *settling
	// written says that something was, or is being, written to the tier.
	written bool
	groups  []cachedGroup
	// changes are the evictions under way, nil if there are none.
	changes Changes
	// arena is what of the share stands for the arena; turn is the group that
	// gives room in it next.
	arena int64
	turn  int
	// missing are the keys of the batch without an entry, keys their names and
	// found their entries.
	missing []int
	text    []byte
	keys    [][]byte
	found   []unsafe.Pointer
	row     []byte
	rows    rowLoader
	// swept is the name of the row that the sweep of expired rows goes on with,
	// credit the records that it has not looked at rows for.
	swept  []byte
	credit int
	left   []byte
	// restoring are the sections of group, whose end has not come.
	restoring []storedSection
	group     int
	restored  []bool
	// resident counts the groups that were restored into their tables.
	resident int
}

// cachedGroup is the cache of a key group.
type cachedGroup struct {
	// partial says that the tier may have rows of keys without an entry.
	partial bool
	// hand is the position of the clock's hand; visited holds the batch at
	// which it last passed each page.
	hand    uint32
	visited []uint32
	// vacant counts entries that wait for their deletion to be written.
	vacant uint32
}

func (b *below) init(o *Options) {
	b.tier, b.share, b.settles, b.batch = o.Tier, o.Share, o.AlwaysFlush, batchStep
	b.stored.init(o.Stored)
	b.groups = make([]cachedGroup, o.Range.Len())
	b.restored = make([]bool, o.Range.Len())
}

// failed panics if err is not nil: the task fails with it.
func (c *core) failed(err error) {
	if err != nil {
		panic(c.tierError(err))
	}
}

func (c *core) tierError(err error) error {
	return fmt.Errorf("operator %q: %w: %w", c.operator, ErrTier, err)
}

// waits tells whether an entry without contents has to wait for its deletion
// in the tier, and counts it.
func (c *core) waits(group int, p unsafe.Pointer) bool {
	if !c.below.written || c.markOf(p).seq&belowBit == 0 {
		return false
	}
	c.below.groups[group].vacant++
	return true
}

// Names of rows.

const (
	groupBytes  = 2
	prefixBytes = groupBytes + 4
	// MinRowKey is the length of the shortest name of a row.
	MinRowKey = prefixBytes
)

// appendPrefix appends what the names of all rows of a hash begin with.
func appendPrefix(dst []byte, group int, hash uint32) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(group))
	return binary.BigEndian.AppendUint32(dst, hash)
}

// appendName appends the name of an entry's row.
func (c *core) appendName(dst []byte, group int, p unsafe.Pointer, v memory.View) []byte {
	return append(appendPrefix(dst, group, *entry.Hash(p)), c.encodedKey(p, v)...)
}
