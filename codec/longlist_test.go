package codec

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Short numbers of a list are decoded several at a time, so every mixture of lengths is a case.
func TestListsOfNumbersOfMixedLengths(t *testing.T) {
	type record struct {
		List []int64
		Next int64
	}
	c, err := For[record]()
	if err != nil {
		t.Fatal(err)
	}
	numbers := []int64{0, -1, 63, -64, 64, -65, 1000, 8191, -8192, 8192, -1 << 63}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		want := record{make([]int64, rng.IntN(14)), numbers[rng.IntN(len(numbers))]}
		for i := range want.List {
			want.List[i] = numbers[rng.IntN(len(numbers))]
		}
		b, err := c.Append(nil, want)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := c.Decode(b); err != nil || !slices.Equal(got.List, want.List) || got.Next != want.Next {
			t.Fatalf("%v was decoded as %v, with the error %v", want, got, err)
		}
	}
}
