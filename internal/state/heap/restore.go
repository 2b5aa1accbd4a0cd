package heap

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// keyDecoder is the part of a restore that depends on the key's type.
type keyDecoder interface {
	// decodeKey decodes a stored key and returns its hash.
	decodeKey(stored []byte) (hash uint32, err error)
	// decodedKey returns the key of the last call of decodeKey, for error messages.
	decodedKey() any
	// bindDecodedKey makes that key the only key of the batch.
	bindDecodedKey()
}

func (s *Store[K]) decodeKey(stored []byte) (hash uint32, err error) {
	if s.decoded, err = s.encoding.Decode(stored); err != nil {
		return 0, err
	}
	return s.hasher.Hash(s.decoded), nil
}

func (s *Store[K]) decodedKey() any { return s.decoded }

func (s *Store[K]) bindDecodedKey() {
	s.one[0] = s.decoded
	s.encode(s.one[:])
}

// RestoreSection loads one section of a key group that the store owns: count entries in data, as a
// GroupWriter received them. Sections may come in any order. The state is looked up by name and must
// have the stored kind; values in another format are converted. A store with a tier refuses sections,
// because a row needs all states of its key at once; see RestoreValue. After an error the store is unusable.
func (c *core) RestoreSection(group int, st snapshot.State, count int, data []byte) error {
	c.Release()
	if err := c.restoreSection(group, st, count, data); err != nil {
		return fmt.Errorf("restore state %q of operator %q, key group %d: %w", st.Name, c.operator, group, err)
	}
	c.resampleUsage()
	return nil
}

func (c *core) restoreSection(group int, st snapshot.State, count int, data []byte) error {
	if !c.groups.Contains(group) {
		return fmt.Errorf("the subtask owns groups %v only", c.groups)
	}
	f, conv, err := c.fieldFor(st)
	if err != nil {
		return err
	}
	if c.cache != nil {
		return errors.New("a store with a tier takes values, not sections")
	}
	// Every key and value takes at least one byte, which bounds the untrusted count.
	if count < 0 || count > len(data)/(max(c.keyBytes, 1)+max(st.Format.Size, 1)) {
		return fmt.Errorf("invalid count: %d entries in %d bytes", count, len(data))
	}
	c.reserve(group-c.groups.First, count)
	c.readTime()
	for n := range count {
		rest, err := c.restoreEntry(group, f, conv, data)
		if err != nil {
			return fmt.Errorf("entry %d of %d: %w", n+1, count, err)
		}
		data = rest
	}
	if len(data) > 0 {
		return fmt.Errorf("%d trailing bytes after the last of %d entries", len(data), count)
	}
	return nil
}

// reserve sizes an empty table for a number of keys, so that it does not grow in steps. It leaves a table that has
// keys alone, because the later sections of a key group mostly repeat them.
func (c *core) reserve(g, keys int) {
	if t := &c.tables[g]; t.used == 0 && uint32(keys) > t.limit {
		c.grow(g, uint32(keys))
	}
}

// fieldFor returns the field of a stored state and the converter of its values.
func (c *core) fieldFor(st snapshot.State) (*entry.Field, *converter, error) {
	i := c.fieldNamed(st.Name)
	if i < 0 {
		return nil, nil, errors.New("the operator declares no such state")
	}
	conv, err := c.converterOf(c.fields[i], st)
	return c.fields[i], conv, err
}

func (c *core) fieldNamed(name string) int {
	for i, f := range c.fields {
		if f.Name == name {
			return i
		}
	}
	return -1
}

// restoreEntry loads the first entry of data and returns what follows it.
func (c *core) restoreEntry(group int, f *entry.Field, conv *converter, data []byte) ([]byte, error) {
	encodedKey, data, err := snapshot.Item(data, c.keyBytes)
	if err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	value, data, err := snapshot.Item(data, conv.of.Format.Size)
	if err != nil {
		return nil, fmt.Errorf("value: %w", err)
	}
	hash, err := c.decoder.decodeKey(encodedKey)
	if err != nil {
		return nil, err
	}
	if g := keygroup.Group(hash, c.max); g != group {
		return nil, fmt.Errorf("key %v belongs to group %d", printable.Quoted(c.decoder.decodedKey()), g)
	}
	c.decoder.bindDecodedKey()
	p := c.find(c.table(hash), hash, 0)
	if p == nil {
		p, _ = c.insert(hash, 0)
	} else { // An earlier section had the key, and a snapshot may have begun since.
		c.preserveEntry(p)
	}
	if f.Has(p) {
		return nil, fmt.Errorf("key %v occurs twice", printable.Quoted(c.decoder.decodedKey()))
	}
	if value, err = conv.value(value); err == nil {
		err = f.Load(value, conv.of.TTL, p, c.arena, c.cur.Now)
	}
	if err != nil {
		return nil, fmt.Errorf("key %v: %w", printable.Quoted(c.decoder.decodedKey()), err)
	}
	// Timers are found through the wheel of their domain, which a snapshot does not store.
	if d, ok := domainOf(f.Kind); ok && f.Has(p) {
		c.index(&c.domains[d], p)
	}
	c.keepRestored(p)
	return data, nil
}

// keepRestored marks a restored entry as unchanged, or removes it if all its state has expired.
func (c *core) keepRestored(p entry.Ptr) {
	if *entry.Bits(p)&entry.Present == 0 {
		// Remove it now: a table that grows moves its entries.
		c.empties = append(c.empties, c.locationOf(p))
		c.removeEmpties()
	} else if c.delta.on {
		c.setMeta(p, restoredMeta)
		c.markExpired(p)
	}
}
