package heap

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keylog"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// GroupWriter receives the sections of a key group: one section for each state that has a value for
// some key. data holds count entries ordered by (hash, encoded key). Each entry is the key and then
// the value, as snapshot.AppendItem writes them. data is valid only during the call.
type GroupWriter interface {
	Section(st snapshot.State, count int, data []byte) error
}

// scratch holds an encoder's buffers.
type scratch struct {
	// entries holds sorted copies of the key group's entries.
	entries []uint64
	wrapped []uint64
	// index maps a position to the number of its saved entry plus one, for the first indexed of them.
	index          []uint32
	indexed        uint32
	data           []byte
	value          []byte
	live           []byte
	pieces, merged snapshot.PieceWriter
	// sections is RowReader.buffers.
	sections [][]byte
	// sink keeps the compiler from optimizing the loads of prefetch away.
	sink    byte
	removed []Key
	logged  keylog.Sorted
}

// EncodeGroup writes the state of key group g, which must be in Groups. Each key group can be
// encoded only once.
func (f *Frozen) EncodeGroup(g int, w GroupWriter) error {
	if err := f.encodeGroup(g, w); err != nil {
		return fmt.Errorf("snapshot of operator %q, key group %d: %w", f.core.operator, g, err)
	}
	return nil
}

func (f *Frozen) encodeGroup(g int, w GroupWriter) error {
	p, err := f.begin(g)
	switch {
	case err != nil:
		return err
	case f.flush != nil:
		return f.encodeFromTier(g, w)
	case f.byTime != nil:
		if err := f.byTime.BeginGroup(g, f.view); err != nil {
			return err
		}
	}
	f.collectSorted(p)
	f.collectLogged(g, noSnapshot)
	return f.sections(noSnapshot, w)
}

// collectSorted copies all entries of a table to the scratch buffer, in the order of their keys.
func (f *Frozen) collectSorted(p *capture) {
	f.scratch.entries = f.scratch.entries[:0]
	if p.array != nil {
		f.collect(p, noSnapshot)
		f.order(p)
	}
}

// begin validates g and returns its capture. A snapshot that is flushed to the tier is not read
// from captures, so begin returns nil for it.
func (f *Frozen) begin(g int) (*capture, error) {
	switch {
	case f.released.Load():
		return nil, errors.New("the snapshot has already been released")
	case !f.core.groups.Contains(g):
		return nil, fmt.Errorf("the subtask owns only key groups %v", f.core.groups)
	case f.flush != nil:
		return nil, nil
	}
	p := &f.captures[g-f.core.groups.First]
	// Once a page is read, the stage changes it without saving anything, so it cannot be read again.
	if p.read.Load() != 0 {
		return nil, errors.New("the key group has already been encoded")
	}
	if f.scratch == nil {
		f.scratch = newScratch()
	}
	return p, nil
}

// sections writes the values of the collected entries. Unless since is noSnapshot, it writes large maps as
// patches against that snapshot where it can.
func (f *Frozen) sections(since uint32, w GroupWriter) error {
	for i, field := range f.core.declared {
		patched := since != noSnapshot && f.largeMaps && field.Patcher != nil
		err := f.section(field, f.core.states[i], patched, since, w)
		if err == nil && patched {
			err = f.patches(field, f.core.states[i], since, w)
		}
		if err != nil {
			return fmt.Errorf("state %q: %w", field.Name, err)
		}
	}
	return nil
}

// scratches is shared by all stores, so that a store holds no buffers between its snapshots.
var scratches sync.Pool

func newScratch() *scratch {
	if s, ok := scratches.Get().(*scratch); ok {
		return s
	}
	return &scratch{value: []byte{}} // An empty value must not be nil, which means that it has expired.
}

// collect copies the entries of a table to the scratch buffer, page by page. Entries that wrapped
// around the end of the table are at its start but have the highest hashes, so they are appended
// last. Unless since is noSnapshot, only the entries that have changed since that snapshot are copied.
func (f *Frozen) collect(p *capture, since uint32) {
	s, a := f.scratch, p.array
	s.entries = s.entries[:0]
	s.wrapped = s.wrapped[:0]
	s.indexed = 0
	if p.used == 0 {
		// Nothing needs to be read, so the stage need not save anything either.
		p.read.Store(uint32(len(a.pages)))
		return
	}
	if since == noSnapshot {
		s.entries = slices.Grow(s.entries, int(p.used)*int(f.core.size/8))
	}
	for page := range uint32(len(a.pages)) {
		if a.pages[page].Load()>>1 < since {
			p.read.Store(page + 1) // the page has not been written since
			continue
		}
		a.lock(page)
		// The stage may be writing to the taken positions right now, so not even their bits are read.
		saved := p.savedOf(page)
		f.collectPage(p, page, f.core.usedAmong(a, page, a.allPositions()&^saved.taken), saved.copied, since)
		p.read.Store(page + 1)
		a.unlock(page)
	}
	s.entries = append(s.entries, s.wrapped...)
}

// usedAmong returns those of some positions of a page that hold an entry. It has no branch that depends on
// them, because that could not be predicted.
func (c *core) usedAmong(a *array, page uint32, positions uint64) (used uint64) {
	for base := c.pageAt(a, page); positions != 0; positions &= positions - 1 {
		used |= positions & -positions & -uint64(*entry.Bits(c.firstEntry(base, positions))/entry.Used)
	}
	return used
}

// collectPage appends entries of a locked page to the scratch buffer: those at the positions inTable, and the
// saved entries of the positions copied.
func (f *Frozen) collectPage(p *capture, page uint32, inTable, copied uint64, since uint32) {
	c, s := f.core, f.scratch
	var saved *savedEntries
	if copied != 0 {
		saved = f.findSaved(p, page, copied)
	}
	base := c.pageAt(p.array, page)
	words := int(c.size / 8)
	n := len(s.entries)
	entries := slices.Grow(s.entries, bits.OnesCount64(inTable|copied)*words)
	for left := inTable | copied; left != 0; left &= left - 1 {
		e, pos := c.firstEntry(base, left), page<<pageShift+uint32(bits.TrailingZeros64(left))
		if copied&left&-left != 0 {
			e = saved.entry(s.index[pos]-1, c.size)
		}
		if since != noSnapshot && !c.entryChangedSince(e, since) {
			continue
		}
		from := unsafe.Slice((*uint64)(unsafe.Pointer(e)), words)
		// Left at the start, such an entry would make the insertion sort move all others.
		if p.hasWrapped(e, pos) {
			s.wrapped = append(s.wrapped, from...)
			continue
		}
		to := entries[n : n+words]
		for k, v := range from { //nolint:staticcheck // a few words: the loop beats a call of copy
			to[k] = v
		}
		n += words
	}
	s.entries = entries[:n]
}

// hasWrapped reports whether probing took the entry at pos from the end of the table around to its
// start.
func (p *capture) hasWrapped(e entry.Ptr, pos uint32) bool {
	return *entry.Bits(e)&entry.Displaced == 0 && homeAmong(*entry.Hash(e), p.array.size) > pos
}

// order sorts the collected entries by hash and key. Unless some are displaced they are nearly
// sorted, so it uses insertion sort.
func (f *Frozen) order(p *capture) {
	if p.displaced > 0 {
		f.sort(len(f.scratch.entries) / int(f.core.size/8))
		return
	}
	s, words := f.scratch, int(f.core.size/8)
	for i := words; i < len(s.entries); i += words {
		e := entry.Ptr(unsafe.Pointer(&s.entries[i]))
		if *entry.Hash(entry.Ptr(unsafe.Pointer(&s.entries[i-words]))) < *entry.Hash(e) {
			continue // already in order, the common case
		}
		j := i
		for j > 0 && f.compare(e, entry.Ptr(unsafe.Pointer(&s.entries[j-words]))) < 0 {
			j -= words
		}
		if j < i {
			s.wrapped = append(s.wrapped[:0], s.entries[i:i+words]...)
			copy(s.entries[j+words:i+words], s.entries[j:i])
			copy(s.entries[j:], s.wrapped)
		}
	}
}

// sort sorts n entries that may be in any order.
func (f *Frozen) sort(n int) {
	s, words := f.scratch, int(f.core.size/8)
	order := make([]int, n)
	for i := range order {
		order[i] = i * words
	}
	slices.SortFunc(order, func(a, b int) int {
		return f.compare(entry.Ptr(unsafe.Pointer(&s.entries[a])), entry.Ptr(unsafe.Pointer(&s.entries[b])))
	})
	s.wrapped = s.wrapped[:0]
	for _, at := range order {
		s.wrapped = append(s.wrapped, s.entries[at:at+words]...)
	}
	s.entries, s.wrapped = s.wrapped, s.entries
}

// compare orders entries by hash, then encoded key.
func (f *Frozen) compare(a, b entry.Ptr) int {
	if x, y := *entry.Hash(a), *entry.Hash(b); x != y {
		return cmp.Compare(x, y)
	}
	return bytes.Compare(f.core.encodedKey(a, f.view), f.core.encodedKey(b, f.view))
}

// section writes the values of one field. If patched is true, it omits the values whose changes
// since a snapshot can be written as patches.
func (f *Frozen) section(field *entry.Field, st snapshot.State, patched bool, since uint32, w GroupWriter) (err error) {
	// The loop below is the fast path, which builds the section in one buffer. It cannot merge state by time, and it
	// starts again in buildSection as soon as the section or a value turns out to be large.
	if f.partByTime(field).Keys != nil {
		return f.buildSection(field, st, false, noSnapshot, f.core.BufferBytes(), w)
	}
	s := f.scratch
	words := int(f.core.size / 8)
	count := 0
	data, size := s.data[:0], field.Format.Size
	touched, limit := []*entry.Field{field}, f.core.BufferBytes()
	width := 0 // The bytes that the length of the previous value took. The next value is probably similar.
	for i := 0; i < len(s.entries); i += words {
		if field.Touch != nil && i%(prefetchEntries*words) == 0 {
			f.prefetch(touched, i)
		}
		e := entry.Ptr(unsafe.Pointer(&s.entries[i]))
		if !field.Has(e) {
			continue
		}
		if patched && field.CanPatch(e, f.view, since) {
			continue // patches writes it
		}
		isLargeCollection := field.Collection != nil && field.Exceeds(e, f.view, min(snapshot.LargeValue, limit))
		if len(data) > limit || isLargeCollection {
			s.data = data
			return f.buildSection(field, st, patched, since, 0, w)
		}
		if field.Stored != nil {
			// The arena holds the value in its encoding.
			value := field.Stored(e, f.view)
			if len(value) > snapshot.LargeValue {
				s.data = data
				return f.buildSection(field, st, patched, since, 0, w)
			}
			count++
			data = snapshot.AppendItem(f.appendKey(data, e), size, value)
			continue
		}
		if field.Prune == nil {
			// Nothing can have expired, so the value is encoded straight into the section, after a gap for its length.
			count++
			data = f.appendKey(data, e)
			before := len(data)
			if data, err = field.Append(slices.Grow(data, width)[:before+width], e, f.view); err != nil {
				return err
			}
			if size <= 0 {
				data, width = snapshot.SetItemLength(data, before, width)
			} else if err := checkSize(field, len(data)-before); err != nil {
				return err
			}
			continue
		}
		// A value with a TTL goes through a buffer, because its key is omitted if all of it has expired.
		value, err := f.value(field, e)
		if err != nil {
			return err
		}
		if value != nil {
			count++
			data = snapshot.AppendItem(f.appendKey(data, e), size, value)
		}
	}
	s.data = data
	if count == 0 {
		return nil
	}
	return w.Section(st, count, data)
}

// buildSection is section in bounded memory, and with the keys of the state by time. If the section has more than
// limit bytes, it encodes each value twice.
func (f *Frozen) buildSection(field *entry.Field, st snapshot.State, patched bool, since uint32, limit int, w GroupWriter) error {
	s := f.scratch
	b := sectionBuilder{state: st, keyBytes: f.core.keyBytes, limit: limit, largeValue: snapshot.PieceBytes, data: s.data[:0]}
	defer func() { s.data = b.data }()
	part := f.partByTime(field)
	var left Entries
	// addBefore adds the values of the entries before a key, or of all if key is nil. It returns the key's own entry if
	// that has a value.
	addBefore := func(key *Key) (own entry.Ptr, err error) {
		for !left.Empty() && err == nil {
			order := -1
			if key != nil {
				order = left.Key().Compare(*key)
			}
			if order > 0 {
				break
			}
			switch e := left.Pop(); {
			case !field.Has(e):
			case patched && field.CanPatch(e, f.view, since): // patches writes it
			case order == 0:
				return e, nil
			default:
				err = f.addEntry(&b, field, e)
			}
		}
		return nil, err
	}
	addKey := func(key Key) error {
		own, err := addBefore(&key)
		if err != nil {
			return err
		}
		return f.addKeyByTime(&b, field, part, key.Encoded, own)
	}
	pass := func() error {
		left = Entries{f, s.entries}
		if part.Keys != nil {
			if err := part.Keys(addKey); err != nil {
				return err
			}
		}
		_, err := addBefore(nil)
		return err
	}
	if err := pass(); err != nil {
		return err
	}
	return b.finish(w, pass)
}

// addEntry adds the value of an entry to a section, unless it has expired.
func (f *Frozen) addEntry(b *sectionBuilder, field *entry.Field, e entry.Ptr) error {
	key := f.core.encodedKey(e, f.view)
	if field.Exceeds(e, f.view, b.largeValue) {
		return b.addPieces(key, f.piecesOf(field, e))
	}
	value, err := f.value(field, e)
	if value == nil {
		return err
	}
	return b.add(key, value)
}

// piecesOf returns the unexpired elements of a collection.
func (f *Frozen) piecesOf(field *entry.Field, e entry.Ptr) Pieces {
	return func(emit func([]byte) error) error {
		w := &f.scratch.pieces
		w.Reset(func(piece []byte) error {
			live, err := f.prune(field, piece)
			if live == nil {
				return err
			}
			return emit(live)
		})
		field.Collection.Write(w, e, f.view)
		return w.Flush()
	}
}

// prefetchEntries is how many entries are prefetched at a time.
const prefetchEntries = 128

// prefetch loads the arena blocks of fields for the collected entries that start at word from, so
// that their cache misses overlap.
func (f *Frozen) prefetch(fields []*entry.Field, from int) {
	s, words := f.scratch, int(f.core.size/8)
	entries := make([]entry.Ptr, 0, prefetchEntries)
	for i := from; i < min(from+prefetchEntries*words, len(s.entries)); i += words {
		entries = append(entries, entry.Ptr(unsafe.Pointer(&s.entries[i])))
	}
	for _, field := range fields {
		s.sink += touchField(field, entries, f.view)
	}
}

// value encodes the unexpired part of a value, or returns nil if all of it has expired. The result
// is valid until the next call.
func (f *Frozen) value(field *entry.Field, e entry.Ptr) (value []byte, err error) {
	if field.Stored != nil {
		value = field.Stored(e, f.view)
		if len(value) > snapshot.LargeValue {
			return value, nil // A copy would double the memory that the value takes.
		}
	}
	s := f.scratch
	if s.value, err = field.Append(s.value[:0], e, f.view); err != nil {
		return nil, err
	}
	if err := checkSize(field, len(s.value)); err != nil {
		return nil, err
	}
	return f.prune(field, s.value)
}

func checkSize(f *entry.Field, n int) error {
	if f.Format.Size > 0 && n != f.Format.Size {
		return fmt.Errorf("a value of format %s took %d bytes instead of %d", f.Format.ID, n, f.Format.Size)
	}
	return nil
}

// prune returns the part of an encoded value that had not expired at the barrier, or nil if there
// is none. The result is valid until the next call.
func (f *Frozen) prune(field *entry.Field, value []byte) (live []byte, err error) {
	if field.Prune == nil {
		return value, nil
	}
	s := f.scratch
	if s.live, err = f.expiry.Prune(field, s.live[:0], value); err != nil || len(s.live) == 0 {
		return nil, err
	}
	return s.live, nil
}

func (f *Frozen) appendKey(data []byte, e entry.Ptr) []byte {
	c := f.core
	if c.keyLayout == keyWord && c.keyBytes == 8 {
		return append(data, (*[8]byte)(keyAt(e))[:]...)
	}
	return snapshot.AppendItem(data, c.keyBytes, c.encodedKey(e, f.view))
}
