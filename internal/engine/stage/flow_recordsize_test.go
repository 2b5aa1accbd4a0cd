package stage

import "testing"

func TestSharedValuesDoNotCountForEachRecord(t *testing.T) {
	type record struct {
		Table map[int]int
		Data  []byte
	}
	const size = 16 << 10
	tables := []map[int]int{{}, {}, {}}
	for i := range 30_000 {
		tables[i%3][i] = i
	}
	common, document := make([]byte, 1<<20), []byte(nil)
	for name, c := range map[string]struct {
		batches []int
		next    func(i int) record
		bytes   float64
	}{
		"one map":    {[]int{1, 2, 100}, func(int) record { return record{Table: tables[0]} }, 0},
		"three maps": {[]int{100}, func(i int) record { return record{Table: tables[i%3]} }, 0},
		"one slice":  {[]int{1, 100}, func(int) record { return record{Data: common} }, 0},
		"own data":   {[]int{1, 2, 64}, func(int) record { return record{tables[0], make([]byte, size)} }, size},
		"groups of four": {[]int{64}, func(i int) record {
			if i%4 == 0 {
				document = make([]byte, size)
			}
			return record{Data: document}
		}, size / 4},
	} {
		for _, n := range c.batches {
			var s recordSize
			batch := make([]record, n)
			for i := range 100 * max(sampleEvery, n) {
				batch[i%n] = c.next(i)
				if i%n == n-1 {
					s.observe(rowsOfOneKey(batch...))
				}
			}
			if s.bytes < c.bytes || s.bytes > c.bytes+40 {
				t.Errorf("%s in batches of %d: a record counts %.0f bytes, want %.0f and its own 33", name, n, s.bytes, c.bytes)
			}
		}
	}
}
