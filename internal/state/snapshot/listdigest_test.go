package snapshot

import (
	"slices"
	"testing"
)

func TestListDigestsFollowTheContentAndStayBounded(t *testing.T) {
	var d listDigests
	for id := range int64(200) {
		for _, items := range [][][]byte{{{1}, {2}}, {{2}, {1}}, {{byte(id), 0, 0}}} {
			if got, want := d.describe(id, items).Digest, digestOf(items); got != want {
				t.Fatalf("snapshot %d, items %v: got %s, want %s", id, items, got, want)
			}
		}
	}
	if len(d.known) > packerMemory+2 {
		t.Errorf("%d digests are kept", len(d.known))
	}
}

func BenchmarkListDigest(b *testing.B) {
	items := slices.Repeat([][]byte{make([]byte, 100)}, 80_000)
	b.Run("SHA-256", func(b *testing.B) {
		for b.Loop() {
			digestOf(items)
		}
	})
	b.Run("known", func(b *testing.B) {
		var d listDigests
		for b.Loop() {
			d.describe(1, items)
		}
	})
}
