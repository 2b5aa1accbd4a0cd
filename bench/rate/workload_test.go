package main

import "testing"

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
