package cell

import (
	"math"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestCountOfAListDoesNotWrapAround(t *testing.T) {
	var words [8]uint64
	p, arena := entry.Ptr(unsafe.Pointer(&words)), memory.NewArena(memory.NewPool(0))
	list := &List{cell: cell{Field: &entry.Field{Name: "flags", Bit: 1, Off: 16}}}
	list.extend(p, arena, 1, 1)
	list.Slot(p).Count = math.MaxUint32 - 1
	list.extend(p, arena, 1, 1)
	defer func() {
		err, _ := recover().(error)
		expect.Error(t, err, `state "flags"`, "at most 4294967295 elements")
	}()
	list.extend(p, arena, 1, 1)
}

func TestLongListLeavesLessThanHalfOfItsBlockUnused(t *testing.T) {
	var words [8]uint64
	p, arena := entry.Ptr(unsafe.Pointer(&words)), memory.NewArena(memory.NewPool(0))
	list := &List{cell: cell{Field: &entry.Field{Name: "records", Bit: 1, Off: 16}}}
	for range 150 {
		list.extend(p, arena, 1, 170)
		s := list.Slot(p)
		if size := arena.Cap(s.Block); s.Used > 2<<10 && s.Used < 16<<10 && size > int(s.Used)*15/8 {
			t.Fatalf("a list of %d bytes has a block of %d", s.Used, size)
		}
	}
}
