package savepoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Entry is one value of a state. Each list element, map entry, timer and window slice is a separate
// Entry.
//
// Key, MapKey and Value have the types that codec.Untyped documents, or are Undecoded. The Value of
// a timer is a time.Time.
type Entry struct {
	// Group is the key group. It is set for keyed state.
	Group int
	// Subtask is the index of the subtask that owns the entry. It is set for operator state.
	Subtask int
	Key     any
	// Index is the position in a list.
	Index int
	// MapKey is the key within a map, or in broadcast state.
	MapKey any
	// Start and End are the bounds of a slice, the time range that overlapping windows share.
	Start, End time.Time
	Value      any
	// Accessed is the time of the last access. It is set for state with a TTL.
	Accessed time.Time
}

// Undecoded is a value whose format has no decoder, or whose bytes are invalid in its format.
type Undecoded struct {
	Format codec.Format `json:"format"`
	Bytes  []byte       `json:"bytes"`
	// Err is the decoding error. It is empty if the format has no decoder; see WithDecoder.
	Err string `json:"error,omitempty"`
}

// decoder returns a function that decodes values of format f. On failure the function returns an
// Undecoded.
func (s *Snapshot) decoder(f codec.Format) func([]byte) any {
	d := s.decoders[f.ID]
	if d == nil {
		d, _ = codec.Untyped(f)
	}
	if d == nil {
		return func(src []byte) any { return Undecoded{Format: f, Bytes: slices.Clone(src)} }
	}
	return func(src []byte) any {
		v, err := d(src)
		if err != nil {
			return Undecoded{f, slices.Clone(src), err.Error()}
		}
		return v
	}
}

// Entries iterates over one state of an operator. Keyed state is ordered by key group, key hash and
// encoded key. Operator state is ordered by subtask; broadcast state is read from the first subtask
// only.
//
// A full data file is streamed one chunk at a time, and only the list or map of one key is held in
// memory whole. Deltas and backend files are read one key group at a time. The iteration ends after
// an error, which wraps ErrUnknown if the operator or the state does not exist.
func (s *Snapshot) Entries(ctx context.Context, operator, state string) iter.Seq2[Entry, error] {
	return s.entries(ctx, operator, state, func(*snapshot.Operator) (*keyFilter, error) { return nil, nil })
}

// EntriesOf is like Entries for a single key, which is given as text (see codec.ParseText). It
// reads only the key group of that key.
func (s *Snapshot) EntriesOf(ctx context.Context, operator, state, key string) iter.Seq2[Entry, error] {
	return s.entries(ctx, operator, state, func(op *snapshot.Operator) (*keyFilter, error) {
		if op.KeyFormat == nil {
			return nil, fmt.Errorf("operator %q has no keyed state", operator)
		}
		encoded, err := codec.ParseText(*op.KeyFormat, key)
		if err != nil {
			return nil, fmt.Errorf("operator %q, key %s: %w", operator, printable.Value(key), err)
		}
		if err := keygroup.Check(1, op.MaxParallelism); err != nil {
			return nil, fmt.Errorf("operator %q: %w", operator, err)
		}
		return &keyFilter{keygroup.Group(keygroup.HashEncoded(encoded), op.MaxParallelism), encoded}, nil
	})
}

// keyFilter selects a single key.
type keyFilter struct {
	group int
	key   []byte
}

func (s *Snapshot) entries(ctx context.Context, operator, state string, only func(*snapshot.Operator) (*keyFilter, error)) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		op, st, err := s.state(operator, state)
		var key *keyFilter
		if err == nil {
			key, err = only(op)
		}
		if err == nil && key != nil && !st.Keyed() {
			err = fmt.Errorf("state %q of operator %q is not keyed: its kind is %s", state, operator, st.Kind)
		}
		switch {
		case err != nil:
			yield(Entry{}, err)
		case st.Keyed():
			s.keyedEntries(ctx, op, state, key, yield)
		default:
			s.listEntries(op, st, yield)
		}
	}
}

// state finds a state by name.
func (s *Snapshot) state(operator, state string) (*snapshot.Operator, *State, error) {
	op, err := s.operator(operator)
	if err != nil {
		return nil, nil, err
	}
	var names []string
	for _, st := range statesOf(op) {
		if st.Name == state {
			return op, &st, nil
		}
		names = append(names, st.Name)
	}
	return nil, nil, fmt.Errorf("%w: state %q of operator %q; there are %s", ErrUnknown, state, operator, quoted(names))
}

func (s *Snapshot) keyedEntries(ctx context.Context, op *snapshot.Operator, state string, only *keyFilter, yield func(Entry, error) bool) {
	var d *entryDecoder
	for raw, err := range s.rawEntries(ctx, op, state, only) {
		if err != nil {
			yield(Entry{}, err)
			return
		}
		if d == nil {
			d = s.newEntryDecoder(op, raw.state)
		}
		if more, err := d.decode(raw, yield); err != nil {
			yield(Entry{}, fmt.Errorf("operator %q, state %q, key group %d, key %s: %w", op.ID, state, raw.group, printable.Value(d.key(raw.key)), err))
			return
		} else if !more {
			return
		}
	}
}

// rawEntry is an encoded entry of a keyed state. It is valid until the next entry is read.
type rawEntry struct {
	group      int
	state      snapshot.State
	key, value []byte
}

// rawEntries iterates over the entries of a keyed state. If only is not nil, it yields only the
// entry of that key.
func (s *Snapshot) rawEntries(ctx context.Context, op *snapshot.Operator, state string, only *keyFilter) iter.Seq2[rawEntry, error] {
	return func(yield func(rawEntry, error) bool) {
		locations, err := s.locations(ctx, op)
		if err != nil {
			yield(rawEntry{}, err)
			return
		}
		e := entryScan{op: op, state: state, only: only, yield: yield}
		for _, p := range locations {
			if only != nil && only.group != p.group {
				continue
			}
			if more, err := e.group(ctx, p); err != nil {
				yield(rawEntry{}, err)
				return
			} else if !more {
				return
			}
		}
	}
}

// entryScan reads the entries of a state.
type entryScan struct {
	op    *snapshot.Operator
	state string
	only  *keyFilter
	key   []byte
	yield func(rawEntry, error) bool
}

// group yields the entries of a key group. more is false if yield stopped the iteration.
func (e *entryScan) group(ctx context.Context, p groupLocation) (more bool, err error) {
	sc, err := p.scan(ctx, e.op.ID)
	if err != nil {
		return false, err
	}
	defer sc.Close()
	for {
		h, err := sc.Next()
		if errors.Is(err, io.EOF) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
		if h.State.Name != e.state {
			continue
		}
		for _, st := range e.op.States {
			if st.Name == e.state {
				h.State.ItemSize = st.ItemSize
			}
		}
		if more, err := e.section(sc, p.group, h); err != nil || !more {
			return more, err
		}
	}
}

func (e *entryScan) section(sc *snapshot.Scanner, group int, h snapshot.SectionHeader) (more bool, err error) {
	if h.State.Kind == snapshot.RawKind {
		value, err := sc.Item(sc.Left())
		if errors.Is(err, io.EOF) {
			return true, nil
		}
		return err == nil && e.yield(rawEntry{group, h.State, nil, value}, nil), err
	}
	for {
		key, err := sc.Item(h.KeyFormat.Size)
		if errors.Is(err, io.EOF) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
		e.key = append(e.key[:0], key...)
		value, err := sc.Item(h.State.Format.Size)
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("%w: a key without a value", snapshot.ErrMalformed)
		}
		if err != nil {
			return false, err
		}
		if e.only != nil && string(e.key) != string(e.only.key) {
			continue
		}
		if !e.yield(rawEntry{group, h.State, e.key, value}, nil) || e.only != nil {
			return e.only != nil, nil
		}
	}
}

// listEntries yields the entries of an operator state.
func (s *Snapshot) listEntries(op *snapshot.Operator, st *State, yield func(Entry, error) bool) {
	value := s.decoder(st.Format)
	for _, sub := range op.Subtasks {
		for _, l := range sub.Lists {
			if l.Name != st.Name {
				continue
			}
			if l.Kind == snapshot.BroadcastMap {
				s.broadcastEntries(sub.Index, op.ID, l, yield)
				return
			}
			for i, item := range l.Items {
				if !yield(Entry{Subtask: sub.Index, Index: i, Value: value(item)}, nil) {
					return
				}
			}
		}
	}
}

func (s *Snapshot) broadcastEntries(subtask int, operator string, l snapshot.ListState, yield func(Entry, error) bool) {
	keys, values := s.decoder(l.Key), s.decoder(l.Format)
	for _, data := range l.Items {
		for len(data) > 0 {
			k, rest, err := snapshot.Item(data, l.Key.Size)
			var v []byte
			if err == nil {
				v, rest, err = snapshot.Item(rest, l.Format.Size)
			}
			if err != nil {
				yield(Entry{}, fmt.Errorf("operator %q, broadcast state %q: %w", operator, l.Name, err))
				return
			}
			data = rest
			if !yield(Entry{Subtask: subtask, MapKey: keys(k), Value: values(v)}, nil) {
				return
			}
		}
	}
}
