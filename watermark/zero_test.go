package watermark_test

import (
	"testing"

	"github.com/weirstream/weir/watermark"
)

// A source asks its strategy for each record if it diverts bad records.
func TestZeroStrategyAllocatesNothing(t *testing.T) {
	var s watermark.Strategy[struct{}]
	if n := testing.AllocsPerRun(10, func() { s.Generates() }); n != 0 {
		t.Errorf("Generates makes %v allocations", n)
	}
}
