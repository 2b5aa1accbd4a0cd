package heap

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
)

const loggedLifetime = 100

// timedValue is a value of a logged store with the time of its write.
type timedValue struct {
	at    int64
	value string
}

// holdMarked keeps the values that begin with an exclamation mark.
type holdMarked struct{}

func (holdMarked) Keeps(_, _, _ int64, value []byte) bool {
	return strings.HasPrefix(string(value), "!")
}

// loggedRig is a store with logs and its model, through several runs.
type loggedRig struct {
	*testing.T
	now     int64
	pool    *memory.Pool
	store   *Store[string]
	hasher  keygroup.Hasher[string]
	blobs   *mem.Blobs
	uploads *snapshot.Uploads
	id      int64
	model   map[string]timedValue
}

func newLoggedRig(t *testing.T) *loggedRig {
	r := &loggedRig{T: t, pool: memory.NewPool(0), blobs: mem.New(), model: map[string]timedValue{}}
	var err error
	r.hasher, err = keygroup.NewHasher[string]()
	expect.NoError(t, err)
	r.open(nil)
	t.Cleanup(func() {
		r.close()
		r.pool.Close()
	})
	return r
}

func (r *loggedRig) open(restored []snapshot.File) {
	cur := &entry.Cursor{Hold: holdMarked{}}
	options := cell.Collect([]state.Option{state.TTL(loggedLifetime * time.Millisecond)})
	seen := cell.NewSingle(new(cell.Registry).Bind(cur), "seen", entry.Value, anycodec.TypeOf[[]byte](), options)
	var err error
	r.store, err = New[string](Options{
		Operator: "op", Fields: []*entry.Field{seen.Field}, Cursor: cur, MaxParallelism: chainGroups, Range: whole(chainGroups),
		Pool: r.pool, Incremental: true, Logged: true, Clock: func() int64 { return r.now },
	})
	expect.NoError(r.T, err)
	r.uploads = snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: r.id + 1, Stage: "s"}, restored)
}

func (r *loggedRig) close() {
	r.store.Close()
	if n := r.pool.InUse(); n != 0 {
		r.Errorf("%d bytes in use after Close", n)
	}
}

func (r *loggedRig) live(key string) (timedValue, bool) {
	v, ok := r.model[key]
	return v, ok && (v.at > r.now-loggedLifetime || strings.HasPrefix(v.value, "!"))
}

// revise compares the keys with the model, and writes the results of next that are not empty.
func (r *loggedRig) revise(keys []string, next func(exists bool) string) {
	r.Helper()
	hashes := make([]uint32, len(keys))
	r.hasher.HashAll(keys, hashes)
	expect.NoError(r.T, r.store.Core().TrimLogs(len(keys), math.MaxInt64))
	expect.NoError(r.T, r.store.Revise(keys, hashes, func(i int, value []byte, exists bool) ([]byte, bool) {
		if want, ok := r.live(keys[i]); exists != ok || ok && string(value) != want.value {
			r.Fatalf("key %.20s has %q and %t, want %v and %t", keys[i], value, exists, want, ok)
		}
		written := next(exists)
		if written != "" {
			r.model[keys[i]] = timedValue{r.now, written}
		}
		return []byte(written), written != ""
	}))
}

// add writes n keys that have never occurred.
func (r *loggedRig) add(n int, value string) {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprintf("%036d", len(r.model)+i)
	}
	r.revise(keys, func(bool) string { return value })
}

// checkpoint calls meanwhile between the barrier and the encoding.
func (r *loggedRig) checkpoint(meanwhile func()) (s stored) {
	f := r.store.Freeze()
	defer f.Release()
	meanwhile()
	r.id++
	up := r.uploads.Begin(r.id, r.blobs, "job/chk", true)
	expect.NoError(r.T, r.store.Chain().Store(r.Context(), numberPart{f, r.store.KeyFormat(), r.store.States()}, up, &s.sub))
	up.Done()
	r.uploads.Complete(r.id)
	for _, name := range s.sub.DataFiles() {
		s.files = append(s.files, up.Files()[slices.IndexFunc(up.Files(), func(f snapshot.File) bool { return f.Name == name })])
	}
	s.bytes = up.Bytes()
	return s
}

func (r *loggedRig) restart(s stored) {
	r.close()
	r.open(s.files)
	c, err := snapshot.OpenChain(r.Context(), r.blobs, "job/chk", s.files, whole(chainGroups))
	expect.NoError(r.T, err)
	op := &snapshot.Operator{ID: "op", States: r.store.States()}
	expect.NoError(r.T, c.LoadRange(r.Context(), whole(chainGroups), op, r.store.Loader()))
	r.store.Chain().ResumeFrom(&s.sub, op.States)
}

// wantPeeks compares a live read of each key with the model.
func (r *loggedRig) wantPeeks() {
	for key := range r.model {
		var want [][]byte
		if v, ok := r.live(key); ok {
			want = [][]byte{append(binary.LittleEndian.AppendUint64(nil, uint64(v.at)), v.value...)}
		}
		got, err := r.store.Peek(key, r.hasher.Hash(key), 0, func(int) error { return nil })
		if err != nil || !slices.EqualFunc(got, want, slices.Equal) {
			r.Fatalf("key %.20s has %q and %v, want %q", key, got, err, want)
		}
	}
}

func (r *loggedRig) logged() (records int) {
	for g := range r.store.core.logs.groups {
		records += r.store.core.logs.groups[g].Len()
	}
	return records
}

func TestLoggedStoreAgainstModel(t *testing.T) {
	r, rng := newLoggedRig(t), rand.New(rand.NewPCG(1, 2))
	batch := func() {
		r.now += rng.Int64N(6)
		keys := make([]string, rng.IntN(100))
		for i := range keys {
			id := rng.IntN(3000)
			// Some keys need a block of the arena as entries, and a few are too long for a log.
			keys[i] = fmt.Sprint(id, strings.Repeat("k", []int{2000, 50, 50, 0}[min(id%20, 3)]))
		}
		r.revise(keys, func(exists bool) string {
			switch draw := rng.IntN(100); {
			case exists && draw < 80:
				return ""
			case draw == 99 && !exists:
				return "!held"
			}
			return fmt.Sprint(rng.Int64N(1 << rng.IntN(60)))
		})
	}
	var deltas int
	for range 300 {
		for range rng.IntN(4) {
			batch()
		}
		model := maps.Clone(r.model)
		s := r.checkpoint(batch)
		deltas += len(s.sub.Deltas)
		if rng.IntN(8) == 0 {
			r.model = model
			r.restart(s)
			r.wantPeeks()
		}
	}
	r.wantPeeks()
	if deltas == 0 || r.logged() == 0 || r.store.Len() == 0 {
		t.Errorf("the test has covered %d deltas, %d records and %d entries", deltas, r.logged(), r.store.Len())
	}
}

func TestLoggedKeysAreSmallAndWrittenOnce(t *testing.T) {
	const keys = 200_000
	r := newLoggedRig(t)
	r.add(keys, "value")
	running := r.pool.InUse()
	if perKey := running / keys; perKey > 75 {
		t.Errorf("a key of 36 bytes takes %d bytes", perKey)
	}
	base := r.checkpoint(func() {})
	r.restart(base)
	if restored := r.pool.InUse(); restored > running+running/10 || r.store.Len() != 0 {
		t.Errorf("the restored state takes %d bytes instead of %d, and has %d entries", restored, running, r.store.Len())
	}
	r.add(keys/100, "value")
	if delta := r.checkpoint(func() {}); delta.bytes > base.bytes/20 {
		t.Errorf("a hundredth of the keys takes %d bytes, and all take %d", delta.bytes, base.bytes)
	}
}

func TestOneRecordDoesNotKeepALogFromShrinking(t *testing.T) {
	for name, addFirst := range map[string]func(*loggedRig){
		"held": func(r *loggedRig) { r.add(100, "!") },
		"from a clock that was ahead": func(r *loggedRig) {
			r.now = 1 << 40
			r.add(100, "value")
			r.now = 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLoggedRig(t)
			addFirst(r)
			for range 100 {
				r.add(100, "value")
				r.now += loggedLifetime / 5
			}
			if n := r.logged(); n != 500 {
				t.Errorf("the logs have %d records, want 500", n)
			}
			r.wantPeeks()
		})
	}
}
