package general

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// A table or a buffer either refuses stored bytes or stores the same rows again, and it leaks no memory.
func FuzzLoad(f *testing.F) {
	two := []byte{2}
	for _, start := range []uint64{0, 7} {
		two = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(two, start), start+5)
		two = append(two, 7, 1, 2, 3, 4, 5, 6, 7)
	}
	f.Add(two)
	f.Add(two[:30])
	f.Add([]byte{0})
	f.Add(slices.Concat([]byte{1}, make([]byte, recordKeySize), two[17:25]))
	pool := memory.NewPool(0)
	f.Cleanup(func() { pool.Close() })
	f.Fuzz(func(t *testing.T, stored []byte) {
		for _, acc := range []reflect.Type{reflect.TypeFor[int64](), reflect.TypeFor[[]byte](), reflect.TypeFor[struct{}]()} {
			table, err := newRows(new(entry.Cursor), acc)
			if err != nil {
				t.Fatal(err)
			}
			checkLoad(t, table.field, stored, pool)
			table.custom = true
			checkLoad(t, table.field, stored, pool)
			records := newBuffer("records", table, 0).runs.field
			records.ItemSize = table.field.ItemSize
			checkLoad(t, records, stored, pool)
		}
	})
}

func checkLoad(t *testing.T, f *entry.Field, stored []byte, pool *memory.Pool) {
	size, _ := entry.Plan(0, []*entry.Field{f})
	p, a := entry.Ptr(unsafe.Pointer(&make([]uint64, size/8)[0])), memory.NewArena(pool)
	defer a.Close()
	if f.Load(stored, false, p, a, 0) == nil && f.Has(p) {
		first, _ := f.Append(nil, p, a.View())
		err := f.Load(first, false, p, a, 0)
		if second, _ := f.Append(nil, p, a.View()); err != nil || !bytes.Equal(first, second) {
			t.Fatalf("%x is stored again as %x (error: %v)", first, second, err)
		}
		f.Clear(p, a)
	}
	if a.Live() != 0 {
		t.Errorf("%d bytes remain allocated", a.Live())
	}
}
