package windowing

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/entry"
	"github.com/weirstream/weir/internal/memory"
)

// A table either refuses stored bytes or stores the same rows again, and it leaks no memory.
func FuzzLoad(f *testing.F) {
	two := []byte{2}
	for _, start := range []uint64{0, 7} {
		two = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(two, start), start+5)
		two = append(two, 7, 1, 2, 3, 4, 5, 6, 7)
	}
	f.Add(two)
	f.Add(two[:30])
	f.Add([]byte{0})
	pool := memory.NewPool(0)
	f.Cleanup(func() { pool.Close() })
	f.Fuzz(func(t *testing.T, stored []byte) {
		for _, acc := range []reflect.Type{reflect.TypeFor[int64](), reflect.TypeFor[[]byte](), reflect.TypeFor[struct{}]()} {
			table, err := newTable(new(entry.Cursor), acc)
			if err != nil {
				t.Fatal(err)
			}
			size, _ := entry.Plan(0, []*entry.Field{table.field})
			p, a := unsafe.Pointer(&make([]uint64, size/8)[0]), memory.NewArena(pool)
			if table.load(stored, false, p, a, 0) == nil && table.field.Has(p) {
				first, _ := table.appendField(nil, p, a.View())
				err := table.load(first, false, p, a, 0)
				if second, _ := table.appendField(nil, p, a.View()); err != nil || !bytes.Equal(first, second) {
					t.Errorf("%x is stored again as %x (error: %v)", first, second, err)
				}
				table.clear(p, a)
			}
			if a.Live() != 0 {
				t.Errorf("%d bytes remain allocated", a.Live())
			}
			a.Close()
		}
	})
}
