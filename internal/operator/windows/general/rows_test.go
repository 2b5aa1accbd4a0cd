package general

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/window"
)

// The rows of a key grow into a tree and shrink into an array while snapshots are pending.
func TestManyRowsUnderSnapshots(t *testing.T) {
	pool := memory.NewPool(0)
	defer pool.Close()
	a, r := memory.NewArena(pool), rand.New(rand.NewPCG(1, 2))
	defer a.Close()
	table, err := newRows(&entry.Cursor{Arena: a}, reflect.TypeFor[[]byte]())
	if err != nil {
		t.Fatal(err)
	}
	size, _ := entry.Plan(0, []*entry.Field{table.field})
	words := make([]uint64, size/8)
	table.cur.P = entry.Ptr(unsafe.Pointer(&words[0]))
	h := table.head(table.cur.P)

	type row struct {
		start int64
		acc   []byte
	}
	var want []row
	freeze := func() (thaw func()) {
		frozen := slices.Clone(words)
		view := a.Freeze()
		stored := binary.AppendUvarint(nil, uint64(len(want)))
		for _, w := range want {
			stored, _ = binary.Append(stored, binary.LittleEndian, []int64{w.start, w.start + 1})
			stored = snapshot.AppendItem(stored, 0, w.acc)
		}
		return func() {
			got := []byte{0}
			if p := entry.Ptr(unsafe.Pointer(&frozen[0])); table.field.Has(p) {
				got, _ = table.field.Append(nil, p, view)
			}
			a.Thaw(view)
			if !bytes.Equal(got, stored) {
				t.Fatal("a snapshot differs from the rows at its barrier")
			}
		}
	}
	pending, trees := []func(){freeze(), freeze()}, 0
	for step := range 27_000 {
		at := r.Int64N(3000)
		i, found := slices.BinarySearchFunc(want, at, func(w row, at int64) int { return cmp.Compare(w.start, at) })
		if got := table.search(at); got != i || table.len() != len(want) {
			t.Fatalf("step %d: row %d of %d, want %d of %d", step, got, table.len(), i, len(want))
		}
		switch op := r.IntN(100); {
		case op < 2:
			pending[op]()
			pending[op] = freeze()
		case op < 20 || step/3000%2 == 0 && op < 90:
			if !found {
				table.insert(i, window.Span{Start: at, End: at + 1})
				want = slices.Insert(want, i, row{start: at})
			}
			table.KeepBytes(i, append(table.OpenBytes(i), byte(step)))
			want[i].acc = append(want[i].acc, byte(step))
		default:
			j := min(i+r.IntN(4), len(want))
			table.remove(i, j)
			want = slices.Delete(want, i, j)
		}
		if _, ok := table.agenda(); !ok && table.len() > 0 && h.tree {
			table.newAgenda()
			trees++
		}
	}
	if trees != 5 {
		t.Errorf("the rows have become a tree %d times, want 5", trees)
	}
	var stored []byte
	if n := testing.AllocsPerRun(3, func() { stored, _ = table.field.Append(stored[:0], table.cur.P, a.View()) }); n != 0 {
		t.Errorf("encoding the rows takes %v allocations", n)
	}
	table.clear(table.cur.P, a)
	if a.Live() != 0 {
		t.Errorf("%d bytes remain allocated", a.Live())
	}
	for _, thaw := range pending {
		thaw()
	}
}
