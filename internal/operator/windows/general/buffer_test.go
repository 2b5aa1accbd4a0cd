package general

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/window"
)

// silent is the Contents of windows without results.
type silent struct{ Buffers }

func (silent) Emit(window.Firing, int, int, int64) error { return nil }

// Rows with records of many sizes grow, merge and are removed while a snapshot is pending.
func TestBufferAgainstSlices(t *testing.T) {
	pool := memory.NewPool(0)
	defer pool.Close()
	a, r := memory.NewArena(pool), rand.New(rand.NewPCG(1, 2))
	defer a.Close()
	table, err := newRows(&entry.Cursor{Arena: a}, reflect.TypeFor[Run]())
	if err != nil {
		t.Fatal(err)
	}
	b := newBuffer("records", table, 0)
	e, field := &Engine{config: new(Config), Rows: table, contents: silent{Buffers{b}}}, b.runs.field
	size, _ := entry.Plan(0, []*entry.Field{table.field, field})
	words := make([]uint64, size/8)
	p := entry.Ptr(unsafe.Pointer(&words[0]))
	table.cur.P = p

	var want [][][]byte
	thaw := func() {}
	for step := range int64(6000) {
		switch op, row := r.IntN(100), r.IntN(max(len(want), 1)); {
		case len(want) == 0 || op < 4 && step < 4000:
			e.insert(len(want), window.Span{Start: step, End: step + 1})
			want = append(want, nil)
		case op < 8 && row+1 < len(want):
			err = e.merge(row)
			want = slices.Replace(want, row, row+2, slices.Concat(want[row], want[row+1]))
		case op < 10 && step < 4000:
			err = e.drop(row, row+1)
			want = slices.Delete(want, row, row+1)
		case op == 10 && field.Has(p):
			thaw()
			stored, _ := field.Append(nil, p, a.View())
			frozen, view := slices.Clone(words), a.Freeze()
			thaw = func() {
				got, _ := field.Append(nil, entry.Ptr(unsafe.Pointer(&frozen[0])), view)
				a.Thaw(view)
				if !bytes.Equal(got, stored) {
					t.Fatal("a snapshot differs from the records at its barrier")
				}
			}
		case op < 16:
			var got [][]byte
			err = b.each(row, row+1, func(record []byte) bool { got = append(got, record); return true })
			if !slices.EqualFunc(got, want[row], bytes.Equal) {
				t.Fatalf("step %d: the records of row %d differ", step, row)
			}
		default:
			record := bytes.Repeat([]byte{byte(step)}, 1<<r.IntN(8+op/12)-r.IntN(2))
			err = b.add(row, record)
			want[row] = append(want[row], record)
			b.prefetch(p, a, entry.NoTimer)
			b.prefetch(p, a, step)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if held := b.size(p, a.View(), maxRunBytes); a.Live() > held*3/2 {
		t.Errorf("%d bytes of records take %d bytes", held, a.Live())
	}
	if err := e.drop(0, len(want)); err != nil || a.Live() != 0 {
		t.Errorf("%d bytes remain allocated (error: %v)", a.Live(), err)
	}
	thaw()
}

func TestTightChainWastesLittle(t *testing.T) {
	pool := memory.NewPool(0)
	defer pool.Close()
	a := memory.NewArena(pool)
	defer a.Close()
	var c chain
	for range 1000 {
		if _, err := c.extend(a, 150, true); err != nil || a.Live() > int(c.bytes)*7/4 {
			t.Fatalf("%d bytes of records take %d bytes (error: %v)", c.bytes, a.Live(), err)
		}
	}
}
