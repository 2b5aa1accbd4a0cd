package lsm

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/memory"
)

const (
	// 1/pebbleShare of the memory goes to the block cache and memtables. Rows are in hash order, so
	// caching a data block is of little use: the cache is for indexes and filters.
	pebbleShare = 8
	// The memtables take 1/memTableShare of the memory: half of Pebble's part, and as much again from the cached entries once
	// their databases are open. Each flush spans all keys, so smaller memtables make compactions rewrite the same rows more often.
	memTableShare = 8
	// Each entry of a spilled map is a row, which the indexes and filters must cover. So once such an entry is read from
	// the disk, another 1/moreCacheShare moves from the cached entries to the block cache: 64 of 256 MB.
	moreCacheShare = 4

	// Without a block cache, each read would load a filter and an index from every level.
	minBlockCache = 4 << 20 / pebbleCost
	minMemTable   = 256 << 10
	maxMemTable   = 64 << 20
	// minTrim is the least growth of the process after which free memory is returned to the system.
	minTrim = 8 << 20
	// The tables that are open for reading, over all tiers, take 1/openTablesShare of the process's descriptors, within
	// these bounds. A read of another table must open it first, and 40 GB can be 2,500 tables (see setTableSizes).
	openTablesShare, minOpenTables, maxOpenTables = 4, 1024, 8192
	// Under a low limit they still leave half of the descriptors to the rest of the process.
	maxOpenTablesShare = 2
	// One stream runs at a time for each streamMemory bytes of the memory.
	streamMemory = 64 << 20
)

// Options configures a Disk. All fields except Incremental, PurgeInterval, Downloads and FS are required.
type Options struct {
	// Dir is the root of the local directories; several processes may share it.
	Dir string
	// Memory is the limit in bytes for cached entries, block cache and memtables together.
	Memory int64
	// Stores is the number of stores that will share the memory.
	Stores int
	// Incremental is true if checkpoints store the database files.
	Incremental bool
	// PurgeInterval is how often the databases that no store rewrites are compacted, or 0 for never.
	PurgeInterval time.Duration
	Logger        *slog.Logger
	// Downloads has the tables that Reopen need not copy.
	Downloads *Downloads
	// FS replaces the file system under Dir in tests.
	FS vfs.FS
}

// Disk is the local disk of one attempt. It is safe for concurrent use.
type Disk struct {
	o Options
	// dir is the directory of the attempt, and remove deletes it.
	dir    string
	remove func() error

	fs     *checkedFS
	cache  *pebble.Cache
	files  *pebble.FileCache
	budget *memory.Budget
	// growCache applies moreCacheShare at its first call.
	growCache func()
	// filterBytes is the size of the key filters of all tiers.
	filterBytes atomic.Int64
	// localFileBytes is the size of all local files.
	localFileBytes atomic.Int64
	// kept has an element for each local file that stays open.
	kept chan struct{}
	// streams has an element for each call of Stream in progress.
	streams chan struct{}
	// turns and restores have an element for each Turn and each Reopen in progress.
	turns, restores chan struct{}
	databases       databases
	// shared is the newest shared database, or nil. sharing guards it.
	sharing sync.Mutex
	shared  *sharedDatabase
	next    atomic.Int64
	open    sync.WaitGroup
	// trimmer runs trimUntil and recallUntilClosed until closed is closed.
	trimmer sync.WaitGroup
	closed  chan struct{}
	// fetches counts the fetches in progress that use several readers.
	fetches atomic.Int32
	// slowRead and maxParked are the constants of these names, unless a test overrides them.
	maxParked int64
	slowRead  time.Duration
}

// Open removes the directories that killed processes left in o.Dir and creates a locked directory
// there for this attempt. The caller must close the Disk.
func Open(o Options) (*Disk, error) {
	d := &Disk{o: o, fs: newCheckedFS(o.FS), slowRead: slowRead, maxParked: maxParked,
		streams: make(chan struct{}, max(o.Memory/streamMemory, 1))}
	d.kept = make(chan struct{}, min(keptFiles, descriptorLimit()/keptFilesShare))
	d.dir = o.Dir
	d.remove = func() error { return d.fs.RemoveAll(d.dir) }
	if o.FS == nil {
		d.fs = newCheckedFS(noSyncFS{asyncReadFS{vfs.Default, &d.fetches}})
		folder, err := claimFolder(o.Dir, o.Logger)
		if err != nil {
			return nil, rootError(err)
		}
		d.dir = folder.Dir()
		d.remove = folder.Remove
	}
	if want := int64(o.Stores-freeStores) * minStoreMemory; o.Memory != memory.NoBudget && o.Memory < want {
		o.Logger.Warn("state.backend.lsm.memory is too small for the number of keyed subtasks, so the job slows down, and the process may need more than twice that amount; raise it or lower the parallelism",
			"subtasks", o.Stores, "bytes", o.Memory, "needed", want)
	}
	pebbles := o.Memory / pebbleShare
	more := o.Memory / moreCacheShare
	// Pebble takes memtables out of the cache. These are the bytes that the spare room does not cover.
	memTables := 2*int64(o.Stores)*int64(d.memTable(o.Stores)) - int64(o.spareMemTables(0))
	turns := o.coveredStores()
	if o.parks() {
		memTables = 2 * int64(d.sharedMemTable())
		turns = max(cap(d.streams), 2)
		more /= 2 // The other half covers the batches between the many subtasks.
	}
	d.turns = make(chan struct{}, turns)
	d.restores = make(chan struct{}, o.coveredStores())
	// A cache cannot grow, so it has its final size at once. Reservations keep blocks out of the parts whose memory
	// the cached entries still have, until countDatabases or growCache moves that memory.
	d.cache = pebble.NewCache(max(pebbles/pebbleCost, memTables+minBlockCache) + more/pebbleCost + int64(o.spareMemTables(0)))
	d.databases.release = d.cache.Reserve(o.spareMemTables(0))
	release := d.cache.Reserve(int(more / pebbleCost))
	d.growCache = sync.OnceFunc(func() {
		if o.parks() { // Many stores keep more than their guarantees, because an arena has a minimum.
			d.budget.Withhold(2 * more)
		} else {
			d.budget.Reduce(more)
		}
		release()
	})
	descriptors := descriptorLimit()
	openTables := min(max(descriptors/openTablesShare, minOpenTables), maxOpenTables, descriptors/maxOpenTablesShare)
	d.files = pebble.NewFileCache(1, openTables)
	d.budget = memory.NewBudget(o.Memory-pebbles, o.Stores)
	d.closed = make(chan struct{})
	step := pebbles
	if o.parks() { // The fixed costs of the subtasks leave less room for free memory.
		step /= 4
	}
	d.trimmer.Go(func() { trimUntil(d.closed, max(step, minTrim)) })
	d.trimmer.Go(d.recallUntilClosed)
	return d, nil
}

func rootError(err error) error {
	return fmt.Errorf("local state directory (state.backend.lsm.dir): %w", withRemedy(err))
}

// Dir returns the directory of this attempt.
func (d *Disk) Dir() string { return d.dir }

// Stream calls fn, which reads or writes a snapshot. It first waits until the memory has room for the buffers
// of another stream.
func (d *Disk) Stream(ctx context.Context, fn func() error) error {
	select {
	case d.streams <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-d.streams }()
	return fn()
}

// Share returns a new share of the memory budget, for one store.
func (d *Disk) Share() *memory.Share { return d.budget.Share() }

// Tier creates an empty tier whose database stays open. name labels its directory and its log messages.
func (d *Disk) Tier(name string) (*Tier, error) { return d.openTier(name, d.newDir(name), forStore) }

// newDir returns a unique directory path for a new tier.
func (d *Disk) newDir(name string) string {
	return d.fs.PathJoin(d.dir, strconv.FormatInt(d.next.Add(1), 10)+"-"+sanitize(name))
}

// sanitize makes name safe as a file name of at most 64 bytes.
func sanitize(name string) string {
	b := []byte(name)
	for i, c := range b {
		isDigit := '0' <= c && c <= '9'
		isLower := 'a' <= c && c <= 'z'
		isUpper := 'A' <= c && c <= 'Z'
		isSafe := isDigit || isLower || isUpper || c == '-' || c == '_'
		if !isSafe {
			b[i] = '_'
		}
	}
	return string(b[:min(len(b), 64)])
}

// Close waits for the tiers to be closed and removes the directory.
func (d *Disk) Close() error {
	d.open.Wait()
	close(d.closed)
	d.trimmer.Wait()
	d.cache.Unref()
	d.files.Unref()
	return d.remove()
}

// logger forwards Pebble's log messages to slog.
type logger struct {
	log *slog.Logger
}

func (l logger) Infof(format string, args ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug(fmt.Sprintf(format, args...))
	}
}

func (l logger) Errorf(format string, args ...any) { l.log.Error(fmt.Sprintf(format, args...)) }

// Fatalf must not return: Pebble's internal state is undefined afterwards. Only a broken invariant of Pebble leads here,
// because health and manifestWatchFS intercept the failures of the disk.
func (l logger) Fatalf(format string, args ...any) {
	panic("local state: " + fmt.Sprintf(format, args...))
}
