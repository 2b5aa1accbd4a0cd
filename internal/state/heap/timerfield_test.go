package heap

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/state/memory"
)

// The timers of a key grow into a tree and shrink into an array while snapshots are pending.
func TestManyTimersUnderSnapshots(t *testing.T) {
	pool := memory.NewPool(0)
	defer pool.Close()
	a, r := memory.NewArena(pool), rand.New(rand.NewPCG(1, 2))
	defer a.Close()
	var field timers
	want := []int64{0}
	freeze := func() (thaw func()) {
		frozen, view := field, a.Freeze()
		stored, _ := binary.Append(binary.AppendUvarint(nil, uint64(len(want))), binary.LittleEndian, want)
		return func() {
			if !bytes.Equal(frozen.encode(nil, view), stored) {
				t.Fatal("a snapshot differs from the timers at its barrier")
			}
			a.Thaw(view)
		}
	}
	pending, conversions := []func(){freeze(), freeze()}, 0
	for step := range 45_000 {
		at := r.Int64N(5000)
		phase := step / 3000
		wasTree := field.inTree
		if phase%4 == 0 && step%3000 < 1500 {
			at = want[len(want)-1] + 1
		}
		switch op := r.IntN(100); {
		case op < 2:
			pending[op]()
			pending[op] = freeze()
		case op < 20 || phase%2 == 0 && op < 70 || len(want) == 1:
			field.add(at, a)
			if i, found := slices.BinarySearch(want, at); !found {
				want = slices.Insert(want, i, at)
			}
		case op < 85:
			field.pop(a)
			want = want[1:]
		default:
			field.remove(at, a)
			want = slices.DeleteFunc(want, func(x int64) bool { return x == at })
		}
		if field.next != want[0] || field.count() != len(want) {
			t.Fatalf("step %d: %d timers from %d, want %d from %d", step, field.count(), field.next, len(want), want[0])
		}
		if field.inTree != wasTree {
			conversions++
		}
	}
	if conversions < 5 || !field.inTree {
		t.Errorf("the form has changed %d times, and inTree ends as %v", conversions, field.inTree)
	}
	field.release(a)
	if a.Live() != 0 {
		t.Errorf("%d bytes remain allocated", a.Live())
	}
	for _, thaw := range pending {
		thaw()
	}
}
