package savepoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/state"
)

type small struct {
	count state.Value[int64]
	list  state.List[string]
	pages state.Map[string, int64]
	timer state.Timers
	items state.OperatorList[string]
}

func newSmall(r *state.Registry) *small {
	return &small{state.ValueIn[int64](r, "count"), state.ListIn[string](r, "list"), state.MapIn[string, int64](r, "pages"), state.EventTimers(r), state.OperatorListIn[string](r, "items")}
}

// stored writes a savepoint with the state of n keys.
func stored(t testing.TB, blobs storage.Blobs, n, groups int) {
	t.Helper()
	w := New("test", groups)
	expect.NoError(t, Bootstrap(w, "op", newSmall, func(keys *Keys[int64], s *small) error {
		s.items.Add(strings.Repeat("x", 5000)) // beside _metadata
		for i := range n {
			keys.Select(int64(i))
			expect.NoError(t, s.count.Set(int64(i)*3))
			expect.NoError(t, s.list.AddAll("a", "bc"))
			expect.NoError(t, s.pages.Put("home", int64(i)))
			expect.NoError(t, s.timer.SetMillis(int64(i)*1000))
		}
		return nil
	}))
	expect.NoError(t, w.WriteIn(t.Context(), blobs, "saved"))
}

func dataFile(t *testing.T, blobs storage.Blobs) string {
	m, err := snapshot.Load(t.Context(), blobs, "saved")
	expect.NoError(t, err)
	return m.Files[0].Name
}

// Of two writers to one directory, the loser leaves the winner's savepoint intact.
func TestTwoWritersToOneDirectory(t *testing.T) {
	blobs, w := mem.New(), New("test", 4)
	expect.NoError(t, Bootstrap(w, "op", newSmall, func(*Keys[int64], *small) error {
		stored(t, blobs, 3, 4)
		return nil
	}))
	if err := w.WriteIn(t.Context(), blobs, "saved"); !errors.Is(err, storage.ErrExists) {
		t.Errorf("the second writer: %v", err)
	}
	if r, err := VerifyIn(t.Context(), blobs, "saved", nil); err != nil || len(r.Damage) > 0 || r.Entries != 12 {
		t.Errorf("%+v, %v", r, err)
	}
}

// Whichever write fails, with or without effect, no _metadata remains without its files.
func TestWriterThatFailsLeavesNoSnapshot(t *testing.T) {
	ctx := t.Context()
	from := mem.New()
	outage := errors.New("outage")
	stored(t, from, 3, 4)
	s, err := OpenIn(ctx, from, "saved")
	expect.NoError(t, err)
	expect.NoError(t, from.PutIfAbsent(ctx, "saved/"+snapshot.MarkerName, fmt.Appendf(nil, `{"lineage": %q, "attempt": %d, "id": %d}`, s.meta.Lineage, s.meta.Attempt, s.meta.ID)))
	for _, op := range []storagetest.Op{storagetest.Put, storagetest.PutIfAbsent} {
		for i := range 4 {
			to, fault := storagetest.NewFaulty(mem.New()), storagetest.Fault{Op: op, Skip: i / 2, After: i%2 == 0, Err: outage}
			to.Script(fault)
			if err := From(s).WriteIn(ctx, to, "copy"); !errors.Is(err, outage) {
				t.Fatalf("%+v: %v", fault, err)
			}
			if err := From(s).WriteIn(ctx, to, "copy"); err != nil {
				t.Fatalf("after %+v: %v", fault, err)
			}
			if r, err := VerifyIn(ctx, to, "copy", nil); err != nil || len(r.Damage) > 0 || r.Entries != 12 {
				t.Errorf("after %+v: %+v, %v", fault, r, err)
			}
		}
	}
}

// A missing file is reported once, not once for each read.
func TestVerifyReportsAMissingFileOnce(t *testing.T) {
	blobs := mem.New()
	stored(t, blobs, 3, 4)
	name := dataFile(t, blobs)
	expect.NoError(t, blobs.Delete(t.Context(), "saved/"+name))
	r, err := VerifyIn(t.Context(), blobs, "saved", nil)
	expect.NoError(t, err)
	if len(r.Damage) != 1 || !strings.Contains(r.Damage[0], name) {
		t.Errorf("corruption %q", r.Damage)
	}
}

// forged is a snapshot with valid checksums and invalid content.
type forged struct {
	t     *testing.T
	blobs storage.Blobs
	m     snapshot.Metadata
	key   codec.Format
	state snapshot.State
}

func forge(t *testing.T) *forged {
	f := &forged{t: t, blobs: mem.New()}
	f.key = codec.Format{ID: "int64", Version: 1, Size: 8}
	f.state = snapshot.State{Name: "count", Kind: Value, Format: codec.Format{ID: "int64", Version: 1, Size: 8}}
	f.m = snapshot.Metadata{Job: "test", Lineage: "l", Attempt: 1, ID: 1, KeyHash: keygroup.HashName, Operators: []snapshot.Operator{{
		ID: "op", Parallelism: 1, MaxParallelism: 2, KeyFormat: &f.key, States: []snapshot.State{f.state}, Subtasks: []snapshot.Subtask{{File: "data"}},
	}}}
	return f
}

// entry returns the entry of the n-th key of a key group.
func (f *forged) entries(group int) [][]byte {
	var out [][]byte
	last := uint32(0)
	for i := int64(0); len(out) < 3; i++ {
		k := key64(i)
		if h := keygroup.HashEncoded(k); keygroup.Group(h, 2) == group && h > last {
			last = h
			out = append(out, append(k, key64(7)...))
		}
	}
	return out
}

func key64(i int64) []byte {
	b, _ := codec.Int64().Append(nil, i)
	return b
}

// write stores the snapshot and returns the corruption that verification finds.
func (f *forged) damage(write func(fw *snapshot.FileWriter)) []string {
	f.t.Helper()
	expect.NoError(f.t, f.blobs.Put(f.t.Context(), "saved/data", func(w io.Writer) error {
		fw := snapshot.NewFileWriter(w, snapshot.None)
		write(fw)
		size, crc, err := fw.Close()
		f.m.Files = []snapshot.File{{Name: "data", Size: size, CRC: crc}}
		return err
	}))
	expect.NoError(f.t, snapshot.Store(f.t.Context(), f.blobs, "saved", &f.m))
	r, err := VerifyIn(f.t.Context(), f.blobs, "saved", nil)
	expect.NoError(f.t, err)
	return r.Damage
}

func TestVerifyFindsInvalidContentWithValidChecksums(t *testing.T) {
	for name, test := range map[string]struct {
		write func(f *forged, section func(count int, data ...[]byte))
		want  string
	}{
		"good":        {func(f *forged, s func(int, ...[]byte)) { s(3, f.entries(0)...) }, ""},
		"count":       {func(f *forged, s func(int, ...[]byte)) { s(4, f.entries(0)...) }, "the section header says 4"},
		"group":       {func(f *forged, s func(int, ...[]byte)) { s(1, f.entries(1)[0]) }, "belongs to key group 1"},
		"order":       {func(f *forged, s func(int, ...[]byte)) { e := f.entries(0); s(2, e[1], e[0]) }, "entry 2 is out of order"},
		"twice":       {func(f *forged, s func(int, ...[]byte)) { e := f.entries(0); s(2, e[1], e[1]) }, "a duplicate"},
		"no value":    {func(f *forged, s func(int, ...[]byte)) { s(1, f.entries(0)[0][:8]) }, "has no value"},
		"cut":         {func(f *forged, s func(int, ...[]byte)) { s(1, f.entries(0)[0][:12]) }, "malformed"},
		"two":         {func(f *forged, s func(int, ...[]byte)) { s(1, f.entries(0)[0]); s(1, f.entries(0)[1]) }, `state "count" appears twice`},
		"other state": {func(f *forged, s func(int, ...[]byte)) { f.m.Operators[0].States[0].Name = "x"; s(1, f.entries(0)[0]) }, "not listed"},
		"other form":  {func(f *forged, s func(int, ...[]byte)) { f.m.Operators[0].States[0].TTL = true; s(1, f.entries(0)[0]) }, "its format differs"},
		"other op":    {func(f *forged, s func(int, ...[]byte)) { f.m.Operators[0].ID = "x"; s(1, f.entries(0)[0]) }, "_metadata does not list the operator"},
		"no max":      {func(f *forged, s func(int, ...[]byte)) { f.m.Operators[0].MaxParallelism = 0; s(1, f.entries(0)[0]) }, "no valid key format"},
		"hash":        {func(f *forged, s func(int, ...[]byte)) { f.m.KeyHash = "x"; s(1, f.entries(0)[0]) }, "keys are hashed with"},
		"list":        {func(f *forged, s func(int, ...[]byte)) { f.list(); s(1, key64(first(f)), []byte("\x03\x02\x01a")) }, "malformed"},
	} {
		f := forge(t)
		got := f.damage(func(fw *snapshot.FileWriter) {
			expect.NoError(t, fw.BeginGroup(0))
			test.write(f, func(count int, data ...[]byte) {
				expect.NoError(t, fw.Section("op", f.key, f.state, count, bytes.Join(data, nil)))
			})
			expect.NoError(t, fw.EndGroup())
		})
		if all := strings.Join(got, "\n"); test.want == "" && len(got) > 0 || !strings.Contains(all, test.want) {
			t.Errorf("%s: corruption %q, want %q", name, got, test.want)
		}
	}
	f := forge(t)
	f.m.Operators[0].Parallelism = 2
	if got := f.damage(func(fw *snapshot.FileWriter) {
		expect.NoError(t, fw.BeginGroup(1))
		expect.NoError(t, fw.Section("op", f.key, f.state, 1, f.entries(1)[0]))
		expect.NoError(t, fw.EndGroup())
	}); len(got) != 1 || !strings.Contains(got[0], "does not belong to subtask 0 at parallelism 2") {
		t.Errorf("another subtask's group: %q", got)
	}
}

func (f *forged) list() {
	f.state = snapshot.State{Name: "count", Kind: List, Format: codec.Format{ID: "string", Version: 1}}
	f.m.Operators[0].States[0] = f.state
}

// first is a key of group 0.
func first(f *forged) int64 {
	v, _ := codec.Int64().Decode(f.entries(0)[0][:8])
	return v
}

// A commit marker must identify its snapshot.
func TestVerifyChecksTheCommitMarker(t *testing.T) {
	blobs := mem.New()
	stored(t, blobs, 3, 8)
	m, err := snapshot.Load(t.Context(), blobs, "saved")
	expect.NoError(t, err)
	own := fmt.Sprintf("{\"lineage\": %q, \"attempt\": %d, \"id\": %d, \"time\": 5}\n", m.Lineage, m.Attempt, m.ID)
	for mark, damaged := range map[string]bool{own: false, strings.Replace(own, `"id"`, `"ie"`, 1): true, own[:len(own)-3]: true, own + "x": true, "": true,
		strings.Replace(own, m.Lineage, m.Lineage+"x", 1): true} {
		expect.NoError(t, blobs.Delete(t.Context(), "saved/"+snapshot.MarkerName))
		expect.NoError(t, blobs.PutIfAbsent(t.Context(), "saved/"+snapshot.MarkerName, []byte(mark)))
		r, err := VerifyIn(t.Context(), blobs, "saved", nil)
		expect.NoError(t, err)
		if found := strings.Contains(strings.Join(r.Damage, "\n"), snapshot.MarkerName); found != damaged || !damaged && len(r.Damage) > 0 {
			t.Errorf("with the commit marker %q: %q", mark, r.Damage)
		}
	}
}

func TestVerifyReportsProgress(t *testing.T) {
	blobs := mem.New()
	stored(t, blobs, 100, 4)
	var last, all int64
	_, err := VerifyIn(t.Context(), blobs, "saved", func(done, total int64) {
		if done < last || done > total {
			t.Errorf("%d after %d of %d", done, last, total)
		}
		last, all = done, total
	})
	if err != nil || last != all || all == 0 {
		t.Errorf("%d of %d, %v", last, all, err)
	}
}

// counting counts the bytes that are read of data files.
type counting struct {
	storage.Blobs
	read atomic.Int64
}

func (c *counting) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	c.read.Add(n)
	return c.Blobs.GetRange(ctx, name, off, n)
}

func TestOneKeyReadsItsGroupOnly(t *testing.T) {
	blobs := &counting{Blobs: mem.New()}
	stored(t, blobs, 20000, 64)
	s, err := OpenIn(t.Context(), blobs, "saved")
	expect.NoError(t, err)
	n := 0
	for e, err := range s.EntriesOf(t.Context(), "op", "count", "4711") {
		expect.NoError(t, err)
		if e.Key != int64(4711) || e.Value != int64(3*4711) {
			t.Errorf("entry %+v", e)
		}
		n++
	}
	if all := s.meta.Files[0].Size; n != 1 || blobs.read.Load() > all/4 {
		t.Errorf("%d entries; %d bytes of %d were read", n, blobs.read.Load(), all)
	}
}

func FuzzEntries(f *testing.F) {
	blobs := mem.New()
	stored(f, blobs, 3, 1)
	s, err := OpenIn(f.Context(), blobs, "saved")
	expect.NoError(f, err)
	var op = &s.meta.Operators[0]
	for e, err := range s.rawEntries(f.Context(), op, "pages", nil) {
		expect.NoError(f, err)
		f.Add(uint8(2), "int64", "", e.value, true)
	}
	f.Add(uint8(1), "string", "", []byte("\x02\x01a\x00"), false)
	f.Add(uint8(7), "struct{A int64}", "sum in tumbling(10s)", []byte("\x01\x00\x00\x00\x00\x00\x00\x00\x0001234567"), false)
	f.Add(uint8(5), "timers", "", []byte("\x0101234567"), false)
	kinds := []string{Value, List, Map, Reducing, Aggregating, EventTimers, ProcessingTimers, Slices, KeyedRaw}
	f.Fuzz(func(t *testing.T, kind uint8, id, detail string, value []byte, ttl bool) {
		st := snapshot.State{Name: "s", Kind: kinds[int(kind)%len(kinds)], Format: codec.Format{ID: id, Version: 1, Schema: id}, Detail: detail, TTL: ttl, Key: codec.Format{ID: "string", Version: 1}}
		d := s.newEntryDecoder(op, st)
		n := 0
		_, _ = d.decode(rawEntry{state: st, key: key64(1), value: value}, func(Entry, error) bool { n++; return true })
		if n > len(value)+1 {
			t.Fatalf("%d values in %d bytes", n, len(value))
		}
	})
}
