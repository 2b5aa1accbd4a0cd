package stage

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/gotype/erased"
)

func TestOnlyReceiversThatCouldHarmOthersGetCopies(t *testing.T) {
	for name, c := range map[string]struct {
		receivers  []access
		othersHold bool
		// copied has the indexes of the receivers that get a copy.
		copied []int
	}{
		"one function":                {[]access{changes}, false, nil},
		"three functions":             {[]access{changes, changes, changes}, false, []int{0, 1}},
		"function and chained sink":   {[]access{changes, readsAtOnce}, false, nil},
		"two functions and that sink": {[]access{readsAtOnce, changes, changes}, false, []int{1}},
		"function and distant sinks":  {[]access{readsLater, changes, readsLater}, false, []int{1}},
		"only sinks":                  {[]access{readsLater, readsAtOnce}, true, nil},
		"beside a side output":        {[]access{changes}, true, []int{0}},
	} {
		record := []int{1}
		e := NewEmitter(erased.Of[[]int]())
		var copied []int
		for i, a := range c.receivers {
			receive := func(b *Rows) error {
				got := Vals[[]int](b)[0]
				if got[0] != 1 {
					t.Errorf("%s: receiver %d sees a change", name, i)
				}
				if &got[0] != &record[0] {
					copied = append(copied, i)
				}
				if a == changes {
					got[0]++
				}
				return nil
			}
			if err := e.Connect(&Receiver{Receive: receive, access: a}); err != nil {
				t.Fatal(err)
			}
		}
		e.planCopies(c.othersHold)
		OutOf[[]int](e).Emit(record, 0)
		if err := e.Flush(); err != nil || !slices.Equal(copied, c.copied) {
			t.Errorf("%s: the receivers %v have got copies, want %v; the error is %v", name, copied, c.copied, err)
		}
	}
}
