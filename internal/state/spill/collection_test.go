package spill

import (
	"testing"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/untouched"
)

func TestElementThatExceedsARow(t *testing.T) {
	row := entry.Row{Piece: untouched.Bytes(t, entry.MaxRowBytes+1)}
	store := &Store{Options: Options{Arena: memory.NewArena(memory.NewPool(0))}}
	defer func() {
		err, _ := recover().(error)
		expect.Error(t, err, `an element of state "blobs"`, "the limit is 4293918720", "split the element")
	}()
	(&collection{store: store, field: &entry.Field{Name: "blobs"}}).put(0, 1, row)
}
