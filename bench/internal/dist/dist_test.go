package dist

import "testing"

// Each distribution directs its stated fraction of the records to the hot keys, and generates every
// key of its range.
func TestKey(t *testing.T) {
	const keys, n = 1000, 1_000_000
	for name, want := range map[string]float64{"uniform": 0.01, "hot": 0.90 + 0.1*0.01, "fixed": 1} {
		seen, first := map[int64]bool{}, 0
		for i := range uint64(n) {
			k := Key(Mix64(i), Hot[name], keys)
			seen[k] = true
			if k < keys/100 {
				first++
			}
		}
		if got := float64(first) / n; got < want-0.002 || got > want+0.002 {
			t.Errorf("%s: %.4f of the records go to the first 1%% of the keys, want %.4f", name, got, want)
		}
		if all := len(seen); all != keys && (name != "fixed" || all != keys/100) {
			t.Errorf("%s: %d different keys", name, all)
		}
	}
}

func TestScattered(t *testing.T) {
	seen := map[int64]bool{}
	for i := range uint64(1000) {
		seen[Scattered(i, 1000)] = true
	}
	if len(seen) != 1000 {
		t.Errorf("%d of 1,000 keys", len(seen))
	}
}
