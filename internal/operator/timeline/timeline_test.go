package timeline

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/state"
)

// rig is one key with a timeline of strings.
type rig struct {
	*Records
	cur entry.Cursor
}

type record struct {
	time, note int64
	value      string
}

func newRig(t testing.TB, note NoteKind) *rig {
	pool := memory.NewPool(0)
	r := &rig{cur: entry.Cursor{P: entry.Ptr(unsafe.Pointer(new([8]uint64))), Arena: memory.NewArena(pool)}}
	t.Cleanup(func() {
		r.cur.Arena.Close()
		if err := pool.Close(); err != nil {
			t.Error(err)
		}
	})
	registry := state.NewRegistry("join")
	r.Records = Declare(&r.cur, Config{Name: "records", Note: note, NoteName: "Note"}, func(f *entry.Field) entry.Encoding {
		return cell.NewEncodedMap((*cell.Registry)(registry), f, anycodec.TypeOf[string](), cell.Options{})
	})
	if _, err := entry.Plan(8, (*cell.Registry)(registry).Fields()); err != nil || registry.Err() != nil {
		t.Fatal(err, registry.Err())
	}
	return r
}

func (r *rig) add(t testing.TB, v record) {
	if err := r.Add(v.time, v.note, erased.RefTo(&v.value)); err != nil {
		t.Fatal(err)
	}
}

// read returns up to n records from a time on.
func (r *rig) read(t testing.TB, from int64, n int) (all []record) {
	for it := r.Timeline.From(from); it != nil && len(all) < n; it = r.Timeline.Next() {
		all = append(all, record{it.Time, it.Note, r.value(t, it)})
	}
	return all
}

func (r *rig) value(t testing.TB, it *Item) string {
	v, err := r.Get(it)
	if err != nil {
		t.Fatal(err)
	}
	return *erased.As[string](v)
}

func (r *rig) all(t testing.TB) []record { return r.read(t, math.MinInt64, math.MaxInt) }

func (r *rig) load(src []byte) error {
	return r.Timeline.load(src, false, r.cur.P, r.cur.Arena, 0)
}

// frozen is a pending snapshot of a rig, and the records that it must hold.
type frozen struct {
	entry [8]uint64
	view  memory.View
	want  []record
}

func (r *rig) thaw(t *testing.T, f *frozen) {
	b, err := r.Timeline.appendTo(nil, entry.Ptr(unsafe.Pointer(&f.entry)), f.view)
	r.cur.Arena.Thaw(f.view)
	restored := newRig(t, Number)
	if err != nil || restored.load(b) != nil || !slices.Equal(restored.all(t), f.want) {
		t.Fatalf("a snapshot of %d records changed while it was pending (error %v)", len(f.want), err)
	}
}

func TestTimelineAgainstSortedSlice(t *testing.T) {
	orders := map[string]func(i int64, rng *rand.Rand) int64{
		"ascending":  func(i int64, _ *rand.Rand) int64 { return i / 3 },
		"descending": func(i int64, _ *rand.Rand) int64 { return -i },
		"disordered": func(i int64, rng *rand.Rand) int64 { return i - rng.Int64N(300) },
		"random":     func(_ int64, rng *rand.Rand) int64 { return rng.Int64N(2000) },
		"equal":      func(_ int64, rng *rand.Rand) int64 { return rng.Int64N(2) },
	}
	for name, next := range orders {
		t.Run(name, func(t *testing.T) { compareWithSlice(t, next) })
	}
}

func compareWithSlice(t *testing.T, next func(int64, *rand.Rand) int64) {
	const steps = 14000
	rng, r := rand.New(rand.NewPCG(1, 2)), newRig(t, Number)
	var model []record
	var pending []*frozen
	var height uint32
	index := func(time int64) int {
		return sort.Search(len(model), func(i int) bool { return model[i].time >= time })
	}
	for i := range int64(steps) {
		v := record{next(i, rng), 0, strconv.FormatInt(i, 10)}
		if rng.IntN(50) == 0 {
			v.value = strings.Repeat(v.value, rng.IntN(1200)) // from empty to larger than a segment
		}
		r.add(t, v)
		model = slices.Insert(model, index(v.time+1), v)
		height = max(height, r.Timeline.tree(r.cur.P).height)
		at := model[rng.IntN(len(model))].time + rng.Int64N(3) - 1
		switch k, want := rng.IntN(1000), model[index(at):]; {
		case k < 100:
			if got := r.read(t, at, 70); !slices.Equal(got, want[:min(70, len(want))]) {
				t.Fatalf("step %d: from %d: got %v", i, at, got)
			}
			if it, i := r.Last(at), index(at+1)-1; (it == nil) != (i < 0) || it != nil && r.value(t, it) != model[i].value {
				t.Fatalf("the last record up to %d is %v", at, it)
			}
		case k < 130:
			for n, it := 0, r.Timeline.From(at); it != nil && n < 70; n, it = n+1, r.Timeline.Next() {
				want[n].note = r.Timeline.SetNote(i).Note
			}
		case k < 200:
			r.Timeline.RemoveFirst()
			model = model[1:]
		case k < 202:
			pending = append(pending, &frozen{*(*[8]uint64)(unsafe.Pointer(r.cur.P)), r.cur.Arena.Freeze(), slices.Clone(model)})
		case k < 205 && len(pending) > 0:
			r.thaw(t, pending[0])
			pending = pending[1:]
		case k < 215 && (i < 2000 || i > 9000):
			r.Timeline.RemoveThrough(at)
			model = model[index(at+1):]
		}
		if r.Timeline.Len() != len(model) {
			t.Fatalf("step %d: %d records, want %d", i, r.Timeline.Len(), len(model))
		}
	}
	if !slices.Equal(r.all(t), model) || height < 2 {
		t.Errorf("the records differ, or the height of %d leaves inner splits untested", height)
	}
	r.Timeline.RemoveThrough(math.MaxInt64)
	for _, f := range pending {
		r.thaw(t, f)
	}
	if live := r.cur.Arena.Live(); live != 0 || r.Timeline.First() != nil {
		t.Errorf("an empty timeline holds %d bytes", live)
	}
}

// A single record moves to a root, or is removed, while a snapshot reads it.
func TestSingleRecord(t *testing.T) {
	for _, value := range []string{"", "a", strings.Repeat("a", maxSegment)} {
		first, other := record{5, 0, value}, record{3, 0, "b"}
		for i, c := range []struct {
			change func(*rig)
			want   []record
		}{
			{func(r *rig) { r.add(t, other) }, []record{other, first}},
			{func(r *rig) { r.Timeline.First(); r.Timeline.SetNote(7) }, []record{{5, 7, value}}},
			{func(r *rig) { r.Timeline.RemoveThrough(4) }, []record{first}},
			{func(r *rig) { r.Timeline.RemoveThrough(5); r.add(t, other) }, []record{other}},
		} {
			r := newRig(t, Number)
			r.add(t, first)
			if hasRoot := r.Timeline.tree(r.cur.P).root != 0; hasRoot != (len(value) == maxSegment) || r.Timeline.From(6) != nil {
				t.Errorf("a record of %d bytes: has a root: %v; found after its time: %v", len(value), hasRoot, r.Timeline.From(6))
			}
			f := &frozen{*(*[8]uint64)(unsafe.Pointer(r.cur.P)), r.cur.Arena.Freeze(), []record{first}}
			c.change(r)
			r.thaw(t, f)
			got := r.all(t)
			r.Timeline.RemoveThrough(math.MaxInt64)
			if !slices.Equal(got, c.want) || r.cur.Arena.Live() != 0 {
				t.Errorf("case %d: got %v, want %v; %d bytes remain", i, got, c.want, r.cur.Arena.Live())
			}
		}
	}
}

// Times that descend towards a full leaf must not each get a leaf of their own.
func TestNodesStayHalfFull(t *testing.T) {
	r := newRig(t, NoNote)
	const n = 5000
	for i := range int64(fanout) {
		r.add(t, record{time: i})
	}
	for i := range int64(n) {
		r.add(t, record{time: 2*n - i})
	}
	if perRecord := r.cur.Arena.Live() / n; perRecord > 3*itemSize {
		t.Errorf("%d bytes per empty record", perRecord)
	}
}

func FuzzLoad(f *testing.F) {
	for _, note := range []NoteKind{NoNote, Flag, Number} {
		r := newRig(f, note)
		r.add(f, record{5, 0, "b"})
		r.add(f, record{-1, min(int64(note), 1), "a"})
		b, _ := r.Timeline.appendTo(nil, r.cur.P, r.cur.Arena.View())
		f.Add(b)
		f.Add(b[:len(b)-1])
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		for _, note := range []NoteKind{NoNote, Flag, Number} {
			r := newRig(t, note)
			if r.load(src) != nil || r.Timeline.Len() == 0 {
				if live := r.cur.Arena.Live(); live != 0 {
					t.Fatalf("%d bytes are in use without a record", live)
				}
				continue
			}
			want := r.all(t)
			b, _ := r.Timeline.appendTo(nil, r.cur.P, r.cur.Arena.View())
			if err := r.load(bytes.Clone(b)); err != nil || !slices.Equal(r.all(t), want) {
				t.Fatalf("the records %v do not survive a snapshot (error %v)", want, err)
			}
		}
	})
}

// BenchmarkAddOutOfOrder keeps a million records of one key.
func BenchmarkAddOutOfOrder(b *testing.B) {
	const kept = 1 << 20
	r, rng := newRig(b, NoNote), rand.New(rand.NewPCG(1, 2))
	for i := range int64(kept) {
		r.add(b, record{time: i, value: "record"})
	}
	v := "record"
	for i := int64(kept); b.Loop(); i++ {
		if err := r.Add(i-rng.Int64N(kept/2), 0, erased.RefTo(&v)); err != nil {
			b.Fatal(err)
		}
		r.Timeline.RemoveFirst()
	}
}
