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
