package pane

import (
	"testing"

	"github.com/weirstream/weir/window"
)

func TestMergeThatAdoptsTheOtherAccumulatorLeavesSlicesIntact(t *testing.T) {
	t.Parallel()
	sum := typedConfig[[]byte]{Name: "w", Kind: "sum", Init: func(*[]byte) {}, Merge: func(acc, other *[]byte) error {
		if len(*acc) == 0 {
			*acc = *other
		} else {
			(*acc)[0] += (*other)[0]
		}
		return nil
	}}
	k := newKey(t, sum, window.Sliding(20*ms, 10*ms), 0)
	for _, start := range []int64{0, 10} {
		acc := k.At(start)
		*acc = append(*acc, 1)
		k.Keep()
	}
	for range 2 {
		acc, ok, err := k.Window(window.Span{Start: 0, End: 20})
		if err != nil || !ok || (*acc)[0] != 2 {
			t.Fatalf("window %v (%t, error %v), want [2]", acc, ok, err)
		}
	}
}
