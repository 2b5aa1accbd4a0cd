//go:build long

package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/mem"
)

// modelled is a store together with its expected contents.
type modelled struct {
	*numbers
	disk  *Disk
	model map[int64]int64
}

func newModelled(t *testing.T, memory int64) *modelled {
	d := open(t, Options{Dir: "state", Incremental: true, FS: vfs.NewMem()})
	m := &modelled{newNumbers(t, d, memory), d, map[int64]int64{}}
	t.Cleanup(func() {
		m.Close()
		m.check(errors.Join(d.Close(), m.pool.Close()))
	})
	return m
}

// set writes a value to n keys; 0 clears them.
func (m *modelled) set(first, n, value int64) {
	eachKey(m.Store, first, n, func(k int64) {
		if got, err := m.n.Get(); got != m.model[k] || err != nil {
			m.t.Fatalf("key %d holds %d, want %d; error %v", k, got, m.model[k], err)
		}
		if value == 0 {
			delete(m.model, k)
			m.check(m.n.Clear())
			return
		}
		m.model[k] = value
		m.check(m.n.Set(value))
	})
}

// store stores a snapshot and compares it with the expected contents.
func (m *modelled) store(f *heap.Frozen, want map[int64]int64) *Stored {
	m.t.Helper()
	defer f.Release()
	blobs := mem.New()
	up := snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: 1, Stage: "op"}, nil).Begin(1, blobs, "job/chk-1", true)
	n, err := f.StoreNative(m.t.Context(), up)
	m.check(err)
	return m.wantStored(up, blobs, "job/chk-1", n, want)
}

func (m *modelled) checkpoint() *Stored { return m.store(m.Freeze(), m.model) }

// overlaidRows counts the rows of the overlay.
func (m *modelled) overlaidRows(s *Stored) (n int) {
	o, err := openStoredOverlay(m.t.Context(), s)
	m.check(err)
	for g := range s.Groups.Len() {
		rows, err := o.rows(g)
		m.check(err)
		n += len(rows)
	}
	return n
}

// Keys that keep changing create no tables. When they stop changing, they stay in the overlay for
// as many snapshots as their heat, at most three, then once more as cold keys, and then go to the
// database.
func TestHotRowsStayOutOfTheDatabase(t *testing.T) {
	for again, repeated := range []int{0, 2, 3, 4, 4, 4} {
		m := newModelled(t, 1<<20)
		m.set(0, 1000, 1)
		m.checkpoint()
		for i := range again {
			if i > 0 {
				m.checkpoint()
			}
			m.set(0, 100, int64(2+i))
		}
		for i := range repeated {
			if s := m.checkpoint(); m.overlaidRows(s) != 100 || len(s.Files) != 2 {
				t.Errorf("changed %d times more, checkpoint %d: %d rows in the overlay and %d files, want 100, the manifest and one table", again, i, m.overlaidRows(s), len(s.Files))
			}
		}
		if s := m.checkpoint(); s.Overlay != nil {
			t.Errorf("changed %d times more: still %d rows in the overlay", again, m.overlaidRows(s))
		}
	}
}

func TestFewColdRowsStayInTheOverlay(t *testing.T) {
	m := newModelled(t, 1<<20)
	var got []int
	for round := range int64(8) {
		m.set(0, 160, 1+round)
		m.set(1000+3*round, 3, 1)
		got = append(got, m.overlaidRows(m.checkpoint()))
	}
	if want := []int{0, 160, 163, 166, 169, 172, 160, 160}; !slices.Equal(got, want) {
		t.Errorf("rows in the overlays: %v, want %v", got, want)
	}
}

// Keys become hot and cold, are cleared and evicted, and tables grow, while snapshots wait to be
// stored, encoded or aborted.
func TestHotAndColdAmongPendingSnapshots(t *testing.T) {
	for seed, memory := range []int64{1 << 20, 1 << 20, 40 << 10, 20 << 10} {
		m := newModelled(t, memory)
		rng := rand.New(rand.NewPCG(uint64(seed), 5))
		overlays := 0
		var pending []func()
		for round := range int64(80) {
			m.set(rng.Int64N(50+round*40), rng.Int64N(100)>>(round/10%2*5), rng.Int64N(4)*round)
			m.set(rng.Int64N(100), rng.Int64N(100), rng.Int64N(4)*round)
			f, want := m.Freeze(), maps.Clone(m.model)
			pending = append(pending, func() {
				defer f.Release()
				if how := rng.IntN(6); how == 0 {
					m.check(f.FlushDirty(false))
				} else if how > 1 && m.store(f, want).Overlay != nil {
					overlays++
				}
			})
			// A store that evicts would wait for them.
			for len(pending) > 0 && (memory < 1<<20 || round == 79 || rng.IntN(5) > 1) {
				pending[0]()
				pending = pending[1:]
			}
		}
		if overlays < 20 {
			t.Errorf("seed %d: %d snapshots with an overlay: the case tests little", seed, overlays)
		}
	}
}

// While a snapshot is pending, the stage copies only the entries that the snapshot needs, not their
// whole pages.
func TestOnlyChangedEntriesAreCopied(t *testing.T) {
	m := newModelled(t, 64<<20)
	m.set(0, 50_000, 1)
	m.checkpoint()
	m.set(0, 500, 2)
	f := m.Freeze()
	want := maps.Clone(m.model)
	before := m.pool.InUse()
	m.set(0, 50_000, 3)
	if copied := m.pool.InUse() - before; copied > before/20 {
		t.Errorf("%d bytes of copies beside tables of %d, of which a hundredth has changed", copied, before)
	}
	m.store(f, want)
}

// withOverlay is a snapshot whose overlay changes, deletes and adds rows.
func (m *modelled) withOverlay(each int64) *Stored {
	m.set(0, 4*each, 1)
	m.checkpoint()
	m.checkpoint()
	m.set(0, each, 0)
	m.set(each, 2*each, 2)
	m.checkpoint()
	m.set(0, 2*each, 3)
	m.set(2*each, each, 0)
	s := m.checkpoint()
	if n := m.overlaidRows(s); n != int(3*each) {
		m.t.Fatalf("%d rows in the overlay, want %d", n, 3*each)
	}
	return s
}

// listRows returns the rows that an iteration function visits.
func listRows(each func(func(key, row []byte) error) error) (rows []string, err error) {
	err = each(func(key, row []byte) error { rows = append(rows, string(key)+string(row)); return nil })
	return rows, err
}

func viewedRows(t *testing.T, s *Stored, groups keygroup.Range) ([]string, error) {
	v, err := OpenSnapshot(t.Context(), s)
	if err != nil {
		return nil, err
	}
	defer v.Close()
	return listRows(func(fn func(key, row []byte) error) error { return v.rows(groups, fn) })
}

// The overlay applies both to a database that is opened and to databases that rows are copied from.
// Its key groups have several sections.
func TestReopenAppliesTheOverlay(t *testing.T) {
	m := newModelled(t, 64<<20)
	s := m.withOverlay(10_000)
	low, high := *s, *s
	low.Groups.Last, high.Groups.First = 2, 3
	for groups, from := range map[keygroup.Range][]*Stored{s.Groups: {s}, {First: 1, Last: 2}: {s}, {First: 1, Last: 3}: {&low, &high}} {
		want, err := viewedRows(t, s, groups)
		m.check(err)
		if len(from) > 1 {
			from[0] = m.part(s, low.Groups)
		}
		tier, err := m.disk.Reopen(t.Context(), "op", groups, from)
		m.check(err)
		got, err := listRows(func(fn func(key, row []byte) error) error { return tier.Scan(nil, fn) })
		tier.Close()
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("groups %v: wrong contents: %d rows, want %d; error %v", groups, len(got), len(want), err)
		}
	}
}

// part stores some key groups of a database by themselves.
func (m *modelled) part(s *Stored, groups keygroup.Range) *Stored {
	tier, err := m.disk.Reopen(m.t.Context(), "op", groups, []*Stored{s})
	m.check(err)
	defer tier.Close()
	return storeFiles(m.t, tier, mem.New(), 1, groups)
}

func TestBitFlipInAnyByteOfAnOverlay(t *testing.T) {
	m := newModelled(t, 1<<20)
	s := m.withOverlay(3)
	name := s.name(s.Overlay)
	whole, err := s.Blobs.Get(t.Context(), name)
	m.check(err)
	for at := range whole {
		flipped := bytes.Clone(whole)
		flipped[at] ^= 1 << (at % 8)
		m.check(s.Blobs.Put(t.Context(), name, copyOf(io.NopCloser(bytes.NewReader(flipped)))))
		if _, err := viewedRows(t, s, s.Groups); err == nil {
			t.Errorf("corrupt byte %d of %d: reading succeeded", at, len(whole))
		}
		if tier, err := m.disk.Reopen(t.Context(), "op", s.Groups, []*Stored{s}); err == nil {
			t.Errorf("corrupt byte %d of %d: restoring succeeded", at, len(whole))
			tier.Close()
		}
	}
}

// Without its overlay, a database is not a consistent snapshot.
func TestFormatRequiresTheOverlay(t *testing.T) {
	for i, c := range []struct {
		format   string
		overlays int
		want     error
	}{
		{"pebble/1", 0, nil}, {"pebble/1", 1, snapshot.ErrMalformed},
		{"pebble/2", 0, snapshot.ErrMalformed}, {"pebble/2", 1, nil}, {"pebble/2", 2, snapshot.ErrMalformed},
		{"pebble/3", 0, nil}, {"pebble/3", 1, snapshot.ErrMalformed},
		{"pebble/4", 0, snapshot.ErrMalformed}, {"pebble/4", 1, nil},
		{"pebble/9", 1, snapshot.ErrNewer},
	} {
		n := &snapshot.Native{Format: c.format, Files: []snapshot.NativeFile{{Local: fmt.Sprint(manifestPrefix, i), File: "f"}}}
		for range c.overlays {
			n.Files = append(n.Files, snapshot.NativeFile{Local: overlayName, File: "f"})
		}
		if _, err := NewStored(mem.New(), "chk-1", n, map[string]snapshot.File{"f": {}}, keygroup.Range{}); !errors.Is(err, c.want) {
			t.Errorf("%s with %d overlays: error %v, want %v", c.format, c.overlays, err, c.want)
		}
	}
}

func FuzzOverlaid(f *testing.F) {
	f.Add([]byte("\x07\x00\x01hasha\x03row\x07\x00\x01hashb\x00"))
	f.Add([]byte("\x07\x00\x01hashb\x00\x07\x00\x01hasha\x00"))
	f.Add([]byte("\x07\x00\x02hasha\x00"))
	f.Add([]byte("\x02\x00\x01\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		rows, err := parseOverlayRows(nil, 1, data)
		if err != nil && !errors.Is(err, snapshot.ErrMalformed) {
			t.Fatal(err)
		}
		last := groupKey(1)
		for _, r := range rows {
			if len(r.key) < heap.MinRowKey || bytes.Compare(last, r.key) >= 0 || bytes.Compare(r.key, groupKey(2)) >= 0 {
				t.Fatalf("key %q after %q", r.key, last)
			}
			last = r.key
		}
	})
}
