package stage

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/gotype/erased"
)

func rowsOfOneKey[T any](vals ...T) *Rows {
	n := len(vals)
	return &Rows{
		Layout: keyedLayout(erased.Of[string](), erased.Of[T]()),
		Vals:   erased.SliceOf(vals), Times: make([]int64, n), Keys: erased.SliceOf(make([]string, n)), Hashes: make([]uint32, n),
	}
}

// A window collects records and partial aggregates in the same batch, one kind at a time.
func TestAddKeyedDoesNotReuseTheMemoryOfAnotherType(t *testing.T) {
	var b Rows
	b.AddKeyed(rowsOfOneKey[int8](1), 0)
	small := b.Vals.RawFirst()
	b.Reset()
	wide := [8]int64{1, 2, 3, 4, 5, 6, 7, 8}
	b.AddKeyed(rowsOfOneKey(wide), 0)
	if b.Vals.RawFirst() == small {
		t.Fatal("a record of 64 bytes is in memory that was allocated for records of 1 byte")
	}
	if got := Vals[[8]int64](&b); !slices.Equal(got, [][8]int64{wide}) {
		t.Errorf("the batch holds %v, want %v", got, wide)
	}
}
