package heap

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// sharedRig is a shared store. Each member has a chainRig for its field, its model and its files, whose own store
// stays empty. All members have the same id and the same name of their state.
type sharedRig struct {
	t       *testing.T
	pool    *memory.Pool
	cur     entry.Cursor
	store   *Store[int64]
	rigs    []*chainRig
	members []*Member
}

func newSharedRig(t *testing.T, members int) *sharedRig {
	s := &sharedRig{t: t, pool: memory.NewPool(0)}
	var fields []*entry.Field
	for range members {
		r := newChainRig(t)
		r.n = newNumber("n")
		s.rigs, fields = append(s.rigs, r), append(fields, r.n.Field)
	}
	var err error
	s.store, err = New[int64](Options{Operator: "op", Fields: RoomFor(fields), Cursor: &s.cur,
		MaxParallelism: chainGroups, Range: whole(chainGroups), Pool: s.pool, Incremental: true, Dense: true})
	if err != nil {
		t.Fatal(err)
	}
	shared := s.store.Core().Share()
	for i := range fields {
		m, err := shared.Join("op", fields[i:i+1], new(entry.Cursor))
		if err != nil {
			t.Fatal(err)
		}
		s.members = append(s.members, m)
	}
	t.Cleanup(func() {
		for range members {
			s.store.Close()
		}
		if n := s.pool.InUse(); n != 0 {
			t.Errorf("%d bytes in use after Close", n)
		}
		s.pool.Close()
	})
	return s
}

// change sets or clears n random keys below limit, for each member in turn. A fifth of the keys are cleared by all.
func (s *sharedRig) change(rng *rand.Rand, n int, limit int64) {
	keys, hashes, deleted := make([]int64, n), make([]uint32, n), make([]bool, n)
	for i := range keys {
		keys[i], deleted[i] = rng.Int64N(limit), rng.IntN(5) == 0
	}
	s.rigs[0].hasher.HashAll(keys, hashes)
	for _, r := range s.rigs {
		s.store.Bind(keys, hashes)
		for i, k := range keys {
			s.store.Seek(i)
			if deleted[i] || rng.IntN(3) == 0 {
				r.n.Clear(s.cur.P, nil)
				delete(r.model, k)
			} else {
				r.model[k] = rng.Int64()
				r.n.set(&s.cur, r.model[k])
			}
		}
		s.store.Release()
	}
}

type memberPart struct {
	*MemberFrozen
	key codec.Format
}

func (p memberPart) KeyFormat() codec.Format { return p.key }

// checkpoint writes the members one after the other, while another goroutine calls meanwhile.
func (s *sharedRig) checkpoint(completes bool, meanwhile func()) []stored {
	all, frozen := make([]stored, len(s.rigs)), make([]*MemberFrozen, len(s.rigs))
	for i, m := range s.members {
		all[i].model, frozen[i] = maps.Clone(s.rigs[i].model), m.Freeze()
	}
	key := s.store.KeyFormat()
	var stage sync.WaitGroup
	defer stage.Wait()
	stage.Go(meanwhile)
	for i, r := range s.rigs {
		if i == len(s.rigs)-1 { // The last member is sure to read after the changes.
			stage.Wait()
		}
		r.id++
		up := r.uploads.Begin(r.id, r.blobs, "job/chk", true)
		if err := frozen[i].Chain().Store(s.t.Context(), memberPart{frozen[i], key}, up, &all[i].sub); err != nil {
			s.t.Fatal(err)
		}
		frozen[i].Release()
		up.Done()
		if completes {
			r.uploads.Complete(r.id)
		}
		for _, name := range all[i].sub.DataFiles() {
			at := slices.IndexFunc(up.Files(), func(f snapshot.File) bool { return f.Name == name })
			all[i].files = append(all[i].files, up.Files()[at])
		}
		all[i].bytes = up.Bytes()
	}
	return all
}

// resume restores a member from a checkpoint in the files of from.
func (s *sharedRig) resume(member int, from *chainRig, checkpoint stored) {
	r, m := s.rigs[member], s.members[member]
	r.blobs, r.id, r.model = from.blobs, from.id, maps.Clone(checkpoint.model)
	r.uploads = snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: 2, Stage: "s"}, checkpoint.files)
	files, err := snapshot.OpenChain(s.t.Context(), r.blobs, "job/chk", checkpoint.files, whole(chainGroups))
	if err != nil {
		s.t.Fatal(err)
	}
	op := &snapshot.Operator{ID: "op", States: m.states}
	if err := m.Act(func() error { return files.LoadRange(s.t.Context(), whole(chainGroups), op, m.Loader(nil)) }); err != nil {
		s.t.Fatal(err)
	}
	m.chain.ResumeFrom(&checkpoint.sub, m.states)
}

// holds restores each member's part of a checkpoint into a store of its own, and compares it with the model.
func (s *sharedRig) holds(all []stored) {
	for i, r := range s.rigs {
		r.holds(all[i])
	}
}

func TestEachMemberStoresItsOwnStateAsOfTheBarrier(t *testing.T) {
	const keys = 3000
	s, rng := newSharedRig(t, 3), rand.New(rand.NewPCG(1, 2))
	s.change(rng, keys/2, keys)
	deltas := 0
	for round := range 20 {
		n := []int{5, 50, 500}[rng.IntN(3)]
		all := s.checkpoint(round%4 != 2, func() { s.change(rng, n, keys) })
		s.holds(all)
		deltas += len(all[0].sub.Deltas)
	}
	if deltas == 0 {
		t.Error("no checkpoint was a delta")
	}
}

func TestMembersResumeTheirChainsBesideANewMember(t *testing.T) {
	const keys = 3000
	before, rng := newSharedRig(t, 2), rand.New(rand.NewPCG(3, 4))
	before.change(rng, keys, keys)
	base := before.checkpoint(true, func() {})

	s := newSharedRig(t, 3)
	s.resume(0, before.rigs[1], base[1])
	s.resume(2, before.rigs[0], base[0])
	s.change(rng, 20, keys)
	all := s.checkpoint(true, func() {})
	s.holds(all)
	for _, resumed := range []stored{all[0], all[2]} {
		if resumed.bytes > base[0].bytes/4 {
			t.Errorf("20 changes take %d bytes, and all state %d", resumed.bytes, base[0].bytes)
		}
	}
}

func TestSharedFieldsLeaveNoGaps(t *testing.T) {
	var fields []*entry.Field
	for _, size := range []uintptr{4, 8, 1, 16, 12, 8} {
		fields = append(fields, &entry.Field{Size: size})
	}
	pool := memory.NewPool(0)
	defer pool.Close()
	store, err := New[int64](Options{Fields: RoomFor(fields), Cursor: new(entry.Cursor), MaxParallelism: 1, Range: whole(1), Pool: pool, Incremental: true})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if _, err := store.Core().Share().Join("op", fields, new(entry.Cursor)); err != nil {
		t.Fatal(err)
	}
	var offsets []uintptr
	for _, f := range fields {
		offsets = append(offsets, f.Off)
	}
	if want := []uintptr{64, 16, 60, 24, 48, 40}; !slices.Equal(offsets, want) || store.core.size != 72 {
		t.Errorf("the offsets are %v in an entry of %d bytes, want %v in 72", offsets, store.core.size, want)
	}
}
