package state

import (
	"errors"
	"fmt"
	"iter"
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// ErrReadOnly is wrapped by the error of a write to broadcast state outside ProcessBroadcast and
// Initialize.
var ErrReadOnly = errors.New("broadcast state is read-only here; write it in ProcessBroadcast or Initialize")

// Broadcast is a map that is not scoped to a key and has the same contents in all subtasks of a
// function, for example rules, prices or settings. Each subtask keeps its own copy in memory.
//
// It is available to functions with a broadcast input; see stream.KeyedBroadcastProcess. It can be
// read everywhere, but written only in ProcessBroadcast and Initialize. Every subtask sees every
// record of the broadcast stream and must make the same change to the map. A write may depend on
// the record and on the map, but not on the subtask, on keyed state or on the clock. The records of
// one broadcast stream arrive in order. If several subtasks or streams produce them, subtasks may
// see them in different orders.
//
// A snapshot has the copy of every subtask. A process stores large copies only once if they have the
// same entries in the same order, and an incremental checkpoint does not store them again while they
// are unchanged. After a restore with a different parallelism, each subtask has the copy of one old subtask.
//
// Keys are compared by their canonical encoding: all NaN values are one key, and so are -0 and +0.
type Broadcast[K comparable, V any] struct{ m *broadcastMap[K, V] }

// BroadcastIn declares broadcast state. It accepts the options Codec, KeyCodec and Migrate. By
// default, values are encoded as the package comment describes.
func BroadcastIn[K comparable, V any](r *Registry, name string, opts ...Option) Broadcast[K, V] {
	m := &broadcastMap[K, V]{name: name, reg: r.core()}
	m.reg.MarkBroadcast()
	m.reg.DeclareOperatorState(name, m, m.init(collect(opts)))
	return Broadcast[K, V]{m}
}

// Get returns the value of k, and false if there is none. A value that holds
// pointers, slices or maps shares them with the state: it must not be changed.
func (b *Broadcast[K, V]) Get(k K) (v V, ok bool, err error) {
	key, err := b.m.keys.Bytes(k)
	if err != nil {
		return v, false, b.m.failed(err)
	}
	i, ok := b.m.index[string(key)]
	if ok {
		v = b.m.entries[i].val
	}
	return v, ok, nil
}

// Contains reports whether k has a value.
func (b *Broadcast[K, V]) Contains(k K) (bool, error) {
	_, ok, err := b.Get(k)
	return ok, err
}

// Len returns the number of entries.
func (b *Broadcast[K, V]) Len() int { return len(b.m.index) }

// All iterates over the entries in insertion order. The map may be modified during the iteration.
// An entry that is removed before its turn is skipped, and a new entry is not visited.
func (b *Broadcast[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		b.m.walks++
		defer func() {
			b.m.walks--
			b.m.closeGaps()
		}()
		for i, end := b.m.first, len(b.m.entries); i < end; i++ { // the slice may be reallocated, but positions stay the same
			if p := &b.m.entries[i]; p.live && !yield(p.key, p.val) {
				return
			}
		}
	}
}

// Put sets the value of k. It does not copy what v points to.
func (b *Broadcast[K, V]) Put(k K, v V) error {
	if err := b.m.checkWritable(); err != nil {
		return err
	}
	if t := reflect.TypeFor[V](); cell.Nilable(t) && cell.IsNil(t, erased.RefTo(&v)) {
		return b.m.failed(ErrNil)
	}
	key, err := b.m.keys.Bytes(k)
	if err != nil {
		return b.m.failed(err)
	}
	b.m.put(key, k, v)
	return nil
}

// Remove removes k; it is no error if k has no value.
func (b *Broadcast[K, V]) Remove(k K) error {
	if err := b.m.checkWritable(); err != nil {
		return err
	}
	key, err := b.m.keys.Bytes(k)
	if err != nil {
		return b.m.failed(err)
	}
	b.m.remove(key)
	return nil
}

// Clear removes all entries.
func (b *Broadcast[K, V]) Clear() error {
	if err := b.m.checkWritable(); err != nil {
		return err
	}
	if b.m.walks == 0 {
		b.m.reset(0)
		return nil
	}
	clear(b.m.entries)
	clear(b.m.index)
	return nil
}

// broadcastMap is what the copies of a Broadcast handle share.
type broadcastMap[K comparable, V any] struct {
	name       string
	reg        *cell.Registry
	keys       cell.MapKey[K]
	values     cell.Representation
	migrations cell.Migrations
	// index maps encoded keys to positions in entries.
	index map[string]int
	// entries are in the order of their first Put, with gaps.
	entries []broadcastEntry[K, V]
	// All entries before first are gaps.
	first int
	// walks counts the iterations in progress.
	walks int
}

// broadcastEntry is an entry of the map. live is false after its removal.
type broadcastEntry[K comparable, V any] struct {
	key  K
	val  V
	live bool
}

func (m *broadcastMap[K, V]) init(o cell.Options) error {
	var err error
	if m.values, err = m.reg.OperatorRepresentation(anycodec.TypeOf[V](), o); err != nil {
		return err
	}
	m.migrations = o.Migrations
	m.keys, err = cell.NewMapKey[K](o.KeyCodec)
	m.reset(0)
	return err
}

func (m *broadcastMap[K, V]) reset(n int) {
	m.index, m.entries = make(map[string]int, n), make([]broadcastEntry[K, V], 0, n)
	m.first = 0
}

func (m *broadcastMap[K, V]) failed(err error) error {
	return fmt.Errorf("broadcast state %q: %w", m.name, err)
}

// checkWritable returns an error if the map is read-only at present.
func (m *broadcastMap[K, V]) checkWritable() error {
	if !m.reg.AllowsBroadcast() {
		return m.failed(ErrReadOnly)
	}
	return nil
}

func (m *broadcastMap[K, V]) put(key []byte, k K, v V) {
	if i, ok := m.index[string(key)]; ok {
		m.entries[i].val = v
		return
	}
	m.index[string(key)] = len(m.entries)
	m.entries = append(m.entries, broadcastEntry[K, V]{k, v, true})
}

// minGaps is the minimum number of gaps that closeGaps removes.
const minGaps = 32

func (m *broadcastMap[K, V]) remove(key []byte) {
	i, ok := m.index[string(key)]
	if !ok {
		return
	}
	delete(m.index, string(key))
	m.entries[i] = broadcastEntry[K, V]{}
	for m.first < len(m.entries) && !m.entries[m.first].live {
		m.first++
	}
	m.closeGaps()
}

// closeGaps compacts the entries if most are gaps and no iteration is in progress.
func (m *broadcastMap[K, V]) closeGaps() {
	if gaps := len(m.entries) - len(m.index); gaps < minGaps || gaps <= len(m.index) || m.walks > 0 {
		return
	}
	moved := make([]int, len(m.entries))
	live := make([]broadcastEntry[K, V], 0, len(m.index))
	for i, p := range m.entries {
		moved[i] = len(live)
		if p.live {
			live = append(live, p)
		}
	}
	for key, i := range m.index {
		m.index[key] = moved[i]
	}
	m.entries, m.first = live, 0
}

func (m *broadcastMap[K, V]) Describe() snapshot.ListState {
	return snapshot.ListState{Name: m.name, Kind: snapshot.BroadcastMap, Format: m.values.Place.Format, Key: m.keys.Format}
}

// Encode puts all entries into one item.
func (m *broadcastMap[K, V]) Encode() ([][]byte, error) {
	if len(m.index) == 0 {
		return nil, nil
	}
	var all, value []byte
	size := m.values.Place.Format.Size
	for i := range m.entries {
		p := &m.entries[i]
		if !p.live {
			continue
		}
		key, err := m.keys.Bytes(p.key)
		if err != nil {
			return nil, err
		}
		all = snapshot.AppendItem(all, m.keys.Size, key)
		if value, err = m.values.Codec.Append(value[:0], erased.Borrow(erased.RefTo(&p.val))); err != nil {
			return nil, fmt.Errorf("encode the value of key %s: %w", printable.Quoted(p.key), err)
		}
		if size > 0 && len(value) != size {
			return nil, fmt.Errorf("the codec of %s declares a size of %d bytes but wrote %d", m.values.Type, size, len(value))
		}
		all = snapshot.AppendItem(all, size, value)
	}
	return [][]byte{all}, nil
}

func (m *broadcastMap[K, V]) ValueType() reflect.Type { return m.values.Place.Type }

func (m *broadcastMap[K, V]) Check(key, value codec.Format) ([]change.Note, error) {
	if _, err := m.keys.From(key); err != nil {
		return nil, err
	}
	conv, err := m.values.From(value, m.migrations)
	return conv.Notes, err
}

func (m *broadcastMap[K, V]) Decode(stored snapshot.ListState) error {
	keys, err := m.keys.From(stored.Key)
	if err != nil {
		return err
	}
	conv, err := m.values.From(stored.Format, m.migrations)
	if err != nil {
		return err
	}
	m.reset(0)
	for _, data := range stored.Items {
		for len(data) > 0 {
			rest, err := m.decodeEntry(data, keys, conv)
			if err != nil {
				return fmt.Errorf("entry %d: %w", len(m.index)+1, err)
			}
			data = rest
		}
	}
	return nil
}

// decodeEntry decodes the first entry of data and returns the remaining bytes.
func (m *broadcastMap[K, V]) decodeEntry(data []byte, keys, conv cell.Conversion) (rest []byte, err error) {
	stored, data, err := snapshot.Item(data, keys.Size)
	if err == nil && keys.Append != nil {
		stored, err = keys.Append(nil, stored)
	}
	if err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	k, err := m.keys.Decode(stored)
	if err != nil {
		return nil, err
	}
	value, rest, err := snapshot.Item(data, conv.Size)
	if err != nil {
		return nil, fmt.Errorf("value of key %s: %w", printable.Quoted(k), err)
	}
	var v V
	err = m.values.DecodeStored(conv, value, erased.RefTo(&v))
	if err != nil {
		return nil, fmt.Errorf("decode the value of key %s: %w", printable.Quoted(k), err)
	}
	key, err := m.keys.Bytes(k) // the stored bytes may not be canonical
	if err != nil {
		return nil, err
	}
	if _, ok := m.index[string(key)]; ok {
		return nil, fmt.Errorf("duplicate key %s", printable.Quoted(k))
	}
	m.put(key, k, v)
	return rest, nil
}
