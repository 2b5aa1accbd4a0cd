package lsm

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/state/ordered"
)

const (
	// Writers wait while more than sharedSublevels files overlap in level 0, but for at most maxStall at a time,
	// because a compaction may take long.
	sharedSublevels = 5
	maxStall        = time.Second
	// parkedCost is the memory that a store with a parked database takes outside its share: its buffers, and the
	// partly used chunk of its arena.
	parkedCost = 64 << 10
)

// sharedDatabase has a copy of the rows of all parked databases, and serves their reads. No snapshot stores its files.
type sharedDatabase struct {
	tier *Tier
	// room guards tier.awaitRoom.
	room sync.Mutex
	// users counts the tiers that use the database, and spaces those that ever have. Disk.sharing guards both.
	users  int
	spaces uint32
}

// keySpace precedes all keys of a tier in the shared database. It is nil for a tier's own database.
type keySpace []byte

// key returns a key as the database has it. The result is valid until the next use of buf.
func (s keySpace) key(buf *[]byte, key []byte) []byte {
	if s == nil {
		return key
	}
	*buf = append(append((*buf)[:0], s...), key...)
	return *buf
}

// bounds returns the bounds of a range as the database has them. A nil end means no bound.
func (s keySpace) bounds(first, end []byte) (lower, upper []byte) {
	switch {
	case s == nil:
		return first, end
	case end == nil:
		return slices.Concat(s, first), ordered.PrefixEnd(s)
	}
	return slices.Concat(s, first), slices.Concat(s, end)
}

// joinShared gives the tier an empty key space in the shared database. A database that has failed gets no
// further users, so the restart of a region begins with a working one.
func (t *Tier) joinShared() error {
	d := t.disk
	d.sharing.Lock()
	defer d.sharing.Unlock()
	isOpen := d.shared != nil && d.shared.users > 0 // Its last user closes it.
	if !isOpen || d.shared.tier.health.err() != nil {
		tier, err := d.openTier("shared", d.newDir("shared"), forAll)
		if err != nil {
			return err
		}
		tier.purgeRegularly()
		d.shared = &sharedDatabase{tier: tier}
	}
	s := d.shared
	s.users++
	s.spaces++
	d.budget.Withhold(parkedCost)
	t.db = s.tier.db
	t.space = binary.BigEndian.AppendUint32(nil, s.spaces)
	t.parked = &parked{shared: s, journal: journal{fs: d.fs, path: t.dir + "-journal"}}
	return nil
}

// retain adds a user to a database that has one.
func (s *sharedDatabase) retain() {
	s.tier.disk.sharing.Lock()
	defer s.tier.disk.sharing.Unlock()
	s.users++
}

// release removes a user. The last user closes the database.
func (s *sharedDatabase) release() {
	s.tier.disk.sharing.Lock()
	defer s.tier.disk.sharing.Unlock()
	s.users--
	if s.users == 0 {
		s.tier.Close()
	}
}

// leaveShared undoes joinShared.
func (t *Tier) leaveShared() error {
	p := t.parked
	defer p.shared.release()
	t.disk.budget.Withhold(-parkedCost)
	first, end := t.space.bounds(nil, nil)
	err := errors.Join(t.db.DeleteRange(first, end, pebble.NoSync), p.journal.reset(), p.dropLinks())
	t.db = nil
	t.space = nil
	t.parked = nil
	return err
}

// commit applies a batch and closes it.
func (s *sharedDatabase) commit(b *pebble.Batch) error {
	s.room.Lock()
	err := s.tier.awaitRoom(b.Len())
	s.room.Unlock()
	if err == nil {
		err = b.Commit(pebble.NoSync)
	}
	return errors.Join(err, b.Close())
}

// awaitCompactions lets the compactions of the shared database catch up. They compete with hundreds of subtasks for
// the processors, and each overlapping file costs every read time and memory.
func (t *Tier) awaitCompactions() {
	limit := time.NewTimer(maxStall)
	defer limit.Stop()
	for t.db.Metrics().Levels[0].Sublevels > sharedSublevels {
		select {
		case <-t.health.compactions:
		case <-t.health.ended:
			return
		case <-limit.C:
			return
		}
	}
}
