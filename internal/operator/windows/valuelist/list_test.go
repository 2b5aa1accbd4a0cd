package valuelist_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/windows/valuelist"
)

type value struct {
	Small int8
	Name  string
	Parts [2]struct {
		Text string
		N    uint16
	}
	Last bool
}

func newList() *valuelist.List { return valuelist.New(valuelist.NewType(erased.Of[value]())) }

func randomValue(r *rand.Rand) (v value) {
	text := func() string {
		longest := []int{1, 30, 300}[r.IntN(3)]
		if r.IntN(300) == 0 { // The value may need a chunk of its own.
			longest = 100_000
		}
		return strings.Repeat(string([]byte{byte(r.Uint32())}), r.IntN(longest))
	}
	v.Small, v.Name, v.Last = int8(r.Uint32()), text(), r.IntN(2) == 0
	for i := range v.Parts {
		v.Parts[i].Text, v.Parts[i].N = text(), uint16(r.Uint32())
	}
	return v
}

// What Get, Copy and Freeze have returned is compared much later, so changes must not affect it.
func TestListEqualsAMap(t *testing.T) {
	r, l := rand.New(rand.NewPCG(1, 2)), newList()
	handles, model := map[int]valuelist.Handle{}, map[int]value{}
	var got, want []value
	var readFrozen []func()
	for step := range 10_000 {
		key := r.IntN(500)
		h, has := handles[key]
		if has {
			var v value
			l.Prefetch(h)
			l.Get(h, erased.RefTo(&v))
			got = append(got, v, *erased.As[value](l.Copy(h)))
			want = append(want, model[key], model[key])
		}
		v := randomValue(r)
		l.Set(&h, erased.RefTo(&v))
		handles[key], model[key] = h, v
		if step%500 != 0 {
			continue
		}
		frozen, handles, model := l.Freeze(), maps.Clone(handles), maps.Clone(model)
		readFrozen = append(readFrozen, func() {
			for key, h := range handles {
				var v value
				frozen.View(h, erased.RefTo(&v))
				if v != model[key] {
					t.Fatalf("step %d: the frozen list has %.40v, want %.40v", step, v, model[key])
				}
			}
			frozen.Clear()
		})
		if r.IntN(2) == 0 { // Snapshots end in any order.
			i := r.IntN(len(readFrozen))
			readFrozen[i]()
			readFrozen = slices.Delete(readFrozen, i, i+1)
		}
	}
	if l.Footprint() < 8<<20 {
		t.Errorf("a list of %d bytes may be too small for a mapping", l.Footprint())
	}
	l.Clear()
	for _, read := range readFrozen {
		read()
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("read %d: got %.40v, want %.40v", i, got[i], want[i])
		}
	}
}

func TestFootprintFollowsTheSizeOfAValueAndNotItsChanges(t *testing.T) {
	const longest = 4000
	l := newList()
	var h valuelist.Handle
	for i := range 10 * longest {
		l.Set(&h, erased.RefTo(&value{Name: strings.Repeat("x", i%longest)}))
	}
	if n := l.Footprint(); n < 2*longest || n > 16*longest {
		t.Errorf("a value of up to %d bytes has a footprint of %d", l.Largest(), n)
	}
}
