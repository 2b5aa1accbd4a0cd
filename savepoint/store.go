package savepoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// Keys selects the key on which the handles of keyed state operate.
type Keys[K comparable] struct {
	store  *heap.Store[K]
	hasher keygroup.Hasher[K]
	one    [1]K
	hash   [1]uint32
}

// Select makes key the current key for all handles of keyed state. A key for which no state is
// written is not stored.
func (k *Keys[K]) Select(key K) {
	k.one[0], k.hash[0] = key, k.hasher.Hash(key)
	k.store.Bind(k.one[:], k.hash[:])
	k.store.Seek(0)
}

// declared holds a function's constructor and the states that it declares.
type declared[S any] struct {
	operator string
	reg      *cell.Registry
	newS     func(*state.Registry) S
}

// declare runs the constructor once to collect its state declarations. stored describes the keyed states
// that the snapshot m holds.
func declare[S any](operator string, newS func(*state.Registry) S, stored ...snapshot.State) (*declared[S], error) {
	if newS == nil {
		return nil, fmt.Errorf("operator %q: the constructor is nil", operator)
	}
	d := &declared[S]{operator, cell.NewRegistry(operator), newS}
	d.reg.SetStored(stored...)
	newS((*state.Registry)(d.reg))
	return d, d.reg.Err()
}

// store holds some key groups of an operator's state in the heap backend, as a running job does.
type store[K comparable, S any] struct {
	Keys[K]
	reg *cell.Registry
	cur entry.Cursor
	// handles is the result of the constructor.
	handles S
}

// bind returns an empty store for a range of key groups. The stored subtasks, if any, supply its event time.
func bind[K comparable, S any](d *declared[S], groups keygroup.Range, max int, pool *memory.Pool, now func() int64, stored []snapshot.Subtask) (*store[K, S], error) {
	s := &store[K, S]{}
	s.cur.Event.Stop(snapshot.ExpiredUntil(stored), snapshot.LastWrite(stored, now()))
	s.reg = d.reg.Bind(&s.cur)
	s.handles = d.newS((*state.Registry)(s.reg))
	err := s.reg.Err()
	if err != nil {
		return nil, err
	}
	if s.hasher, err = keygroup.NewHasher[K](); err != nil {
		return nil, fmt.Errorf("operator %q: %w", d.operator, err)
	}
	fields := slices.Clone(s.reg.Fields())
	for _, t := range s.reg.TimerDomains() {
		fields = append(fields, heap.NewTimerField(t))
	}
	s.reg.BindGroups(groups, max)
	s.reg.AllowBroadcast(true)
	s.store, err = heap.New[K](heap.Options{
		Operator: d.operator, Fields: fields, Cursor: &s.cur, MaxParallelism: max, Range: groups, Pool: pool, Clock: now,
	})
	return s, err
}

// declaredStates returns the names of the stored states of op that d declares. It fails if the key
// type or a declared state is incompatible with the stored format.
func declaredStates[K comparable, S any](d *declared[S], op *snapshot.Operator) (map[string]bool, error) {
	key, err := heap.KeyFormat[K]()
	if err != nil {
		return nil, fmt.Errorf("operator %q: %w", op.ID, err)
	}
	if op.KeyFormat != nil && !keygroup.CompatibleKeys(*op.KeyFormat, key) {
		return nil, fmt.Errorf("operator %q: %w: its keys are stored as %s, not as %s", op.ID, state.ErrIncompatible, op.KeyFormat.Describe(), key.Describe())
	}
	var mine []snapshot.State
	names := map[string]bool{}
	for _, st := range op.States {
		if d.reg.Declares(st.Name) {
			mine, names[st.Name] = append(mine, st), true
		}
	}
	return names, d.reg.Check(mine)
}

// restore loads the declared states of a key group. If others is not nil, it is called for every
// other section.
func (s *store[K, S]) restore(ctx context.Context, p groupLocation, op *snapshot.Operator, claimed map[string]bool, others func(snapshot.State, int, []byte) error) error {
	r, err := p.read(ctx, op.ID)
	if err != nil {
		return err
	}
	for {
		h, data, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		switch {
		case err != nil:
		case !claimed[h.State.Name]:
			if others != nil {
				err = others(h.State, h.Count, data)
			}
		case h.State.Kind == snapshot.RawKind:
			err = s.reg.RestoreRaw(p.group, h.State, data)
		default:
			err = s.store.RestoreSection(p.group, h.State, h.Count, data)
		}
		if err != nil {
			return fmt.Errorf("key group %d: %w", p.group, err)
		}
	}
}

// freeze captures the current state. encode writes one key group of it, and release frees it.
func (s *store[K, S]) freeze() (encode func(group int, w heap.GroupWriter) error, release func()) {
	frozen, raws := s.store.Freeze(), s.reg.FreezeRaw()
	return func(g int, w heap.GroupWriter) error {
		if err := frozen.EncodeGroup(g, w); err != nil {
			return err
		}
		for _, r := range raws {
			if b := r.Group(g); len(b) > 0 {
				if err := w.Section(r.State, 1, b); err != nil {
					return err
				}
			}
		}
		return nil
	}, frozen.Release
}

// states describes the keyed states of the store.
func (s *store[K, S]) states() []snapshot.State {
	return append(slices.Clone(s.store.States()), s.reg.RawStates()...)
}

// Each calls fn for each key of an operator that has any of the declared states, with the handles
// set to that key. newS is the constructor of the job's function, or a constructor that declares
// some of its states.
//
// Each holds one key group in memory at a time. TTLs are evaluated at the time of the snapshot, or
// with state.InEventTime at its watermark.
// Changes that fn makes are discarded. If fn returns an error, Each stops and returns it, wrapped.
func Each[K comparable, S any](ctx context.Context, s *Snapshot, operator string, newS func(*state.Registry) S, fn func(key K, handles S) error) error {
	op, err := s.operator(operator)
	if err != nil {
		return err
	}
	d, err := declare(operator, newS, op.States...)
	if err != nil {
		return err
	}
	claimed, err := declaredStates[K](d, op)
	if err != nil {
		return err
	}
	locations, err := s.locations(ctx, op)
	if err != nil {
		return err
	}
	return withPool(func(pool *memory.Pool) error {
		for _, p := range locations {
			groups := keygroup.Range{First: p.group, Last: p.group}
			st, err := bind[K](d, groups, op.MaxParallelism, pool, s.clock(), op.Subtasks)
			if err != nil {
				return err
			}
			st.cur.Hold = op.Downtimes()
			if err = st.restore(ctx, p, op, claimed, nil); err == nil {
				err = st.visit(p.group, nil, fn)
			}
			st.store.Close()
			if err != nil {
				return fmt.Errorf("operator %q: %w", operator, err)
			}
		}
		return nil
	})
}

// clock returns a clock that is fixed at the completion time of the snapshot.
func (s *Snapshot) clock() func() int64 {
	at := s.meta.Completed
	return func() int64 { return at }
}

// visit calls fn for the keys in only, or for all keys of the group if only is nil.
func (s *store[K, S]) visit(group int, only []K, fn func(K, S) error) error {
	keys := only
	if keys == nil {
		keys, _ = s.store.Keys(group)
	}
	for _, k := range keys {
		s.Select(k)
		if err := fn(k, s.handles); err != nil {
			return fmt.Errorf("key %s: %w", printable.Value(k), err)
		}
	}
	s.store.Release()
	return nil
}

// withPool runs fn with a memory pool for state, and closes the pool. It returns the error of fn,
// or else the error of closing.
func withPool(fn func(*memory.Pool) error) (err error) {
	pool := memory.NewPool(0)
	defer func() {
		cerr := pool.Close()
		if err == nil {
			err = cerr
		}
	}()
	return fn(pool)
}

// EachUnkeyed calls fn for each subtask of an operator, with the handles of that subtask's operator
// state: lists, union lists, broadcast state and raw parts. Changes that fn makes are discarded.
func EachUnkeyed[S any](s *Snapshot, operator string, newS func(*state.Registry) S, fn func(subtask int, handles S) error) error {
	op, err := s.operator(operator)
	if err != nil {
		return err
	}
	d, err := declare(operator, newS)
	if err != nil {
		return err
	}
	for _, sub := range op.Subtasks {
		_, err := d.unkeyed(sub, fn)
		if err != nil {
			return fmt.Errorf("operator %q, subtask %d: %w", operator, sub.Index, err)
		}
	}
	return nil
}

// unkeyed restores the operator state of a subtask, calls fn and returns the resulting state,
// including the states that are not declared.
func (d *declared[S]) unkeyed(sub snapshot.Subtask, fn func(int, S) error) ([]snapshot.ListState, error) {
	reg := d.reg.Bind(new(entry.Cursor))
	handles := d.newS((*state.Registry)(reg))
	if err := reg.Err(); err != nil {
		return nil, err
	}
	reg.AllowBroadcast(true)
	var mine, others []snapshot.ListState
	for _, l := range sub.Lists {
		if d.reg.Declares(l.Name) {
			mine = append(mine, l)
		} else {
			others = append(others, l)
		}
	}
	if err := reg.RestoreLists(mine); err != nil {
		return nil, err
	}
	if err := fn(sub.Index, handles); err != nil {
		return nil, err
	}
	lists, err := reg.SnapshotLists()
	return append(others, lists...), err
}

// noteConversions records the effects of reading the stored states with the declarations of an edit.
func (p *plannedOperator) noteConversions(r *cell.Registry) {
	p.notes = append(p.notes, operator.RestoreNotes(r, &p.op)...)
}

// listMembers stores the members of the JSON states among fields, so that a restore notices changed types.
func (p *plannedOperator) listMembers(fields []*entry.Field) {
	members := map[string][]string{}
	maps.Copy(members, p.op.JSONMembers) // The source snapshot shares that map.
	for _, f := range fields {
		if paths := schema.JSONMembers(f.Format.ID, f.Type); paths != nil {
			members[f.Name] = paths
		}
	}
	p.op.JSONMembers = members
}
