package bloom

import "testing"

func TestFilterHasItsHashesAndFewOthers(t *testing.T) {
	const n = 20_000
	for bitsEach, oneIn := range map[int64]int{16: 150, 8: 25, 4: 5} {
		f := New(n * bitsEach)
		for hash := range uint64(n) {
			f.Add(hash)
		}
		others := 0
		for hash := range uint64(n) {
			if !f.MayHave(hash) || f.Add(hash) {
				t.Fatalf("the filter has lost the hash %d", hash)
			}
			if f.MayHave(n + hash) {
				others++
			}
		}
		if others > n/oneIn {
			t.Errorf("with %d bits for each hash, the filter reports %d of %d other hashes", bitsEach, others, n)
		}
	}
}
