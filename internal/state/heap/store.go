package heap

import (
	"errors"
	"fmt"
	"hash/maphash"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
)

// Options configures a Store. The fields from Operator to Pool are required.
type Options struct {
	// Operator is the operator's id, used in error messages.
	Operator string
	// Fields are the operator's states. New assigns their offsets in the entry.
	Fields []*entry.Field
	// Cursor is the cursor that the state handles read. New sets its Arena, its Snapshots and, if
	// there are timer fields, its Timers.
	Cursor *entry.Cursor
	// MaxParallelism is the operator's number of key groups. Range holds the key groups of this
	// subtask.
	MaxParallelism int
	Range          keygroup.Range
	// Pool supplies the store's memory. It must outlive the store.
	Pool *memory.Pool
	// Clock returns the wall-clock time in milliseconds. It is required if a field has a TTL on that clock, and
	// unused otherwise. The store reads it once per batch and in Tick.
	Clock func() int64
	// Tier, if not nil, makes the store a cache of the tier's rows, limited to the memory of Share.
	// The store closes the tier. Filled is true if the tier holds the rows of an earlier store, which
	// must be valid in Layout; otherwise the tier must be empty.
	Tier   Tier
	Share  *memory.Share
	Filled bool
	// Layout is the layout of the tier's rows: a result of ExtendLayout, or nil for the order of Fields.
	Layout []snapshot.State
	// Turn, if not nil, waits until a snapshot may write its dirty entries, and returns the function that ends
	// the turn. It bounds the buffers of all stores.
	Turn func() (done func())
	// Stored lists the tier's files that the restored snapshot already holds. Later snapshots may
	// refer to them instead of uploading them again.
	Stored []snapshot.NativeFile
	// AlwaysFlush makes every snapshot flush its dirty entries to the tier, even if all state fits
	// in memory, so that the snapshot can be stored as the tier's files. With Incremental, this
	// applies only while the state does not fit in memory.
	AlwaysFlush bool
	// Incremental allows a snapshot to be encoded as a delta against an earlier snapshot
	// (Frozen.EncodeDelta). With a tier, this holds only while the state fits in memory. It costs
	// up to 8 bytes per key, which a store with a tier spends anyway.
	Incremental bool
	// Dense makes tables grow in smaller steps from the start. That saves about a quarter of their memory, and
	// costs a few nanoseconds per lookup. It has no effect with a tier.
	Dense bool
	// Logged keeps keys in their order of arrival; see logged.go. It requires that the only state is a value of bytes with a
	// TTL on the wall clock, and that there is no tier. The owner calls Revise and TrimLogs in the place of Bind.
	Logged bool
	// OnRestore is called for each value that a restore converts, because a slow migration reads few bytes. Its error
	// ends the restore. It may be nil.
	OnRestore func() error
}

// Store is the keyed state of one operator in one subtask. It is not safe for concurrent use: the
// stage's goroutine owns it.
//
// A method that needs memory panics with an error that wraps memory.ErrBudget if the pool's budget
// is exhausted, and with an error that wraps ErrTier if the tier fails. The task then fails with
// that error. These are panics so that the state handles need no check on their hot paths.
//
// An operator and its state handles share only the cursor. For a batch with the keys a, b, a, Bind finds or creates two
// entries, and Entries has the first one twice. Seek(2) points the cursor to that entry, where a handle reads its field at a
// fixed offset and sees what record 0 has written. Release removes the entries that are left without state.
type Store[K comparable] struct {
	// core is not embedded: every job would compile two wrappers for each of its
	// methods, for each key type. See forward.go.
	core     core
	encoding keygroup.Encoding[K]
	hasher   keygroup.Hasher[K]
	// text is true if K is a string. inMemory is true if the bytes of a K in memory equal its
	// encoding.
	text, inMemory bool

	// one is a batch of one key.
	one     [1]K
	wide    []uint64
	scratch []byte
	ends    []int
	views   []string
	// decoded is the key that a restore has decoded last.
	decoded K
}

// core is the part of a Store that does not depend on the key's type.
type core struct {
	cur   *entry.Cursor
	arena *memory.Arena
	pool  *memory.Pool
	clock func() int64

	operator string
	max      int
	groups   keygroup.Range
	tables   []table
	dense    bool
	// largeTable is the result of firstLargeSize.
	largeTable uint32
	// emptySlot is a single free position that all empty tables share. A key group without state thus takes no memory, and
	// a lookup needs no special case for it.
	emptySlot []uint64
	// size is the size of an entry in bytes, and perEntry is its reciprocal, which saves a division.
	size     uintptr
	perEntry uint64
	// hasMeta is true if entries end with a whole entryMeta.
	hasMeta   bool
	keyLayout keyLayout
	keyBytes  int
	seed      maphash.Seed

	// declared and states are the operator's states, in its own order. fields has them in the order of their presence
	// bits, with the heads of spilled collections if there can be any.
	declared, fields []*entry.Field
	states           []snapshot.State
	// maps are the fields with a Patcher.
	maps []*entry.Field
	// converters holds the converters of restored states, by state name.
	converters map[string]*converter
	onRestore  func() error
	decoder    keyDecoder
	load       groupLoad
	// touched are the fields with a Touch function.
	touched []*entry.Field
	// sweeps has at most three sweeps: lenient, in event time, and other. Each scans at least perRecord positions for each record.
	sweeps    []*sweep
	perRecord int
	now       func() int64
	// layered are the fields with a Prefetch function. recordSpans and timerSpans are the presence bits of
	// the fields whose Span is prefetched for a record and for a timer.
	layered                 []*entry.Field
	recordSpans, timerSpans uint32
	// pace is how many records pass between two readings of the clock.
	pace int

	// keys holds the keys of the batch and ptrs their entries. open is true while a batch is bound.
	keys encodedKeys
	ptrs []entry.Ptr
	// batch holds the key group of each key of the batch.
	batch []uint16
	open  bool
	// unresolved has a bit for each key of the batch whose entry probeWords has not found yet.
	// probing has the bits of those that take part in its next round.
	unresolved, probing []uint64
	// sink keeps the compiler from optimizing the touch loops away.
	sink uint64
	// empties are positions whose entry may be empty and then must be removed.
	empties   []location
	drain     drainState
	shrinking shrinking

	timed   bool
	domains [2]domain

	// logs is nil without Options.Logged.
	logs *logs
	// cache is nil without a tier.
	cache    *Cache
	delta    deltaTracker
	chain    *Chain
	rewrites rewriteSchedule
	usage    usage
	oneWord  [1]uint64
	oneText  [1]string
	// texts is the block from which keyText takes its results.
	texts []byte

	snapshots
}

// location is a position in a table. group is relative to the first key group of the range.
type location struct {
	group int
	pos   uint32
}

// New returns a store and assigns the offsets of the fields. The store is empty unless o.Filled is
// set. If New fails or panics, the caller still owns the tier.
func New[K comparable](o Options) (_ *Store[K], err error) {
	s, made := &Store[K]{}, false
	// A flag decides and not err, because init panics if the budget is exhausted or the tier fails.
	defer func() {
		if !made {
			s.core.abandon()
		}
	}()
	if err := s.init(o); err != nil {
		return nil, fmt.Errorf("state of operator %q: %w", o.Operator, err)
	}
	made = true
	return s, nil
}

func (s *Store[K]) init(o Options) (err error) {
	if s.encoding, err = keygroup.NewEncoding[K](); err != nil {
		return err
	}
	if s.hasher, err = keygroup.NewHasher[K](); err != nil {
		return err
	}
	s.text = reflect.TypeFor[K]().Kind() == reflect.String
	s.inMemory = s.encoding.InMemory()
	return s.core.init(o, s.encoding.Format(), s)
}

// abandon releases the memory of a store whose construction has failed.
func (c *core) abandon() {
	if c.arena == nil {
		return
	}
	if c.cache != nil {
		c.cache.disown()
	}
	c.Close()
}

// init initializes the store for keys in the format f.
func (c *core) init(o Options, f codec.Format, decoder keyDecoder) error {
	isValidRange := o.Range.Len() != 0 && o.Range.First >= 0 && o.Range.Last < o.MaxParallelism
	if o.Cursor == nil || o.Pool == nil || !isValidRange {
		return fmt.Errorf("invalid options: a cursor, a pool and a non-empty range of key groups below %d are required; the range is %v", o.MaxParallelism, o.Range)
	}
	layout, slot := keyLayoutOf(f)
	declared, states := o.Fields, Layout(o.Fields)
	if o.Layout == nil {
		o.Layout = states
	}
	var spills *spill.Store
	o.Fields, spills = arrange(&o)
	size, err := entry.Plan(slot, o.Fields)
	if err != nil {
		return err
	}
	if o.Tier != nil && o.Share == nil {
		return errors.New("invalid options: a tier requires a memory share")
	}
	size += metaBytes(o)
	*c = core{
		cur: o.Cursor, arena: memory.NewArena(o.Pool), pool: o.Pool, clock: o.Clock,
		operator: o.Operator, onRestore: o.OnRestore, max: o.MaxParallelism, groups: o.Range,
		tables: make([]table, o.Range.Len()), size: size, perEntry: reciprocal(uint64(size)),
		keyLayout: layout, keyBytes: f.Size, seed: maphash.MakeSeed(),
		declared: declared, fields: o.Fields, states: states,
		emptySlot: make([]uint64, size/8), decoder: decoder, dense: o.Dense && o.Tier == nil,
		hasMeta: o.Tier != nil, largeTable: firstLargeSize(size, o.MaxParallelism),
	}
	if c.dense {
		c.largeTable = min(c.largeTable, largeDenseTable)
	}
	for i := range c.tables {
		c.tables[i] = c.emptyTable()
	}
	if o.Tier != nil {
		c.cache = newCache(c, &o, spills)
	}
	if o.Logged {
		c.logs = newLogs(c)
	}
	c.holders.Store(1) // Each snapshot is a further holder, and may outlive Close.
	// A delta is written from the tables, so it requires that they hold all state. Those of a filled tier do not.
	if o.Incremental && !o.Filled {
		c.startDeltas()
	}
	o.Cursor.Arena = c.arena
	o.Cursor.Snapshots = nil
	if o.Tier != nil || o.Incremental {
		o.Cursor.Snapshots = &c.seq
	}
	if err := c.registerFields(o.Fields); err != nil {
		return err
	}
	if o.Tier == nil {
		c.openUsage()
	}
	if !o.Filled {
		return nil
	}
	return c.cache.restoreFromTier()
}

// registerFields records which fields need prefetching, a TTL sweep or a timer domain.
func (c *core) registerFields(fields []*entry.Field) error {
	for _, f := range fields {
		if f.Touch != nil {
			c.touched = append(c.touched, f)
		}
		if f.Prefetch != nil {
			c.layered = append(c.layered, f)
		}
		if f.Span != nil {
			c.timerSpans |= f.Bit
			if !f.ForTimers {
				c.recordSpans |= f.Bit
			}
		}
		if f.Patcher != nil {
			c.maps = append(c.maps, f)
		}
		if f.TTL && f.Expire != nil && f.Sweep > 0 {
			c.addToSweep(f)
		}
		usesWallClock := f.TTL && !f.EventTime
		if usesWallClock && c.clock == nil {
			return fmt.Errorf("state %q has a TTL, but the options have no clock", f.Name)
		}
		if d, ok := domainOf(f.Kind); ok {
			if c.domains[d].field != nil {
				return fmt.Errorf("more than one field of kind %s", f.Kind)
			}
			c.domains[d].init(f, c.pool, c.arena.Fail)
			c.timed = true
			c.cur.Timers = registrar{c}
		}
		if usesWallClock {
			c.now = c.clock
		}
	}
	return nil
}

// Seek makes the entry of the batch's key i the current entry.
func (s *Store[K]) Seek(i int) { s.core.cur.P = s.core.ptrs[i] }

// Entries returns the entry that Seek makes current for each key of the batch. The caller must not
// change the slice, which is valid until the batch ends.
func (c *core) Entries() []entry.Ptr { return c.ptrs }

// Key returns the key of the current entry. There must be a current entry. The caller may keep the
// key.
func (s *Store[K]) Key() K {
	// The entry holds the bytes of a K, so nothing needs to be decoded.
	if s.inMemory && s.core.keyLayout != keyText {
		return *(*K)(keyAt(s.core.cur.P))
	}
	if s.text {
		text := s.core.keyText()
		return *(*K)(unsafe.Pointer(&text))
	}
	k, err := s.encoding.Decode(s.core.encodedKey(s.core.cur.P, s.core.arena.View()))
	if err != nil {
		panic(fmt.Errorf("state of operator %q: %w", s.core.operator, err)) // the entry was made from a K
	}
	return k
}

// KeyEncoding returns the encoding of the keys.
func (s *Store[K]) KeyEncoding() keygroup.Encoding[K] { return s.encoding }

// Lookup ends the current batch and reports whether key has an entry. If so, that entry becomes the
// current entry. hash must be the hash of key.
func (s *Store[K]) Lookup(key K, hash uint32) bool {
	if s.core.cache != nil {
		return s.lookupCached(key, hash)
	}
	s.Release()
	s.one[0] = key
	s.encode(s.one[:])
	p := s.core.find(s.core.table(hash), hash, 0)
	if p == nil {
		return false
	}
	s.core.readTime()
	s.core.bindOne(p)
	return true
}

// Close frees the store's memory and closes its tier. If snapshots are still unreleased, this
// happens when the last of them is released. The store must not be used afterwards.
func (c *core) Close() {
	c.cur.P = nil
	c.cur.Arena = nil
	c.cur.Timers = nil
	if c.load.rows != nil { // A restore has failed.
		c.load.rows.Abort()
	}
	if c.cache != nil {
		c.cache.closeShare()
	}
	c.unref()
}
