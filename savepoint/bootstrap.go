package savepoint

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// Bootstrap adds a new keyed operator whose state fill writes. Pass the constructor of the job's
// own function as newS, so that state names, types and TTLs match the job. fill selects keys, in
// any order, and writes their state through the handles:
//
//	err := savepoint.Bootstrap(w, "dedupe", newDedupe, func(keys *savepoint.Keys[string], d *dedupe) error {
//		for _, id := range known {
//			keys.Select(id)
//			if err := d.seen.Set(true); err != nil {
//				return err
//			}
//		}
//		return nil
//	})
//
// Timers are also set through their handles. The operator is written with one subtask, which
// receives all operator state; the job redistributes the elements when it restores. fill runs
// during Write, and the operator's whole state is held in memory. Bootstrap returns an error if the
// operator id is empty or already in use. A time to live counts from the time of Write, also in event time.
func Bootstrap[K comparable, S any](w *Writer, operator string, newS func(*state.Registry) S, fill func(keys *Keys[K], handles S) error) error {
	d, err := declareNew(w, operator, newS)
	if err != nil {
		return err
	}
	key, err := heap.KeyFormat[K]()
	if err != nil {
		return fmt.Errorf("operator %q: %w", operator, err)
	}
	if err := keygroup.Check(1, w.max); err != nil {
		return fmt.Errorf("operator %q: %w", operator, err)
	}
	p := w.add(operator)
	p.listMembers(slices.Concat(d.reg.Fields(), d.reg.ListFields()))
	p.op.KeyFormat, p.op.MaxParallelism = &key, w.max
	all := keygroup.Range{First: 0, Last: w.max - 1}
	p.write = func(_ context.Context, p *plannedOperator, sub *snapshot.Subtask, fw *snapshot.FileWriter) error {
		return withPool(func(pool *memory.Pool) error {
			st, err := bind[K](d, all, w.max, pool, w.millis, nil)
			if err != nil {
				return err
			}
			defer st.store.Close()
			if err := fill(&st.Keys, st.handles); err != nil {
				return err
			}
			st.store.Release()
			if sub.Lists, err = st.reg.SnapshotLists(); err != nil {
				return err
			}
			p.op.States = st.states()
			encode, release := st.freeze()
			defer release()
			for g := range w.max {
				if err := writeGroup(fw, g, p.op.ID, key, encode); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return nil
}

func (w *Writer) millis() int64 { return w.now().UnixMilli() }

// declareNew checks that the operator id is unused and declares the operator's states.
func declareNew[S any](w *Writer, operator string, newS func(*state.Registry) S) (*declared[S], error) {
	if operator == "" {
		return nil, fmt.Errorf("an operator needs an id")
	}
	if _, err := w.find(operator); err == nil {
		return nil, fmt.Errorf("operator %q already exists: change it with Edit, or Drop it first", operator)
	}
	return declare(operator, newS)
}

func (w *Writer) add(operator string) *plannedOperator {
	p := &plannedOperator{dropped: map[string]bool{}}
	p.op = snapshot.Operator{ID: operator, Kind: "process", Parallelism: 1, Subtasks: []snapshot.Subtask{{}}}
	w.ops = append(w.ops, p)
	return p
}

func writeGroup(fw *snapshot.FileWriter, g int, operator string, key codec.Format, encode func(int, heap.GroupWriter) error) error {
	if err := fw.BeginGroup(g); err != nil {
		return err
	}
	if err := encode(g, fw.Operator(operator, key)); err != nil {
		return err
	}
	return fw.EndGroup()
}

// BootstrapUnkeyed is like Bootstrap for an operator that has only operator (non-keyed) state,
// which fill writes.
func BootstrapUnkeyed[S any](w *Writer, operator string, newS func(*state.Registry) S, fill func(handles S) error) error {
	d, err := declareNew(w, operator, newS)
	if err != nil {
		return err
	}
	p := w.add(operator)
	p.listMembers(d.reg.ListFields())
	p.unkeyed = func(sub snapshot.Subtask) ([]snapshot.ListState, error) {
		return d.unkeyed(sub, func(_ int, handles S) error { return fill(handles) })
	}
	return nil
}

// Edit changes the keyed state of an operator. It calls fn for each stored key, with the handles
// set to that key. If keys are given, it calls fn only for those keys, whether or not they have
// state. Clearing a state deletes the entry. States that newS does not declare are copied
// unchanged. If a declared type lacks a stored field, Write drops the field in all keys, and logs a
// warning to slog.Default.
//
// fn runs during Write, with one key group in memory at a time. TTL access times are set to the
// time of the snapshot, or with state.InEventTime to its watermark. An operator can be edited only once.
func Edit[K comparable, S any](w *Writer, operator string, newS func(*state.Registry) S, fn func(key K, handles S) error, keys ...K) error {
	p, err := w.find(operator)
	if err != nil {
		return err
	}
	if p.write != nil {
		return fmt.Errorf("operator %q has already been bootstrapped or edited", operator)
	}
	d, err := declare(operator, newS, p.op.States...)
	if err != nil {
		return err
	}
	if _, err := declaredStates[K](d, &p.op); err != nil {
		return err
	}
	if p.op.KeyFormat == nil {
		return fmt.Errorf("operator %q has no keyed state: use EditUnkeyed, or Drop it and Bootstrap it again", operator)
	}
	hasher, err := keygroup.NewHasher[K]()
	if err != nil {
		return fmt.Errorf("operator %q: %w", operator, err)
	}
	var byGroup map[int][]K
	if len(keys) > 0 {
		byGroup = map[int][]K{}
		for _, k := range keys {
			g := keygroup.Group(hasher.Hash(k), p.op.MaxParallelism)
			byGroup[g] = append(byGroup[g], k)
		}
	}
	e := &editor[K, S]{w: w, d: d, fn: fn, only: byGroup}
	p.write = e.write
	p.noteConversions(d.reg)
	p.listMembers(d.reg.Fields())
	return nil
}

// EditUnkeyed changes the operator (non-keyed) state of an operator. It calls fn for each subtask
// during Write. States that newS does not declare are copied unchanged.
func EditUnkeyed[S any](w *Writer, operator string, newS func(*state.Registry) S, fn func(subtask int, handles S) error) error {
	p, err := w.find(operator)
	if err != nil {
		return err
	}
	if p.unkeyed != nil || p.stored == "" {
		return fmt.Errorf("operator %q has already been bootstrapped or edited", operator)
	}
	d, err := declare(operator, newS)
	if err != nil {
		return err
	}
	p.unkeyed = func(sub snapshot.Subtask) ([]snapshot.ListState, error) { return d.unkeyed(sub, fn) }
	p.noteConversions(d.reg)
	p.listMembers(d.reg.ListFields())
	return nil
}

// editor rewrites the keyed state of an operator.
type editor[K comparable, S any] struct {
	w  *Writer
	d  *declared[S]
	fn func(K, S) error
	// only lists the keys to visit, by key group. If it is nil, all keys are visited.
	only map[int][]K
}

// write implements keyedWriter: each key group is restored, changed and written.
func (e *editor[K, S]) write(ctx context.Context, p *plannedOperator, sub *snapshot.Subtask, fw *snapshot.FileWriter) error {
	op, err := e.w.storedOperator(p)
	if err != nil {
		return err
	}
	claimed, err := declaredStates[K](e.d, &p.op)
	if err != nil {
		return err
	}
	locations, err := e.w.from.subtaskLocations(ctx, op, sub)
	if err != nil {
		return err
	}
	slices.SortFunc(locations, func(a, b groupLocation) int { return a.group - b.group })
	return withPool(func(pool *memory.Pool) error {
		for _, at := range locations {
			if err := e.group(ctx, p, op, at, claimed, pool, fw); err != nil {
				return fmt.Errorf("key group %d: %w", at.group, err)
			}
		}
		return nil
	})
}

func (e *editor[K, S]) group(ctx context.Context, p *plannedOperator, op *snapshot.Operator, at groupLocation, claimed map[string]bool, pool *memory.Pool, fw *snapshot.FileWriter) error {
	st, err := bind[K](e.d, keygroup.Range{First: at.group, Last: at.group}, op.MaxParallelism, pool, e.w.from.clock(), op.Subtasks)
	if err != nil {
		return err
	}
	defer st.store.Close()
	st.cur.Hold = op.Downtimes()
	if err := fw.BeginGroup(at.group); err != nil {
		return err
	}
	out := fw.Operator(p.op.ID, *op.KeyFormat)
	err = st.restore(ctx, at, op, claimed, func(s snapshot.State, count int, data []byte) error {
		if p.dropped[s.Name] {
			return nil
		}
		return out.Section(s, count, data)
	})
	if err != nil {
		return err
	}
	if only := e.only[at.group]; e.only == nil || len(only) > 0 {
		if err := st.visit(at.group, only, e.fn); err != nil {
			return err
		}
	}
	encode, release := st.freeze()
	defer release()
	if err := encode(at.group, dropFilter{out, p.dropped}); err != nil {
		return err
	}
	p.listStates(st.states())
	return fw.EndGroup()
}

// dropFilter writes only the sections of states that are not dropped.
type dropFilter struct {
	heap.GroupWriter
	dropped map[string]bool
}

func (k dropFilter) Section(st snapshot.State, count int, data []byte) error {
	if k.dropped[st.Name] {
		return nil
	}
	return k.GroupWriter.Section(st, count, data)
}

// listStates adds the declared states that are not dropped to the operator's metadata, replacing
// stored states of the same name.
func (p *plannedOperator) listStates(states []snapshot.State) {
	for _, s := range states {
		if p.dropped[s.Name] {
			continue
		}
		i := slices.IndexFunc(p.op.States, func(o snapshot.State) bool { return o.Name == s.Name })
		if i < 0 {
			p.op.States = append(p.op.States, s)
		} else {
			p.op.States[i] = s
		}
	}
}
