package heap

import (
	"bytes"
	"errors"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file restores a key group value by value, in key order; see snapshot.Loader. If the store has a tier
// and the key group does not fit in memory, each key passes through a scratch entry into a bulk load.

// groupLoad is the key group that is being restored.
type groupLoad struct {
	group int
	// rows and scratch are nil if the keys go into the table.
	rows    Changes
	scratch []uint64
	// diverter, if not nil, is offered each key.
	diverter Diverter
	// states holds the states that have had a value.
	states []loadedState
	// bytes is the size of the rows so far.
	bytes int
	// p is the entry of the current key, or nil. loaded has the bits of its fields so far, of which last
	// is the newest.
	p      entry.Ptr
	key    []byte
	loaded uint32
	last   *entry.Field
}

func (l *groupLoad) currentKey() Key { return Key{Hash: *entry.Hash(l.p), Encoded: l.key} }

// loadedState is a stored state with the result of fieldFor, which costs more than restoring a small value.
type loadedState struct {
	stored *snapshot.State
	field  *entry.Field
	conv   *converter
}

// TakesPieces implements snapshot.Loader.
func (c *core) TakesPieces(state string) bool {
	i := c.fieldNamed(state)
	return i >= 0 && c.fields[i].Collection != nil
}

// BeginGroup implements snapshot.Loader.
func (c *core) BeginGroup(group, keys int, size int64) error {
	c.Release()
	if !c.groups.Contains(group) {
		return fmt.Errorf("the subtask owns groups %v only", c.groups)
	}
	g := group - c.groups.First
	hasRecords := c.logs != nil && c.logs.groups[g].Len() > 0
	if c.tables[g].used > 0 || hasRecords { // beginKey inserts without a search.
		return errGroupTwice
	}
	c.load = groupLoad{group: group}
	c.readTime()
	if c.cache != nil {
		return c.cache.beginGroup(g, keys, size)
	}
	c.reserve(g, keys)
	return nil
}

var errGroupTwice = errors.New("the key group occurs twice")

// RestoreValue implements snapshot.Loader. After an error the store is unusable.
func (c *core) RestoreValue(st *snapshot.State, key, value []byte) error {
	s, err := c.loadedStateOf(st)
	if err == nil {
		err = c.restoreValue(s.field, s.conv, key, value)
	}
	if err != nil {
		return fmt.Errorf("restore state %q of operator %q: %w", st.Name, c.operator, err)
	}
	return nil
}

// loadedStateOf finds a state by its pointer, which is the same for all its values in a key group.
func (c *core) loadedStateOf(st *snapshot.State) (*loadedState, error) {
	l := &c.load
	for i := range l.states {
		if l.states[i].stored == st {
			return &l.states[i], nil
		}
	}
	f, conv, err := c.fieldFor(*st)
	if err != nil {
		return nil, err
	}
	l.states = append(l.states, loadedState{st, f, conv})
	return &l.states[len(l.states)-1], nil
}

// restoreValue adds a value, or its next piece, to the entry of a key.
func (c *core) restoreValue(f *entry.Field, conv *converter, key, value []byte) (err error) {
	l := &c.load
	if l.p == nil || !bytes.Equal(key, l.key) {
		if err := c.beginKey(key); err != nil {
			return err
		}
	}
	isNextPiece := f == l.last && f.Collection != nil
	if !isNextPiece && l.loaded&f.Bit != 0 {
		return fmt.Errorf("key %v occurs twice", printable.Quoted(c.decoder.decodedKey()))
	}
	l.loaded |= f.Bit
	l.last = f
	load := f.Load
	if isNextPiece {
		load = f.Collection.Extend
	}
	if value, err = conv.value(value); err == nil {
		err = load(value, conv.of.TTL, l.p, c.arena, c.cur.Now)
	}
	switch {
	case err != nil:
		return fmt.Errorf("key %v: %w", printable.Quoted(c.decoder.decodedKey()), err)
	case f.Spilled(l.p) > 0: // Otherwise the pieces of a spilled collection would accumulate in memory.
		f.Spill.Flush(l.p)
	default: // The collection may spill before its next piece arrives.
		f.Grown(l.p)
	}
	return nil
}

// beginKey ends the current key and creates the entry of the next key.
func (c *core) beginKey(key []byte) error {
	l := &c.load
	hash, err := c.decoder.decodeKey(key)
	if err != nil {
		return err
	}
	if g := keygroup.Group(hash, c.max); g != l.group {
		return fmt.Errorf("key %v belongs to group %d", printable.Quoted(c.decoder.decodedKey()), g)
	}
	// Ascending keys are distinct, so the table needs no search. A bulk load requires that order too.
	if l.p != nil && hash <= *entry.Hash(l.p) && (Key{Hash: hash, Encoded: key}).Compare(l.currentKey()) < 0 {
		return fmt.Errorf("key %v occurs twice or is out of order", printable.Quoted(c.decoder.decodedKey()))
	}
	if err := c.endKey(); err != nil {
		return err
	}
	l.key = append(l.key[:0], key...)
	l.loaded = 0
	l.last = nil
	c.decoder.bindDecodedKey()
	if l.rows == nil {
		l.p, _ = c.insert(hash, 0)
	} else { // The fields encode a row only from an entry, but this one never enters a table.
		clear(l.scratch)
		l.p = entry.Ptr(unsafe.Pointer(unsafe.SliceData(l.scratch)))
		*entry.Hash(l.p) = hash
		*entry.Bits(l.p) = entry.Used
		c.storeKey(l.p, 0)
	}
	if c.cache != nil { // insert does this only while deltas are tracked.
		c.markNew(l.p)
	}
	return nil
}

// endKey completes the entry of the current key, if there is one.
func (c *core) endKey() error {
	p := c.load.p
	c.load.p = nil
	if p == nil {
		return nil
	}
	if c.load.diverter != nil {
		if err := c.offer(p); err != nil {
			return err
		}
	}
	// The timers of a key that goes to the tier are indexed too, so that they load it when they are due.
	for i := range c.domains {
		if d := &c.domains[i]; d.field != nil && d.field.Has(p) {
			c.index(d, p)
		}
	}
	if c.load.rows != nil {
		return c.cache.putRestored(p)
	}
	c.keepRestored(p)
	if c.cache != nil {
		c.cache.endRestoredKey()
	}
	return nil
}

// EndGroup implements snapshot.Loader.
func (c *core) EndGroup() error {
	if err := c.endKey(); err != nil {
		return err
	}
	if c.logs != nil {
		if err := c.moveToLog(c.load.group - c.groups.First); err != nil {
			return err
		}
	}
	rows := c.load.rows
	c.load = groupLoad{} // trim maintains the tier only while no bulk load is open.
	if rows != nil {
		if err := rows.Commit(); err != nil {
			return c.cache.tierError(err)
		}
	}
	c.resampleUsage()
	if c.cache != nil {
		c.cache.trim(evictionPass{})
	}
	return nil
}
