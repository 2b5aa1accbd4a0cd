package entry

import (
	"fmt"
	"math"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Ptr is the address of an entry, or nil. It is a type of its own, so that the address of a field, a key or a record
// cannot be passed in its place. Only the stores make one from a raw pointer.
type Ptr *header

// header is the start of an entry; see Hash and Bits.
type header struct{ _ [HeaderSize]byte }

// Bits of the word at offset 4.
const (
	// Used marks an occupied position.
	Used uint32 = 1 << 31
	// Displaced marks an entry that is stored at its secondary home position.
	Displaced uint32 = 1 << 30
	// MaxFields is how many fields an operator may declare.
	MaxFields = 30
	// Present masks the presence bits of all fields.
	Present uint32 = 1<<MaxFields - 1
	// Mark is a presence bit that an operator with fewer than MaxFields fields may set on an entry with state. The
	// store must have no tier, and no entry may have the bit at a snapshot.
	Mark uint32 = 1 << (MaxFields - 1)
)

// Kind is the kind of a state.
type Kind string

// The kinds of keyed state. Their names are stored in snapshots.
const (
	Value            Kind = "value"
	List             Kind = "list"
	Map              Kind = "map"
	Reducing         Kind = "reducing"
	Aggregating      Kind = "aggregating"
	EventTimers      Kind = "event-timers"
	ProcessingTimers Kind = "processing-timers"
	Slices           Kind = "slices"
)

// Field is one state of an operator as the backend sees it. Package cell and the window operator
// create fields, Plan assigns their offsets, and the backend moves entries and calls the functions.
//
// A field whose presence bit is clear has no value and owns nothing in the arena; its bytes in the
// entry are then undefined.
type Field struct {
	Name string
	Kind Kind
	// Format is the format of the value. Key is the format of a map's keys, and zero for other
	// kinds.
	Format, Key codec.Format
	// Detail is anything else that a restore must compare, for example
	// agg.Aggregator.Kind.
	Detail string
	// ItemSize is the number of encoded bytes of each element of a list or
	// value of a map, without its time; 0 if it varies, and for other kinds.
	ItemSize int
	// TTL is true if values carry a last-access time. Snapshots record it per section, so TTL may
	// be switched on or off between runs.
	TTL bool
	// EventTime is true if those times are event times. The functions of such a field that run on the stage's goroutine
	// ignore their argument now, and follow Cursor.Event.
	EventTime bool
	// Lifetime is the TTL in milliseconds, or 0 for none. Sweep is how many table positions to scan
	// for expired values per record, or 0 for none.
	Lifetime int64
	Sweep    int
	// Lenient is true if reads return expired values until a sweep has removed them.
	Lenient bool

	// Size is the number of bytes in the entry. The padding after them belongs to the backend. Plan sets Off and Bit.
	Size uintptr
	Off  uintptr
	Bit  uint32

	// Convert returns the conversion from a stored state of the same kind but another format. It is
	// nil if the field has only one format. Call it through Conversion.
	Convert func(stored snapshot.State) (Conversion, error)
	// Append appends the snapshot encoding of the value, which must be present. It may run outside
	// the stage's goroutine, on a copy of the entry.
	Append func(dst []byte, p Ptr, a memory.View) ([]byte, error)
	// Stored, if not nil, returns what Append would append, without a copy. The field then has no TTL and no
	// fixed size.
	Stored func(p Ptr, a memory.View) []byte
	// Load decodes into the entry a value that Append wrote with the same formats. It sets the
	// presence bit unless the whole value has expired. ttl is true if the stored value carries
	// times; now is the TTL clock in milliseconds.
	Load func(src []byte, ttl bool, p Ptr, a *memory.Arena, now int64) error
	// Clear frees the arena blocks of the present value and clears the presence bit.
	Clear func(p Ptr, a *memory.Arena)
	// Expire drops the parts that have expired at now, and clears the field if nothing is left. It
	// is nil without a TTL. The entry is writable (see Cursor).
	Expire func(p Ptr, a *memory.Arena, now int64)
	// ExpireAll is nil unless one call of Expire may check only a part of the value. It checks all of it.
	ExpireAll func(p Ptr, a *memory.Arena, now int64)
	// Expired, if not nil, reports whether Expire would change the present value. It writes nothing.
	Expired func(p Ptr, now int64) bool
	// Prune appends to dst the parts of an encoded value that have not expired at now, or nothing
	// if all have. It is nil without a TTL. Any goroutine may call it, so it takes the Hold as an argument.
	// Call it through Expiry.Prune.
	Prune func(dst, value []byte, now int64, hold Hold) ([]byte, error)
	// Patcher encodes the changes of a large map. It is nil for other kinds.
	Patcher Patcher
	// Collection is nil unless the value can be handled in pieces. A backend with a tier then sets Spill.
	Collection *Collection
	Spill      Spill
	// Touch prefetches the arena data that the next access will need: it loads from each cache line
	// and returns the sum, so that a loop over many entries overlaps the cache misses. The field
	// must be present. Touch is nil if the value is stored inline.
	Touch func(p Ptr, v memory.View) byte
	// Block, if not 0, is the size of the field's only arena block, whose handle is at offset
	// BlockAt in the field. The backend may then prefetch the block itself; without a call per
	// entry, more cache misses overlap.
	Block, BlockAt uintptr
	// Span, if not nil, returns what Touch prefetches, without reading the arena. The backend may
	// then call TouchSpans for many entries. frozen is true if p belongs to a snapshot.
	Span func(p Ptr, frozen bool) memory.Span
	// Prefetch, if not nil, starts to load the further blocks that the next access will need. It requires
	// Span, and may read that span. timer is the time of the timer that makes the access, or NoTimer.
	Prefetch func(p Ptr, a *memory.Arena, timer int64)
	// ForTimers is true if records do not access the blocks of the field, so they prefetch nothing.
	ForTimers bool

	// Outside is the number of bytes in the arena that the operator holds for this state outside the entries.
	Outside int

	// Type is the Go type of the values, or nil if the user does not choose it.
	Type reflect.Type
	// Decode converts the result of heap.Store.Peek to a value of the type Result, or to nil if an
	// aggregator has no result. Both are nil if live reads cannot read the state.
	Decode func(pieces [][]byte) (any, error)
	Result reflect.Type
	// PartBytes returns what Decode needs beyond a copy of the stored bytes. It is set with Decode.
	PartBytes func(pieces [][]byte) int
	// Migration names the option that converts the values of a built-in operator. It is empty for the
	// states of a user's function.
	Migration string
}

// NoTimer is the argument of Field.Prefetch for an access by a record.
const NoTimer = math.MinInt64

// Cursor points at the current entry. The backend sets P before each call of user code, and the
// state handles read it. One goroutine owns the cursor.
//
// While P is set, the entry may be written in place: the backend has already saved its page for
// every pending snapshot. This does not apply to arena blocks: see memory.Arena.
type Cursor struct {
	// P is the first byte of the current entry. It is nil if no key is current, and handles then
	// return ErrNoKey.
	P Ptr
	// Arena holds the variable parts of the operator's state.
	Arena *memory.Arena
	// Now is the time of the wall clock in milliseconds, read once per batch if a field has a TTL on that clock.
	Now int64
	// Hold is nil unless expiry is delayed. The operator may replace it between batches.
	Hold Hold
	// Moment may be set with Hold. It returns the time at which a continuous job would at the earliest have made the
	// current access, or math.MinInt64. Hold does not keep a value from an access for which it had already expired.
	Moment func() int64
	// Timers registers timers of the current key; nil if the operator
	// declared none.
	Timers Timers
	// Snapshots points at the number of the store's newest snapshot. It is nil if the store never
	// writes patches, and does not change once a value exists.
	Snapshots *uint32
	// LargeMaps is set by the first map that becomes large, and stays set. Until then the store need
	// not ask a Patcher.
	LargeMaps bool
	// Diverts is true if the operator continues after a failure of user code.
	Diverts bool
	// Upcoming is nil, or returns the memory of the batch's records and the entries of their keys, both from
	// the current record on. A record has size bytes, and there may be fewer entries than records, or none.
	// The results may be used only to prefetch.
	Upcoming func() (records unsafe.Pointer, size uintptr, entries []Ptr)
	// Event must be set before the store is created if a field has EventTime.
	Event EventClock
}

// Domain is a time domain of timers.
type Domain int

// The two time domains.
const (
	EventTime Domain = iota
	ProcessingTime
)

// Timers sets and deletes timers of the current key, in milliseconds.
type Timers interface {
	Set(d Domain, millis int64)
	Delete(d Domain, millis int64)
}

// BitsOffset is the offset of the entry's bits, for code that would be too large to inline with Bits.
const BitsOffset = 4

// Bits returns the address of the entry's bits.
func Bits(p Ptr) *uint32 { return (*uint32)(unsafe.Add(unsafe.Pointer(p), BitsOffset)) }

// Hash returns the address of the entry's hash.
func Hash(p Ptr) *uint32 { return (*uint32)(unsafe.Pointer(p)) }

// Has reports whether the field is present in the entry.
func (f *Field) Has(p Ptr) bool { return *Bits(p)&f.Bit != 0 }

// At returns the address of the field's bytes in the entry.
func (f *Field) At(p Ptr) unsafe.Pointer { return unsafe.Add(unsafe.Pointer(p), f.Off) }

// TouchSpans prefetches the Span of each entry in which the field is present.
func (f *Field) TouchSpans(entries []Ptr, v memory.View) (sum byte) {
	var room [128]memory.Span
	spans := room[:0]
	for _, p := range entries {
		if !f.Has(p) {
			continue
		}
		if spans = append(spans, f.Span(p, v.Frozen())); len(spans) == len(room) {
			sum += v.TouchSpans(spans)
			spans = room[:0]
		}
	}
	return sum + v.TouchSpans(spans)
}

// HeaderSize is the size in bytes of the hash and bits that precede the key.
const HeaderSize = 8

// Plan assigns each field its offset and presence bit and returns the size of an entry, a multiple
// of 8. keySize is the key's inline size in bytes. Plan fails if there are more than MaxFields
// fields.
func Plan(keySize uintptr, fields []*Field) (uintptr, error) {
	if len(fields) > MaxFields {
		return 0, fmt.Errorf("the operator declares %d states; at most %d are allowed", len(fields), MaxFields)
	}
	off := HeaderSize + align8(keySize)
	for i, f := range fields {
		f.Off, f.Bit = off, 1<<i
		off += align8(f.Size)
		if f.Size == 0 { // Snapshots copy entries to the Go heap, where an address must not be past its allocation.
			f.Off = 0
		}
	}
	return off, nil
}

func align8(n uintptr) uintptr { return (n + 7) &^ 7 }
