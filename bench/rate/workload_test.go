package main

import (
	"math"
	"testing"
)

// With -fill, one record per key precedes the -records updates.
func TestFill(t *testing.T) {
	w := &workload{n: 40, keys: 1000, perMilli: 1000, parallelism: 2, fill: true}
	if got := w.share(); got != 520 {
		t.Fatalf("a share is %d records, want 520", got)
	}
	if got := w.filled(); got != 500 {
		t.Fatalf("%d of them fill, want 500", got)
	}
}

func TestDividerIsExact(t *testing.T) {
	for _, limit := range []int64{1000, 1 << 32, 1 << 40, math.MaxInt64} {
		for _, divisor := range []int64{1, 2, 3, 200, 1_000_000, 1<<24 - 1, 1<<32 - 1} {
			d, multiple := newDivider(divisor, limit), limit/divisor*divisor
			for _, n := range []int64{0, max(multiple-1, 0), multiple, limit} {
				if got := d.divide(n); got != n/divisor {
					t.Errorf("%d / %d is %d, want %d", n, divisor, got, n/divisor)
				}
			}
		}
	}
}
