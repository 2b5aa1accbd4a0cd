package operator

import (
	"context"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file lets operators of one task keep their states in one store; see heap.Shared. They must have the same type of
// keys, no tier, no timers, and only single values without a TTL. None may receive the output of another, because their
// batches would overlap. Snapshots do not show whether a store was shared.

// sharedStore is the store of several operators. The first that opens creates it.
type sharedStore struct {
	// fields has the declarations of all members, and opened the members that have joined.
	fields []*entry.Field
	opened []*Keyed
	cursor entry.Cursor
	store  *store
	heap   *heap.Shared
}

// Member is an operator that shares its store. The operator calls the methods of Member in place of those of Keyed.
type Member struct {
	keyed  *Keyed
	shared *sharedStore
	heap   *heap.Member
}

// ShareStore returns a Member for each of the operators, none of which may be open. It uses several stores if the states
// exceed the fields of one entry.
func ShareStore(operators []*Keyed) (members []*Member) {
	shared := new(sharedStore)
	for _, k := range operators {
		fields := k.factory.states.fields
		if len(shared.fields)+len(fields) > entry.MaxFields {
			shared = new(sharedStore)
		}
		shared.fields = append(shared.fields, fields...)
		members = append(members, &Member{keyed: k, shared: shared})
	}
	return members
}

// Open is Keyed.Open.
func (m *Member) Open(c *stage.Context) error {
	// Keyed.Open creates a store of the operator's own, which stays empty and is replaced.
	restore := c.Restore
	if restore != nil {
		c.Restore = new(*restore)
		c.Restore.States = nil
	}
	err := m.keyed.Open(c)
	c.Restore = restore
	if err != nil {
		return err
	}
	if err := m.join(c); err != nil {
		return err
	}
	return m.heap.Act(func() error { return m.restore(c) })
}

// join replaces the operator's own store with the shared one.
func (m *Member) join(c *stage.Context) (err error) {
	k, s := m.keyed, m.shared
	if s.store == nil {
		if err := s.create(c, k.keys); err != nil {
			return err
		}
	}
	k.main.Close()
	k.main, k.store = s.store, s.store
	s.opened = append(s.opened, k)
	m.heap, err = s.heap.Join(c.Operator, k.states.fields, &k.Cursor)
	return err
}

func (s *sharedStore) create(c *stage.Context, keys *KeyType) (err error) {
	s.store, err = keys.newStore(heap.Options{
		Operator: c.Operator, Fields: heap.RoomFor(s.fields), Cursor: &s.cursor, MaxParallelism: c.MaxParallelism,
		Range: groupsOf(c), Pool: c.Pool, Incremental: c.Incremental, Dense: true,
	})
	if err != nil {
		return err
	}
	s.heap = s.store.Share()
	s.cursor.Arena.OnFailure(func(err error) {
		for _, k := range s.opened {
			k.abort(err)
		}
	})
	return nil
}

// restore loads the member's keyed state, if the snapshot has any, and schedules its rewrites.
func (m *Member) restore(c *stage.Context) error {
	k, r := m.keyed, c.Restore
	if r == nil || r.Keyed == nil || len(r.States) == 0 {
		return scheduleRewrites(c, k.main)
	}
	if err := k.keys.check(k.states, c.Operator, &r.KeyFormat, r.States); err != nil {
		return err
	}
	var step func() error
	if r.Progress != nil {
		r.Progress.Begin()
		defer r.Progress.End()
		step = r.Progress.Step
	}
	if err := r.Keyed(groupsOf(c), m.heap.Loader(step)); err != nil {
		return err
	}
	finishRestore(k.main, k.keys, r, nil)
	return scheduleRewrites(c, k.main)
}

// Snapshot is Keyed.Snapshot.
func (m *Member) Snapshot() (stage.Part, error) {
	k := m.keyed
	if err := m.heap.Act(k.rewrite); err != nil {
		return stage.Part{}, err
	}
	keyed := memberPart{m.heap.Freeze(), k.keys.format}
	return stage.Part{Keyed: keyed, Unkeyed: snapshot.Unkeyed{MaxEventTime: k.storedMaxEventTime()}}, nil
}

// memberPart is the keyedPart of a Member.
type memberPart struct {
	*heap.MemberFrozen
	key codec.Format
}

func (p memberPart) KeyFormat() codec.Format { return p.key }

// Store implements stage.StoringPart.
func (p memberPart) Store(ctx context.Context, b *stage.Barrier, up *snapshot.Upload, sub *snapshot.Subtask) (stored bool, err error) {
	if p.Chain() == nil || b.Kind == snapshot.Savepoint {
		return false, nil
	}
	sub.Rewritten = p.Rewritten()
	return true, p.Chain().Store(ctx, p, up, sub)
}
