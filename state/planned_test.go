package state

import "testing"

// The results of one state take their memory from shared blocks.
func TestDecodedValuesAreIndependent(t *testing.T) {
	s, v := newStore(t, 1, func(r *Registry) Value[[]int64] { return ValueIn[[]int64](r, "v") })
	s.seek(0)
	var kept, want [][]int64
	for i := range int64(300) {
		ok(t, v.Set([]int64{i, -i}))
		first, err := v.Get()
		ok(t, err)
		second, _, err := v.Lookup()
		ok(t, err)
		first[0] = 7
		kept = append(kept, append(first, 8), append(first, 9), append(second, 9, 10))
		want = append(want, []int64{7, -i, 8}, []int64{7, -i, 9}, []int64{i, -i, 9, 10})
	}
	equals(t, "kept values", kept, want)
}
