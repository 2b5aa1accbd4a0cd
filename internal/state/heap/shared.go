package heap

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Operators of one stage that have the same keys can share a store, so that they pay only once for the key, the header
// and the free positions of an entry. Each such member has its own fields in the entries. Its snapshots hold only those
// fields, and are the same as from a store of its own (shared_snapshot.go, shared_restore.go).
//
// A shared store has no tier. The fields of its members are single values without a TTL. The order of calls is:
//
//  1. New with the result of RoomFor as the fields, and then Share.
//  2. For each member: Join, and its restore. The store is not used otherwise until all have joined.
//  3. The batches of the members, which must not overlap.
//  4. At a barrier, Member.Freeze for each member, with no batch between these calls.
//  5. Close, once for each member.

// Shared is a store with the fields of several operators.
type Shared struct {
	core    *core
	members []*Member
	// front and back bound the bytes of an entry that no field has taken yet.
	front, back uintptr
	// newest is the snapshot of the last barrier, or nil.
	newest *sharedFrozen
}

// Member is the part of a shared store that belongs to one operator.
type Member struct {
	shared   *Shared
	operator string
	fields   []*entry.Field
	states   []snapshot.State
	// chain and rewrites take the place of those of the core during Act.
	chain    *Chain
	rewrites rewriteSchedule
	// frozen is the number of the member's last snapshot.
	frozen uint32
	// keep and mergeFrom are what the member's chain needs of those of the deltaTracker.
	keep, mergeFrom atomic.Uint32
}

// RoomFor returns Options.Fields for a store whose members have these fields together. There must be at most
// entry.MaxFields of them.
func RoomFor(fields []*entry.Field) []*entry.Field {
	room := new(entry.Field)
	for _, f := range fields {
		room.Size += packedSize(f)
	}
	return []*entry.Field{room}
}

// packedSize returns the bytes of a field in a shared entry. A value whose size is no multiple of 8 needs no more than
// an alignment of 4.
func packedSize(f *entry.Field) uintptr { return (f.Size + 3) &^ 3 }

// Share prepares a new store for its members.
func (c *core) Share() *Shared {
	room := c.fields[0]
	c.declared, c.fields, c.states = nil, nil, nil
	c.closeUsage()
	c.openUsage()
	return &Shared{core: c, front: room.Off, back: room.Off + room.Size}
}

// Join adds an operator, and assigns the offsets of its fields. Its state handles read cursor.
func (s *Shared) Join(operator string, fields []*entry.Field, cursor *entry.Cursor) (*Member, error) {
	c := s.core
	if len(s.members) > 0 { // New has counted the first member.
		c.holders.Add(1)
	}
	m := &Member{shared: s, operator: operator, fields: fields, states: Layout(fields)}
	s.members = append(s.members, m)
	if c.delta.on {
		m.chain = new(Chain)
		m.keep.Store(firstSnapshot)
	}
	for _, f := range fields {
		s.place(f)
		s.addAccount(operator, f)
	}
	cursor.Arena = c.arena
	return m, c.registerFields(fields)
}

// place assigns the offset and the presence bit of a field. The fields that need an alignment of 8 fill the room from the
// front and the others from the back, so no order leaves a gap.
func (s *Shared) place(f *entry.Field) {
	c := s.core
	if size := packedSize(f); size%8 == 0 {
		f.Off = s.front
		s.front += size
	} else {
		s.back -= size
		f.Off = s.back
	}
	f.Bit = 1 << len(c.fields)
	c.fields = append(c.fields, f)
}

// addAccount accounts for the last field. The keys count for the operator that has created the store.
func (s *Shared) addAccount(operator string, f *entry.Field) {
	c, u := s.core, &s.core.usage
	account := c.pool.OpenAccount(operator, fmt.Sprintf("operator %q state %q", operator, f.Name))
	u.accounts = slices.Insert(u.accounts, len(c.fields)-1, account)
	u.shares = append(u.shares, 0)
	u.sampled, u.next = false, usageMinBytes
}

// Act calls f, during which the store's methods for the chain and for rewrites apply to the member.
func (m *Member) Act(f func() error) error {
	c := m.shared.core
	c.chain, c.rewrites = m.chain, m.rewrites
	err := f()
	m.rewrites = c.rewrites
	return err
}
