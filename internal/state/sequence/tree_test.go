package sequence

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

func newTree(t *testing.T, size uintptr) Tree {
	pool := memory.NewPool(0)
	tree := Tree{new(memory.Handle), memory.NewArena(pool), size}
	t.Cleanup(func() {
		tree.Free()
		if tree.Arena.Live() != 0 {
			t.Errorf("%d bytes remain allocated", tree.Arena.Live())
		}
		tree.Arena.Close()
		pool.Close()
	})
	return tree
}

func TestModel(t *testing.T) {
	for _, size := range []uintptr{8, 40, 200} {
		t.Run(fmt.Sprint(size), func(t *testing.T) { compareWithSlice(t, newTree(t, size)) })
	}
}

func compareWithSlice(t *testing.T, tree Tree) {
	r := rand.New(rand.NewPCG(uint64(tree.Size), 1))
	value := func(item unsafe.Pointer) *int64 { return (*int64)(unsafe.Add(item, tree.Size-8)) }
	var want []int64
	freeze := func() (thaw func()) {
		root, view, want := *tree.Root, tree.Arena.Freeze(), slices.Clone(want)
		return func() {
			var got []int64
			for item := range All(root, view, tree.Size) {
				got = append(got, *value(item))
			}
			tree.Arena.Thaw(view)
			if !slices.Equal(got, want) {
				t.Fatalf("the %d items of a snapshot differ from the %d at its barrier", len(got), len(want))
			}
		}
	}
	pending := []func(){freeze(), freeze()}
	for step := range 80_000 {
		v := r.Int64N(1 << 40)
		v = [...]int64{v, v, -int64(step), 1<<40 + int64(step)}[r.IntN(4)]
		i, _ := slices.BinarySearch(want, v)
		if got := tree.Search(func(item unsafe.Pointer) bool { return *value(item) >= v }); got != i {
			t.Fatalf("step %d: Search returns %d, want %d", step, got, i)
		}
		if i < len(want) && *value(tree.At(i)) != want[i] {
			t.Fatalf("step %d: item %d is %d, want %d", step, i, *value(tree.At(i)), want[i])
		}
		switch op, growing := r.IntN(1000), step/20_000%2 == 0; {
		case op < 2:
			pending[op]()
			pending[op] = freeze()
		case op == 2 && step%8 == 0:
			tree.ToArray(len(want))
			tree.FromArray(tree.Arena.At(*tree.Root), len(want))
		case op < 100 && i < len(want):
			*value(tree.Write(i)), want[i] = v, v
		case op < 200 || growing && op < 800:
			*value(tree.Insert(i)), want = v, slices.Insert(want, i, v)
		default:
			j := min(i+1, len(want))
			if op == 999 {
				j = min(i+r.IntN(400), len(want))
			}
			tree.Remove(i, j)
			want = slices.Delete(want, i, j)
		}
	}
	for _, thaw := range pending {
		thaw()
	}
	tree.Remove(0, len(want))
	if *tree.Root != 0 {
		t.Error("an empty tree has a root")
	}
}

func TestMemoryShrinksWithTheItems(t *testing.T) {
	const kept = 1000
	tree := newTree(t, 8)
	for i := range 100 * kept {
		tree.Insert(i)
	}
	if got := tree.Arena.Live(); got > 100*kept*9 {
		t.Errorf("%d appended items take %d bytes", 100*kept, got)
	}
	for i := range kept {
		tree.Remove(i, i+99)
	}
	if got := tree.Arena.Live(); got > kept*8*8 {
		t.Errorf("%d scattered items take %d bytes", kept, got)
	}
}
