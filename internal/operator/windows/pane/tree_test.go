package pane

import (
	"testing"

	"github.com/weirstream/weir/window"
)

func TestDisorderWithinALongWindowKeepsTheArray(t *testing.T) {
	for _, c := range []struct {
		windows  window.Assigner
		disorder int64
		tree     bool
	}{
		{window.Tumbling(ms), 300, true},
		{window.Sliding(3600*ms, ms), 3000, false},
		{window.Sliding(3600*ms, ms), 4000, true},
		{window.Sliding(86400*ms, ms), 5000, true},
	} {
		k := newKey(t, sumConfig, c.windows, 0)
		for start := range c.disorder {
			k.At(1 + start)
		}
		k.At(0)
		if got := isTree(k.headOf(k.cur.P)); got != c.tree {
			t.Errorf("%v with a disorder of %d slices: tree is %v, want %v", c.windows, c.disorder, got, c.tree)
		}
	}
}
